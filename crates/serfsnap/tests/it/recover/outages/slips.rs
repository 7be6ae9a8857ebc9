//! Slips after which the machines boot: facts of an earlier outage, an undo that stops half way, and rebuilt machines.

use std::fs;

use test_support::{Agent, TIMEOUT, holds_within, paths_in};

use super::attempt::start_too_early;
use super::damage::{Harm, Part};
use super::fault::{Fault, while_stopped};
use super::load::PREFIX;
use super::operator::Operator;
use super::outage::{Feature, SERVERS};
use super::remains::Remains;
use super::site::Site;
use super::tool::run;

/// Stops the cluster, collects its facts, and lets it serve again.
pub(super) fn collect_earlier(site: &mut Site<'_>) {
    while_stopped(site, |site| {
        for name in site.servers() {
            let facts = Operator::new(site).facts(site, name);
            fs::write(site.path(&format!("old-{name}.json")), facts).unwrap();
        }
    });
}

/// Renews only the facts of the stalest server, and runs `recover` there with those of the earlier outage.
pub(super) fn recover_with_old_folder(site: &mut Site<'_>) {
    let (operator, servers) = (Operator::new(site), site.servers());
    let end = |name: &&&str| Remains::read(&site.cluster[name].raft_dir()).end;
    let own = *servers.iter().min_by_key(|name| (end(name).is_none(), end(name))).unwrap();
    let file = |name: &&str| match *name {
        name if name == own => operator.facts_file(site, name),
        name => format!("old-{name}.json"),
    };
    let files = servers.iter().map(file).chain([own.to_owned()]);
    let arguments: Vec<_> = operator.flags().into_iter().chain(files).collect();
    // A refusal lets the operator collect new facts, which the rest of the outage does.
    if run(site, &["recover", "--yes"], &arguments).0 == 0 {
        boot(site);
    }
}

/// Recovers the servers, and undoes that on some of them, in any order. The operator pastes each true offer.
pub(super) fn undo_half_way(site: &mut Site<'_>) {
    let mut operator = Operator::new(site);
    // The second attempt meets the same refusal or failure, and reports it.
    if operator.consult(site).verdict() == "unknown" || operator.recover(site).is_err() {
        return;
    }
    let servers = site.servers();
    let mut order = site.rng.shuffled(servers);
    // The most dangerous order begins with the stalest log.
    if site.outage.is_named() || site.rng.one_in(2) {
        order.sort_by_key(|name| (!site.remains[name].has_log, site.remains[name].end));
    }
    let further = if site.outage.is_named() { 0 } else { site.rng.index(order.len().max(2) - 1) };
    let mut undone = Vec::new();
    let mut undo_on = |site: &Site<'_>, names: &[&'static str]| {
        for name in names {
            if on_own_machine(site, name, || undo(site, name, &undone)) {
                undone.push(name);
            }
        }
    };
    undo_on(site, &order[..=further]);
    boot(site);
    let advice = Operator::new(site).consult(site);
    // An offer has the advice in place of a command.
    if advice.asks_for_undo() || advice.0["offers"].to_string().contains("--undo") {
        // Each round undoes at least the server that must come first.
        undo_on(site, &order.repeat(order.len()));
    }
}

/// Returns the lost machines that were rebuilt with their addresses and empty disks.
pub(super) fn rebuild(site: &Site<'_>) -> Vec<&'static str> {
    let lost = site.round.hit(|it| it == Fault::Lose && site.outage.has(Feature::Rebuilds));
    for name in &lost {
        fs::create_dir(site.path(name)).unwrap();
    }
    lost
}

/// Adds the rebuilt machines to the cluster, as the manual says for new servers.
pub(super) fn add_rebuilt(site: &mut Site<'_>, names: &[&'static str]) -> Result<(), String> {
    let first = site.servers()[0];
    for name in names {
        let runs = site.cluster[name].is_running() || site.start(name);
        if !runs || !holds_within(TIMEOUT, || site.cluster[first].join(&site.cluster[name])) {
            return Err(format!("the rebuilt {name} cannot join"));
        }
        site.machines.push(name);
    }
    Ok(())
}

/// Undoes the last recovery of a server, and returns whether that is done.
fn undo(site: &Site<'_>, name: &str, undone: &[&str]) -> bool {
    let all = site.path(name).join("serfsnap-recover");
    let folders = all.exists().then(|| paths_in(all)).into_iter().flatten();
    let Some(folder) = folders.filter(|path| path.is_dir()).max() else { return false };
    let words = ["recover", "--yes", "--undo", folder.to_str().unwrap()];
    let (code, output) = run(site, &words, &[]);
    let first = output.split_once("first undo it on ").and_then(|it| it.1.lines().next());
    let is_undone = |place: &str| undone.iter().any(|name| place.ends_with(name));
    let is_true = match first {
        Some(places) => places.split(", then on ").all(is_undone),
        None => output.contains("\nIf no server has started since"),
    };
    if code == 2 && is_true && !output.contains("To give up all writes") {
        let consent = output.split_whitespace().last().unwrap().to_owned();
        return run(site, &words, &[consent]).0 == 0;
    }
    code == 0
}

/// Hides the other directories meanwhile, if each machine sees only its own.
fn on_own_machine<T>(site: &Site<'_>, own: &str, work: impl FnOnce() -> T) -> T {
    let mut others = site.servers();
    others.retain(|name| *name != own && site.outage.has(Feature::Facts));
    let hidden = |name: &str| site.path(&format!("hidden-{name}"));
    for name in &others {
        fs::rename(site.path(name), hidden(name)).unwrap();
    }
    let result = work();
    for name in &others {
        fs::rename(hidden(name), site.path(name)).unwrap();
    }
    result
}

/// Lets all machines boot, if that would have been harmless without the tool.
///
/// No leader may lack a confirmed write then, and what they confirm must stay, too.
fn boot(site: &mut Site<'_>) {
    use Fault::{
        Crash, Damage, EarlierOutage, HalfUndo, LeaderAhead, Lose, Move, OldFolder, Stale,
    };
    let is_harmless = |fault| {
        matches!(
            fault,
            Stale | Crash | LeaderAhead | Lose | Move | EarlierOutage | OldFolder | HalfUndo
        ) || matches!(fault, Damage(Part::Log, Harm::Zero))
    };
    if site.round.has(|fault| !is_harmless(fault)) {
        return;
    }
    let (earlier, due) = (site.load.confirmed().len(), site.writes_of(&SERVERS));
    start_too_early(site, |site| {
        let leads = |server: &&Agent| server.raft().0 == "Leader";
        let servers = site.running_servers().into_iter().map(|name| &site.cluster[name]);
        let leaders = servers.filter(leads).filter(|it| it.put("probe", "boot")).filter(leads);
        let copies: Vec<_> = leaders.filter_map(|leader| leader.own_keys(PREFIX)).collect();
        site.dropped
            .extend(due.into_iter().filter(|key| copies.iter().any(|it| !it.contains(key))));
    });
    site.endangered.extend(site.load.confirmed().split_off(earlier));
}
