//! What a host asks of the engine besides events, and what each call promises after any history.

use std::time::Duration;

use proptest::prelude::*;
use snapshot_engine::{Cause, Mode, Next, Outcome, Policy};

use super::{MS, Op, any_policy, apply, config, finish, first, heal, live, op, start};
use crate::common::disk::{Call, Fault};
use crate::common::driver::{Driver, member};
use crate::common::{decode, sealed};

/// A call that a host may make at any time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Request {
    Sync,
    Write,
    Check,
    Rewrite,
    CheapRetry,
    Identity,
    Close,
}

pub(super) fn request() -> impl Strategy<Value = Request> {
    use Request::{CheapRetry, Check, Close, Identity, Rewrite, Sync, Write};
    prop::sample::select(vec![
        Sync, Sync, Write, Write, Check, Check, Rewrite, Rewrite, CheapRetry, Identity, Close,
    ])
}

impl Request {
    pub(super) fn make(self, driver: &mut Driver) {
        let engine = &mut driver.engine;
        match self {
            Self::Sync => _ = engine.request_sync(),
            Self::Write => _ = engine.request_write(),
            Self::Check => _ = engine.request_check(),
            Self::Rewrite => _ = engine.request_rewrite(),
            Self::CheapRetry => engine.request_cheap_retry(),
            Self::Identity => engine.request_identity(),
            Self::Close => engine.handle_close(),
        }
    }
}

/// The calls before the first event.
#[derive(Clone, Copy, Debug)]
pub(super) struct Setup {
    run: Option<u64>,
    is_unwritable: bool,
}

pub(super) fn setup() -> impl Strategy<Value = Setup> {
    let parts = (prop::option::of(1_u64..1000), prop::bool::weighted(0.2));
    parts.prop_map(|(run, is_unwritable)| Setup { run, is_unwritable })
}

impl Setup {
    pub(super) fn make(self, driver: &mut Driver) {
        if let Some(run) = self.run {
            let of_earlier_run = driver.engine.clone().separate_positions(run - 1);
            assert!(driver.engine.separate_positions(run) < of_earlier_run);
        }
        if self.is_unwritable && driver.engine.health().stale.is_none() {
            driver.engine.handle_unwritable();
            // The driver refuses each write to a stale log.
            assert_eq!(driver.engine.health().stale, Some(Cause::NotWritable));
        }
    }
}

type History = (Policy, Option<Vec<u8>>, Setup, Vec<Op>);

fn history() -> impl Strategy<Value = History> {
    (any_policy(), first(), setup(), prop::collection::vec(op(), 0..40))
}

/// Returns a driver after a history, with a disk that works again. A call may be in progress.
fn after((policy, log, setup, ops): &History) -> Driver {
    let mut driver = live(policy, log.as_deref(), *setup, ops);
    driver.disk.heal();
    driver
}

