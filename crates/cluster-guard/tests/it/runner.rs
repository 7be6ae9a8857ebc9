//! A `Runner` whose host implements only the methods that it must.

use std::net::SocketAddr;
use std::sync::mpsc::{self, Sender};

use cluster_guard::{Agents, Journal, Members, Notice, OwnList, Reason, Record, Run, Runner};

use crate::common::{CONSUL, addr, members, own_list, record};

/// An agent that lists only itself, beside one at the address 2 that lists no other as alive.
struct Halves {
    names: [&'static str; 2],
    joins: Sender<SocketAddr>,
}

impl Agents for Halves {
    fn list(&self) -> Option<OwnList> {
        Some(own_list(self.names[0]))
    }

    fn ask(&self, _addr: SocketAddr) -> Option<Members> {
        Some(members(self.names[1]))
    }

    fn join(&self, addr: SocketAddr) -> bool {
        self.joins.send(addr).unwrap();
        false
    }
}

struct Refusals(Vec<Reason>);

impl Journal for Refusals {
    fn save(&mut self, _record: &Record) {}

    fn set_aside(&mut self) {}

    fn notice(&mut self, notice: &Notice) {
        if let Notice::Refused(refusal) = notice {
            self.0.push(refusal.reason.clone());
        }
    }
}

/// Runs one round, and returns its joins and refusals.
fn round(names: [&'static str; 2]) -> (Vec<SocketAddr>, Vec<Reason>) {
    let (joins, joined) = mpsc::channel();
    // Of two entries with one name, the last one counts.
    let before = record(CONSUL.pool, &[&[names[0], names[1], names[0]].join(" ")]);
    let mut refusals = Refusals(Vec::new());
    Runner::new(CONSUL, Run { once: true, dry_run: false }, before)
        .run(Halves { names, joins }, &mut refusals);
    (joined.try_iter().collect(), refusals.0)
}

#[test]
fn servers_are_not_joined_without_their_reports_about_raft() {
    let (joins, refusals) = round(["s1", "s2"]);
    assert_eq!(joins, []);
    assert!(matches!(refusals[..], [Reason::RaftUnknown { .. }]), "{refusals:?}");
}

#[test]
fn nodes_with_ids_are_joined_in_a_cluster_without_servers() {
    assert_eq!(round(["c1", "c2 c1#:failed"]), (vec![addr("2")], vec![]));
}
