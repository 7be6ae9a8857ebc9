//! Limits the number of tests that run Consul or Nomad at the same time.

use std::sync::Mutex;

use crate::{TIMEOUT, holds_within, test_name};

/// On two cores, more clusters beside the tests that compute would lose their leaders.
const MOST_TESTS: usize = 6;

/// The name of the test of each turn.
static TURNS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// A test's permission to run a cluster, until this is dropped.
///
/// A test with several clusters counts once. Its threads must have its name, which a space and more may follow.
#[derive(Debug)]
pub struct Turn(String);

impl Turn {
    /// Waits until few enough other tests run clusters. Their deadlines end the wait.
    pub fn take() -> Self {
        let test = test_name().split(' ').next().unwrap().to_owned();
        while !holds_within(TIMEOUT, || try_take(&test)) {}
        Self(test)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut turns = TURNS.lock().unwrap();
        let own = turns.iter().position(|test| *test == self.0).unwrap();
        turns.swap_remove(own);
    }
}

fn try_take(test: &str) -> bool {
    let mut turns = TURNS.lock().unwrap();
    let others: std::collections::BTreeSet<_> =
        turns.iter().filter(|other| *other != test).collect();
    let is_free = others.len() < MOST_TESTS;
    turns.extend(is_free.then(|| test.to_owned()));
    is_free
}
