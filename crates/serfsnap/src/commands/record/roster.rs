//! Records the differences between member lists.
//!
//! Repeating the same list writes nothing. An unchanged member is written only once, and only after an ignored leave.

use std::collections::HashSet;
use std::collections::hash_map::{Entry, HashMap};

use agent_client::members::{Member, Status};
use agent_client::rpc::Change;
use serfsnap_files::output::escape::{shortened, shown};

use crate::commands::record::member::{Recorder, Refused, record_change};

/// The result of recording a list.
#[derive(Debug)]
pub(crate) struct Recorded {
    /// Nodes that were alive and are now kept as failed, because the list lacks them.
    pub(crate) missing: Vec<Vec<u8>>,
    /// What is wrong with the list, in a sentence.
    pub(crate) outcome: Result<(), String>,
}

/// Records the changes of the list.
///
/// The nodes in `newer` have changed after the list was made, and stay as they are. An alive node that a whole list lacks is
/// kept as failed: the agent may have forgotten it behind a partition, or hide it from the token that requested the list.
///
/// An empty list is refused, because an agent lists at least itself unless the token may not read it. A list of one
/// member removes no node: an agent that has just started or is isolated gives such a list, and then the snapshot is
/// needed most.
pub(crate) fn record_list(
    list: &[Member],
    newer: &HashSet<Vec<u8>>,
    is_whole: bool,
    recorder: &mut impl Recorder,
) -> Recorded {
    let mut result = Recorded { missing: Vec::new(), outcome: Ok(()) };
    if list.is_empty() {
        let why = "the list is empty, but an agent lists at least itself; \
            Consul hides members that a token may not read: give the token `node:read`";
        result.outcome = Err(why.to_owned());
        return result;
    }
    let by_name = by_name(list);
    let mut refused = Refused::default();
    for (index, listed) in list.iter().enumerate() {
        let counts = by_name.get(&*listed.name) == Some(&index) && !newer.contains(&*listed.name);
        if counts {
            refused.note(index, &shown(&listed.name), record_listed(listed, recorder));
        }
    }
    if by_name.len() > 1 && is_whole {
        let stays = |name: &[u8]| by_name.contains_key(name) || newer.contains(name);
        result.missing = recorder.alive_without(&stays);
        for name in &result.missing {
            refused.note(
                list.len(),
                &shown(name),
                record_change(Change::Failed, name, None, recorder),
            );
        }
    }
    result.outcome = refused.outcome();
    result
}

/// Returns the index of the entry that counts for each name: the first alive one, otherwise the first.
fn by_name(list: &[Member]) -> HashMap<&[u8], usize> {
    let mut places = HashMap::with_capacity(list.len());
    for (index, listed) in list.iter().enumerate() {
        match places.entry(&*listed.name) {
            Entry::Vacant(place) => {
                place.insert(index);
            }
            Entry::Occupied(mut place) => {
                if listed.status.is_reachable() && !list[*place.get()].status.is_reachable() {
                    place.insert(index);
                }
            }
        }
    }
    places
}

fn record_listed(listed: &Member, recorder: &mut impl Recorder) -> Result<(), String> {
    let change = match &listed.status {
        Status::Alive | Status::Leaving => Change::Join,
        Status::Left => Change::Leave,
        Status::Failed => Change::Failed,
        Status::Other(word) => return Err(format!("unknown status: {}", shortened(word))),
    };
    record_change(change, &listed.name, listed.addr.as_deref(), recorder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::record::notes::Notes;
    use agent_client::members::Tags;

    fn listed(name: &str, status: &str) -> Member {
        let addr = Some(b"10.0.0.1:1".to_vec());
        let (name, status) = (name.as_bytes().to_vec(), Status::parse(status));
        Member { name, addr, status, tags: Tags::default() }
    }

    fn check(known: &[&str], list: &[(&str, &str)], expect: &[&str], complaint: &str) {
        check_part(true, known, list, expect, complaint);
    }

    fn check_part(
        is_whole: bool,
        known: &[&str],
        list: &[(&str, &str)],
        expect: &[&str],
        complaint: &str,
    ) {
        let known = known.iter().map(|name| name.as_bytes().to_vec()).collect();
        let mut notes = Notes { known, ..Notes::default() };
        let list: Vec<_> = list.iter().map(|(name, status)| listed(name, status)).collect();
        let newer = HashSet::from([b"newer".to_vec()]);
        let recorded = record_list(&list, &newer, is_whole, &mut notes);
        assert_eq!(notes.events, expect);
        assert_eq!(recorded.outcome.err().unwrap_or_default(), complaint);
        let failed = expect.iter().filter(|event| event.starts_with("failed gone"));
        assert_eq!(recorded.missing.len(), failed.count());
    }

    #[test]
    fn each_status_is_recorded_and_missing_nodes_fail() {
        let list = [("a", "alive"), ("b", "leaving"), ("c", "left"), ("d", "failed")];
        let expect = [
            "join a 10.0.0.1:1",
            "join b 10.0.0.1:1",
            "leave c 0.0.0.0:1",
            "failed d 10.0.0.1:1",
            "failed gone 0.0.0.0:1",
        ];
        check(&["a", "gone", "d", "newer"], &list, &expect, "");
    }

    #[test]
    fn a_node_that_only_a_part_of_a_list_lacks_is_unchanged() {
        let joins = ["join a 10.0.0.1:1", "join b 10.0.0.1:1"];
        check_part(false, &["a", "gone"], &[("a", "alive"), ("b", "alive")], &joins, "");
    }

    #[test]
    fn an_unknown_status_changes_nothing() {
        let list = [("a", "none"), ("b", "alive")];
        check(&["a", "b"], &list, &["join b 10.0.0.1:1"], "member 1 (a): unknown status: none");
    }

    #[test]
    fn an_alive_entry_wins_over_others_of_the_same_name() {
        let list = [("a", "left"), ("a", "alive"), ("a", "failed"), ("b", "left"), ("b", "failed")];
        check(&[], &list, &["join a 10.0.0.1:1", "leave b 0.0.0.0:1"], "");
    }

    #[test]
    fn changes_after_the_list_are_kept() {
        check(&["newer"], &[("newer", "left"), ("a", "alive")], &["join a 10.0.0.1:1"], "");
    }

    #[test]
    fn a_list_of_one_member_removes_no_node() {
        check(&["a", "b"], &[("a", "alive")], &["join a 10.0.0.1:1"], "");
        check(&["a", "b"], &[("a", "left"), ("a", "alive")], &["join a 10.0.0.1:1"], "");
    }

    #[test]
    fn an_empty_list_is_refused() {
        let complaint = "the list is empty, but an agent lists at least itself; \
            Consul hides members that a token may not read: give the token `node:read`";
        check(&["a", "b"], &[], &[], complaint);
    }

    #[test]
    fn an_invalid_name_does_not_stop_other_members() {
        let complaint = "member 1 (x\\nleave): the member's name: byte 1 is a newline, which is not allowed here (at 10.0.0.1:1)";
        check(&[], &[("x\nleave", "alive"), ("b", "alive")], &["join b 10.0.0.1:1"], complaint);
    }
}
