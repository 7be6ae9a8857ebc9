//! A network that is cut for so long that the agents of both sides forget each other.

use std::fs;
use std::net::SocketAddrV4;
use std::time::{Duration, Instant};

use test_support::Halves;

use crate::common::serf::{Agent, Case};
use crate::common::{serfsnap, stdout};
use crate::guard::serf::guard;

const PORT: u16 = 17946;
/// Agents with the profile `local` send gossip to a failed node for this time, and others for longer. An answer would
/// reunite them without a guard.
const LAST_GOSSIP: Duration = Duration::from_secs(15);
/// Names of two clusters, with one agent on each side.
const GUARDED: [&str; 2] = ["g1", "g2"];
const ALONE: [&str; 2] = ["n1", "n2"];

#[test]
fn guards_reunite_halves_that_forgot_each_other() {
    let Some(case) = Case::begin() else { return };
    let Ok(halves) = Halves::new().map_err(test_support::skip) else { return };
    // Serf forgets a failed node after this time, at the next of its checks every 15 seconds.
    let settings = case.path("settings.json");
    fs::write(&settings, r#"{ "reconnect_timeout": "1s", "profile": "local" }"#).unwrap();
    let settings = format!("-config-file={}", settings.display());
    let start = |names: [&str; 2], host: u8| {
        let binds = [0, 1].map(|side| SocketAddrV4::new(Halves::addr(side, host), PORT));
        let join = format!("-join={}", binds[0]);
        let first = std::slice::from_ref(&settings);
        let flags: [&[String]; 2] = [first, &[settings.clone(), join]];
        [0, 1].map(|side| {
            case.start_in(&halves.networks[side], names[side], binds[side], flags[side])
        })
    };
    let (guarded, alone) = (start(GUARDED, 1), start(ALONE, 2));
    // Agents of one cluster list each other with these filters.
    let lists = |agents: &[Agent; 2], side: usize, names: &[&str], filters: &[&str]| {
        halves.networks[side].inside(|| agents[side].lists(names, filters))
    };
    for side in [0, 1] {
        case.wait("each cluster is whole", || {
            lists(&guarded, side, &GUARDED, &[]) && lists(&alone, side, &ALONE, &[])
        });
    }
    let guards = [0, 1].map(|side| {
        let start = || guard(&case, GUARDED[side], &guarded[side], &["--trust-names"]);
        halves.networks[side].inside(start)
    });
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    halves.cut().unwrap();
    for side in [0, 1] {
        case.wait("each side has forgotten the other", || {
            lists(&guarded, side, &GUARDED[side..=side], &[])
                && lists(&alone, side, &ALONE[side..=side], &[])
        });
    }
    let forgotten = Instant::now();
    case.wait("no side gossips with the other", || forgotten.elapsed() > LAST_GOSSIP);
    halves.heal().unwrap();
    let healed = Instant::now();
    for side in [0, 1] {
        case.wait("the guarded cluster is whole", || {
            lists(&guarded, side, &GUARDED, &["-status=alive"])
        });
    }
    let healed = healed.elapsed().as_millis();
    // The network works for the others, too, but they do not know each other any more.
    for (side, name) in ALONE.into_iter().enumerate() {
        let other = alone[1 - side].addresses.bind.to_string();
        let asked =
            halves.networks[side].inside(|| serfsnap().args(["members", &other]).output().unwrap());
        case.check("the other side answers", stdout(&asked).contains(ALONE[1 - side]));
        case.check("it is alone", lists(&alone, side, &[name], &[]));
    }
    case.proof(&format!(" healed_ms={healed}"));
}
