//! Tests engine, storage and crashes as a state machine: random events, faults, changes by other programs, power
//! failures and kills. Each recovered state is compared with the oracle.
//!
//! `PROPTEST_CASES` sets the number of histories. What they covered is printed at the end.

mod history;
mod ops;

use std::cell::RefCell;

use history::{Counts, History};
use proptest::test_runner::{Config, TestCaseError, TestRunner};

/// Number of histories in `cargo test`. A minute of a release build covers a hundred times as many.
const CASES: u32 = 400;

#[test]
fn whatever_happens_the_file_holds_a_prefix_of_what_was_accepted() {
    let cases =
        std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(CASES);
    let total = RefCell::new(Counts::default());
    let config = Config { cases, failure_persistence: None, ..Config::default() };
    let result = TestRunner::new(config).run(&ops::history(), |(settings, ops)| {
        let mut history = History::new(settings);
        for op in &ops {
            history
                .apply(op)
                .map_err(|why| TestCaseError::fail(format!("{why}\n{}", history.listing())))?;
        }
        history
            .finish()
            .map_err(|why| TestCaseError::fail(format!("{why}\n{}", history.listing())))?;
        total.borrow_mut().add(history.counts());
        Ok(())
    });
    println!("proof: machine histories={cases} {}", total.borrow());
    if let Err(error) = result {
        // Its `Debug` output has one line per byte.
        panic!("{}", error.to_string().split("minimal failing input").next().unwrap_or_default());
    }
}
