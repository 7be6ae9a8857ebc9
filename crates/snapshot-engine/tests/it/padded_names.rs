//! Names with white space around them, which Serf writes as they are.

use proptest::collection::vec;
use proptest::prelude::*;
use snapshot_engine::Mode;
use snapshot_model::Rules;

use crate::common::{decode, model_of};

const NAMES: [&str; 6] = ["a", "a ", " a", "a\t", "a\r", "a \r"];

/// Returns the lines that Serf writes for joins and departures of the first `names` nodes, and for its clock.
fn lines_of_serf(names: usize) -> impl Strategy<Value = Vec<String>> {
    let line = (0..5, 0..names).prop_map(|(kind, node)| match kind {
        0 => format!("clock: {node}"),
        1 | 2 => format!("alive: {} 10.0.0.{node}:7946", NAMES[node]),
        _ => format!("not-alive: {}", NAMES[node]),
    });
    vec(line, 0..12)
}

/// Checks that the lines with this ending give the state that Serf recovers from the unchanged lines.
fn check(lines: &[String], ending: &str) {
    let file = |ending| lines.iter().flat_map(|line| [line.as_str(), ending]).collect::<String>();
    let by_serf = snapshot_model::replay(file("\n").as_bytes(), &Rules::serf(false));
    let saved = file(ending).into_bytes();
    assert_eq!(model_of(&decode(&saved, Mode::Hardened, false).0), by_serf);
    assert_eq!(snapshot_model::replay(&saved, &Rules::hardened(false)), by_serf);
}

proptest! {
    #[test]
    fn a_file_that_serf_wrote_is_read_as_serf_reads_it(lines in lines_of_serf(NAMES.len())) {
        check(&lines, "\n");
    }

    #[test]
    fn windows_line_ends_change_no_name_with_a_space(lines in lines_of_serf(4)) {
        check(&lines, "\r\n");
    }

    #[test]
    fn spaces_at_the_ends_of_all_lines_change_no_plain_name(lines in lines_of_serf(1)) {
        for ending in [" \n", "\t \n", " \r\n"] {
            check(&lines, ending);
        }
    }
}
