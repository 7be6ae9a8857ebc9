//! Agents that were shut down one by one and then start again, in several orders.
//!
//! Their snapshots are in the corpus.

use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use crate::common::serf::{Addresses, Agent, Case, reserve_network};
use crate::common::{corpus, serfsnap, stderr, stdout};

const NAMES: [&str; 3] = ["q1", "q2", "q3"];
/// The gossip port in the snapshots.
const PORT: u16 = 17946;

/// The test's own network, so that its agents meet no others on this machine.
const NETWORK: [u8; 3] = [127, 0, 62];

const REJOINED: &str = "Re-joined to previously known node";
const ISOLATED: &str = "Failed to re-join any previously known node";

#[test]
fn the_proposed_order_makes_one_cluster_and_the_opposite_three() {
    let Some(case) = Case::begin() else { return };
    let _network = network();
    let fleet = fleet(&files(&case, "reported"));
    case.check("the start order matters", fleet["verdict"] == "order");
    let mut order: Vec<_> =
        fleet["order"].as_array().unwrap().iter().map(|name| name.as_str().unwrap()).collect();
    case.check("the last agent to stop starts first", order == ["q3", "q2", "q1"]);
    let ours = clusters(&case, &files(&case, "ours"), &order);
    order.reverse();
    let opposite = clusters(&case, &files(&case, "opposite"), &order);
    case.check(&format!("{ours} clusters with the proposed order"), ours == 1);
    case.check(&format!("{opposite} clusters with the opposite order"), opposite == 3);
    case.proof(&format!(" ours={ours} opposite={opposite}"));
}

#[test]
fn any_order_makes_one_cluster_after_a_revive() {
    let Some(case) = Case::begin() else { return };
    let _network = network();
    let orders = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]]
        .map(|order| order.map(|at| NAMES[at]));
    for order in orders {
        let files = files(&case, &order.concat());
        for path in &files {
            revive(&case, path);
        }
        let fleet = fleet(&files);
        case.check("all agents know each other", fleet["islands_in_random_order"] == 1.0);
        case.check(&format!("{order:?}"), clusters(&case, &files, &order) == 1);
    }
    case.proof(&format!(" orders={}", orders.len()));
}

#[test]
fn the_order_still_matters_after_following_the_hint() {
    let Some(case) = Case::begin() else { return };
    let _network = network();
    let hinted = |of: &str| {
        let files = files(&case, of);
        let hints = fleet(&files)["hints"].clone();
        case.check(
            "there is one hint",
            hints.as_array().unwrap().len() == 1 && hints[0]["node"] == "q3",
        );
        let add = format!("alive: q1 {}\n", hints[0]["add"].as_str().unwrap());
        case.check(
            "the snapshot has a record of the missing node",
            fs::read_to_string(&files[2]).unwrap().contains(&add),
        );
        revive(&case, &files[2]);
        files
    };
    let result = fleet(&hinted("reported"));
    case.check("one cluster is expected", result["verdict"] == "whole");
    case.check(
        "the proposed order makes one cluster",
        clusters(&case, &hinted("ours"), &["q3", "q2", "q1"]) == 1,
    );
    let others = clusters(&case, &hinted("others"), &["q1", "q2", "q3"]);
    case.check("the opposite order makes two clusters", others == 2);
    case.proof("");
}

/// Reserves the addresses in the snapshots for one test at a time.
fn network() -> MutexGuard<'static, ()> {
    static NETWORK: Mutex<()> = Mutex::new(());
    reserve_network();
    NETWORK.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Revives the nodes that were removed from this snapshot.
fn revive(case: &Case, path: &Path) {
    let output = serfsnap().args(["revive", "--yes"]).arg(path).args(NAMES).output().unwrap();
    case.check(&stderr(&output), output.status.code() == Some(0));
}

/// Copies the three snapshots, with addresses in the test's network.
fn files(case: &Case, directory: &str) -> [PathBuf; 3] {
    let directory = case.path(directory);
    fs::create_dir(&directory).unwrap();
    NAMES.map(|name| {
        let text = fs::read_to_string(corpus(&format!("60-{name}-sequential-shutdown.snap")));
        let network = NETWORK.map(|part| part.to_string()).join(".");
        let text = text.unwrap().replace(" 127.0.0.", &format!(" {network}."));
        let path = directory.join(name);
        fs::write(&path, text).unwrap();
        path
    })
}

fn fleet(files: &[PathBuf; 3]) -> Value {
    let output = serfsnap().args(["fleet", "--format", "json"]).args(files).output().unwrap();
    serde_json::from_str(&stdout(&output)).unwrap()
}

/// Starts the agents in this order, each after the previous one has tried its known nodes. Returns the number of
/// resulting clusters.
fn clusters(case: &Case, files: &[PathBuf; 3], order: &[&str]) -> usize {
    let agents: Vec<(&str, Agent)> = order
        .iter()
        .map(|name| {
            let at = NAMES.iter().position(|known| known == name).unwrap();
            let [a, b, c] = NETWORK;
            let host = Ipv4Addr::new(a, b, c, u8::try_from(at + 1).unwrap());
            let agent =
                case.restart(name, &files[at], Addresses::with_bind(SocketAddrV4::new(host, PORT)));
            case.wait("the agent has tried its known nodes", || {
                agent.has_logged(REJOINED) || agent.has_logged(ISOLATED)
            });
            (*name, agent)
        })
        .collect();
    let isolated = agents.iter().filter(|(_, agent)| agent.has_logged(ISOLATED)).count();
    // No agent joins two clusters, so each agent that found no other has its own cluster. An agent that found one has
    // already joined when it logs that, but the other members may hear of it later.
    if isolated == 1 {
        for (_, agent) in &agents {
            case.wait("each agent knows all three", || agent.knows(&NAMES));
        }
    } else if isolated == 3 {
        for (name, agent) in &agents {
            case.check("each agent is alone", agent.knows(&[name]));
        }
    }
    for (_, agent) in agents {
        agent.kill();
    }
    isolated
}
