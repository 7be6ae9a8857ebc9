//! An operator who knows which hosts belong together, and reads what the guards print.

use std::time::Duration;

use cluster_guard::{Notice, Reason};

use super::Network;

/// Joins the parts of a cluster as the guards advise. Returns the reasons that they gave.
///
/// # Panics
/// Panics if no guard says why the cluster is not whole.
pub(crate) fn repair(network: &mut Network, home: usize) -> Vec<&'static str> {
    let mut reasons = Vec::new();
    loop {
        let islands = network.islands(home);
        if islands.len() <= 1 {
            return reasons;
        }
        let hosts: Vec<_> = islands.values().flatten().copied().collect();
        let advice = hosts.iter().find_map(|host| advice(network, *host, &hosts));
        let advice =
            advice.or_else(|| hosts.iter().find_map(|host| search(network, *host, &hosts)));
        let Some((one, other, reason)) = advice else {
            let said = |host: &usize| {
                let own = &network.hosts[*host];
                let mut lines: Vec<_> = own.notices.iter().map(ToString::to_string).collect();
                lines.dedup();
                let name = String::from_utf8_lossy(&own.name);
                format!("host {host}, {name} at {}: {lines:#?}", own.addr)
            };
            let said: Vec<_> = hosts.iter().map(said).collect();
            panic!("no guard says why {islands:?} are apart\n{}", said.join("\n"));
        };
        reasons.push(reason);
        network.join(one, other);
        network.run(Duration::from_secs(30));
    }
}

/// Returns two hosts to join, and the reason why the guard of the first one did not.
fn advice(network: &Network, host: usize, hosts: &[usize]) -> Option<(usize, usize, &'static str)> {
    let apart = |other: &&usize| network.hosts[**other].group != network.hosts[host].group;
    network.hosts[host].notices.iter().rev().find_map(|notice| {
        let (other, reason) = match notice {
            Notice::Refused(refusal) => {
                let is_meant = |other: &&usize| network.hosts[**other].name == refusal.name;
                let reason = match refusal.reason {
                    Reason::Stranger { .. } | Reason::Unproven { .. } => "new servers",
                    Reason::Conflict { .. } => "a member with two addresses",
                    Reason::NotThere | Reason::OtherId => "a new address",
                    Reason::NoPeer { .. } | Reason::CannotReturn | Reason::LeftOut => {
                        "no Raft peer"
                    }
                    Reason::MayHaveGone { .. }
                    | Reason::RaftUnknown { .. }
                    | Reason::Outlived { .. } => "an absent server",
                    Reason::TwoLeaders { .. } | Reason::TwoQuorums { .. } => "a possible split",
                    Reason::NewAddress | Reason::NewFiles => "a changed machine",
                    Reason::Blank | Reason::Unwatched => "a lone client",
                    _ => return None,
                };
                (hosts.iter().filter(apart).find(is_meant), reason)
            }
            Notice::AgentLeft => (hosts.iter().find(apart), "left on purpose"),
            Notice::Moved => (hosts.iter().find(apart), "moved"),
            _ => return None,
        };
        Some((host, *other?, reason))
    })
}

/// Returns a host that has never met the other parts of its cluster, and one of them.
///
/// Its guard cannot name them, but must report that those whom it did meet are missing.
fn search(network: &Network, host: usize, hosts: &[usize]) -> Option<(usize, usize, &'static str)> {
    let own = &network.hosts[host];
    let mut others = hosts.iter().filter(|other| network.hosts[**other].group != own.group);
    let has_met = |other: &usize| {
        // A copy of its disk has the same id at another address.
        let other = &network.hosts[*other];
        own.disk
            .record
            .nodes()
            .any(|node| (node.id.as_ref(), node.addr) == (Some(&other.id), other.addr))
    };
    let is_state = |notice: &&Notice| matches!(notice, Notice::Whole | Notice::Missing { .. });
    let is_searching = *own.notices.iter().rfind(is_state)? != Notice::Whole;
    (is_searching && !others.clone().any(has_met)).then_some((host, *others.next()?, "never met"))
}
