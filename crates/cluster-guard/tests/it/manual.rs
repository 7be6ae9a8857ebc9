//! The table "Messages" of docs/GUARD.md, for the refusals after which a join by hand can lose data.

use cluster_guard::Reason;

/// Checks that an operator finds exactly one row for a refusal, and that its advice has these words.
#[track_caller]
fn check(reason: &Reason, words: &str) {
    let mut sections = include_str!("../../../../docs/GUARD.md").split("\n## ");
    let table = sections.find(|section| section.starts_with("Messages")).unwrap();
    let message = reason.to_string();
    let is_printed =
        |quotes: &str| quotes.split('`').skip(1).step_by(2).any(|quote| message.contains(quote));
    let rows = table.lines().filter_map(|row| row.split_once(" | "));
    let advice: Vec<_> = rows.filter(|row| is_printed(row.0)).map(|row| row.1).collect();
    assert!(matches!(advice[..], [only] if only.contains(words)), "{message}\n{advice:#?}");
}

#[test]
fn a_refusal_that_forbids_a_join_has_only_a_row_that_forbids_it() {
    let two_leaders =
        Reason::TwoLeaders { servers: servers(), leaders: ["a:1", "b:1"].map(str::to_owned) };
    for reason in [Reason::Ahead, Reason::LeftOut, Reason::NoWitness, two_leaders] {
        check(&reason, "do not join by hand");
    }
}

#[test]
fn the_join_of_a_removed_server_has_the_condition_of_the_guard() {
    for reason in [
        Reason::TwoQuorums { servers: servers(), peers: [Vec::new(), Vec::new()] },
        Reason::NoPeer { server: b"s3".to_vec() },
        Reason::MayHaveGone { server: b"s3".to_vec() },
        Reason::Outlived { server: b"s3".to_vec() },
        Reason::CannotReturn,
        Reason::IndexUnknown,
    ] {
        check(&reason, "no server was restored or recovered");
    }
}

fn servers() -> [Vec<u8>; 2] {
    [b"s1".to_vec(), b"s2".to_vec()]
}