/// Makes the calls that are due. For a stale log these are those of the shortest back-off.
fn serve(driver: &mut Driver) {
    finish(driver);
    let is_stale = driver.engine.health().stale.is_some();
    driver.advance(if is_stale { 1000 * MS } else { Duration::ZERO });
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_request_is_served_at_once_or_after_the_shortest_back_off(history in history()) {
        let mut driver = after(&history);
        let position = driver.engine.request_write();
        serve(&mut driver);
        prop_assert!(driver.engine.progress().written >= position);

        let mut driver = after(&history);
        let position = driver.engine.request_sync();
        serve(&mut driver);
        prop_assert!(driver.engine.progress().durable >= position);
    }

    #[test]
    fn a_close_and_a_requested_rewrite_wait_for_no_back_off(history in history()) {
        let mut driver = after(&history);
        finish(&mut driver);
        driver.engine.handle_close();
        let position = driver.engine.request_sync();
        driver.run();
        prop_assert!(driver.engine.progress().durable >= position);

        let mut driver = after(&history);
        let rewrites = driver.engine.request_rewrite();
        finish(&mut driver);
        driver.run();
        prop_assert!(driver.engine.stats().rewrites >= rewrites);
    }

    #[test]
    fn the_identity_is_due_until_a_rewrite_has_ended(history in history(), fails in any::<bool>()) {
        let mut driver = after(&history);
        finish(&mut driver);
        driver.run();
        let rewrites = driver.engine.stats().rewrites;
        driver.engine.request_identity();
        if fails {
            driver.fail_always(Call::SyncNext, Outcome::Failed);
        }
        while driver.engine.is_identity_due() {
            prop_assert!(driver.step().is_some(), "a close would wait forever");
        }
        prop_assert_eq!(driver.engine.stats().rewrites, rewrites + u64::from(!fails));
    }

    #[test]
    fn a_requested_comparison_finds_a_deleted_log(history in history()) {
        let mut driver = after(&history);
        heal(&mut driver);
        driver.foreign = true;
        driver.disk.plant(None);
        let checks = driver.engine.request_check();
        prop_assert!(driver.engine.checks() < checks);
        driver.run();
        prop_assert!(driver.engine.checks() >= checks);
        prop_assert!(driver.reopened() == *driver.engine.state());
    }

    #[test]
    fn only_a_rewrite_that_has_written_nothing_is_retried_cheaply(
        history in history(),
        failing in prop::sample::select(vec![Call::Create, Call::SyncNext]),
    ) {
        let mut driver = after(&history);
        heal(&mut driver);
        driver.engine.request_cheap_retry();
        prop_assert_eq!(driver.run(), [], "a good log needs no rewrite");
        driver.foreign = true;
        driver.disk.plant(None);
        driver.fail_always(failing, Outcome::Failed);
        driver.engine.request_check();
        driver.run();
        driver.engine.request_cheap_retry();
        prop_assert_eq!(driver.run().contains(&Call::Create), failing == Call::Create);
        heal(&mut driver);
    }

    #[test]
    fn three_lost_files_in_a_row_are_reported(
        history in history(),
        losses in prop::collection::vec(prop::bool::weighted(0.7), 1..10),
    ) {
        let mut driver = after(&history);
        heal(&mut driver);
        driver.foreign = true;
        let mut in_a_row = 0;
        for is_lost in losses {
            driver.engine.request_rewrite();
            driver.run_to(Call::SyncDir);
            if is_lost {
                driver.disk.plant(None);
                let gone = Fault { outcome: Outcome::Gone, done: 1, lasting: false };
                driver.disk.fail(Call::SyncDir, gone);
            }
            driver.end();
            in_a_row = if is_lost { in_a_row + 1 } else { 0 };
            prop_assert_eq!(driver.engine.loses_new_files(), in_a_row >= 3);
        }
        heal(&mut driver);
    }

    #[test]
    fn a_rejoin_tries_each_candidate_whose_address_no_member_has(history in history(), seed in any::<u64>()) {
        let mut driver = after(&history);
        let candidates = driver.engine.rejoin_candidates(seed);
        let mut untried: Vec<_> = candidates.map(|of| (of.name.as_bytes().to_vec(), of.addr.to_string())).collect();
        let state = driver.engine.state();
        prop_assert_eq!(untried.len(), state.len() + state.failed_len());
        for member in driver.engine.members() {
            untried.retain(|(_, addr)| *addr != member.addr().to_string());
        }
        let (mut rejoin, mut now) = (driver.engine.rejoin(driver.now, seed), driver.now.instant);
        for _ in 0..1000 {
            if let Next::Try { attempt, name, .. } = rejoin.poll(now) {
                untried.retain(|(other, _)| other != name);
                rejoin.handle_result(now, attempt, false);
            }
            now = now + 10_000 * MS;
        }
        prop_assert_eq!(untried, []);
    }

    #[test]
    fn after_an_ignored_leave_every_reader_finds_the_nodes_that_have_joined_again(
        mut policy in any_policy(),
        joins in prop::collection::vec(0_u8..6, 0..6),
    ) {
        policy.rejoin_after_leave = true;
        let log = sealed(b"#@format: 1\nalive: n1 1.1.1.1:1\nalive: n2 1.1.1.1:1\nleave\n");
        let mut driver = start(&policy, Some(&log)).without_ledger();
        driver.engine.handle_ignored_leave();
        for node in &joins {
            apply(&mut driver, &Op::Event(0, *node, 0));
        }
        driver.advance(1000 * MS);
        let (found, _) = decode(driver.disk.at_path().unwrap(), Mode::Serf, false);
        for node in joins {
            let name = format!("n{node}");
            prop_assert!(found.addr_of(member(&name, "h:1").name()).is_some(), "{name}");
        }
    }
}
