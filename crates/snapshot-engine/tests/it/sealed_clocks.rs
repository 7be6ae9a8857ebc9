//! Old bytes after a power cut do not lower a sealed clock.

use snapshot_engine::Mode;

use crate::common::{decode, model_of, policy, rules_of, sealed};

const HIGH: &[u8] = b"clock: 100\nevent-clock: 200\nquery-clock: 300\n";
const LOW: &[u8] = b"clock: 1\nevent-clock: 2\nquery-clock: 3\n";

fn clocks(file: &[u8], mode: Mode, rejoin: bool) -> [u64; 3] {
    let found = model_of(&decode(file, mode, rejoin).0);
    if mode == Mode::Hardened {
        let rules = rules_of(&policy(|policy| policy.rejoin_after_leave = rejoin));
        assert_eq!(found, snapshot_model::replay(file, &rules));
    }
    [found.clock, found.event_clock, found.query_clock]
}

#[test]
fn no_clock_falls_below_its_sealed_value() {
    for start in [Vec::new(), sealed(b"clock: 100\nleave\n")] {
        for old in [LOW.to_vec(), sealed(LOW), [sealed(LOW), sealed(b"#\n")].concat()] {
            let file = [&start[..], &sealed(HIGH), &old].concat();
            for rejoin in [false, true] {
                assert_eq!(clocks(&file, Mode::Hardened, rejoin), [100, 200, 300]);
                assert_eq!(clocks(&file, Mode::Serf, rejoin), [1, 2, 3]);
            }
        }
    }
}

#[test]
fn the_last_line_counts_after_a_leave_and_in_a_file_of_serf() {
    let left = [sealed(HIGH), sealed(b"leave\n"), sealed(LOW)].concat();
    let continued_by_serf = [&sealed(HIGH)[..], b"leave\n", LOW].concat();
    for file in [left, continued_by_serf, [HIGH, LOW].concat()] {
        for rejoin in [false, true] {
            assert_eq!(clocks(&file, Mode::Hardened, rejoin), [1, 2, 3]);
        }
    }
}
