//! Names the faults of a configuration, and what its `retry_join` suggests.

use std::collections::{BTreeMap, BTreeSet};

use super::super::draft::{Agent, Draft, listed};
use super::super::{Action, Kind, Refusal};
use crate::details::ConfigFiles;
use crate::facts::host_of;

/// Names the files of the configuration with which an agent would exit.
pub(super) fn report(draft: &mut Draft<'_>) {
    let mut doubts: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for at in 0..draft.agents.len() {
        let (facts, title) = (draft.agents[at].facts, draft.title(at));
        let details = facts.config.as_ref().map(|config| &config.details);
        let unread = facts.details.unread_config.as_ref();
        let fatal = unread.filter(|unread| unread.is_fatal).map(|unread| &unread.fault);
        if let Some(fault) = fatal.or_else(|| details?.refused.as_ref()) {
            draft.cause(Kind::Configuration, format!("{title} would exit: {fault}"));
            let or_else = if facts.details.config_files.arguments.is_empty() {
                ", or, if its agent loads other files, name those with --config"
            } else {
                ""
            };
            draft.step(
                at,
                Action::Configure,
                format!("Correct that file of its configuration{or_else}"),
            );
        } else if let Some(unread) = unread {
            doubts.entry(&unread.fault).or_default().push(title.clone());
        }
        if let Some(file) = details.and_then(|details| details.state_file.as_ref()) {
            let text = format!("{title} would read its own {file} as configuration, and exit");
            draft.cause(Kind::Configuration, text);
            let text = "Keep its configuration in a folder other than the data directory";
            draft.step(at, Action::Configure, text.into());
        }
    }
    for (fault, titles) in doubts {
        draft.plan.warnings.push(format!(
            "a configuration on the machine of {} was not read, and the agent exits if it cannot load it either: \
             {fault}",
            listed(titles)
        ));
    }
}

/// Refuses if the files that were read are a guess, and another guess would give another verdict.
pub(super) fn require_certain(draft: &Draft<'_>) -> Result<(), Refusal> {
    let doubtful = || draft.agents.iter().filter(|agent| files_of(agent).is_in_doubt());
    if doubtful().next().is_none() {
        return Ok(());
    }
    let faults = once_each(doubtful().flat_map(|agent| &files_of(agent).left_out));
    let rivals = once_each(doubtful().flat_map(|agent| &files_of(agent).rival));
    let word = draft.product.choose("datacenter", "region");
    let doubts = [
        (!faults.is_empty()).then(|| {
            format!(
                "an agent can fail if it loads a file with a fault, which you must then correct or move away: {}",
                listed(faults)
            )
        }),
        (!rivals.is_empty()).then(|| format!("another {word} is set in {}", listed(rivals))),
    ];
    let read = once_each(doubtful().flat_map(|agent| &files_of(agent).read));
    Err(Refusal::new(format!(
        "it is unclear which configuration files count for {}; this rests on {}, but {}; name the files that each \
         agent loads with --config",
        listed(doubtful().map(Agent::title)),
        if read.is_empty() { "no file".to_owned() } else { listed(read) },
        doubts.into_iter().flatten().collect::<Vec<_>>().join(", and ")
    )))
}

/// Returns the end of a refusal that rests on the configurations of these agents.
pub(in crate::plan) fn basis<'a>(agents: impl IntoIterator<Item = &'a Agent<'a>>) -> String {
    let files = once_each(agents.into_iter().flat_map(|agent| &files_of(agent).read));
    let read = if files.is_empty() {
        String::new()
    } else {
        format!("this rests on {}, so ", listed(files))
    };
    format!("{read}if an agent loads other files, name those with --config")
}

/// Warns of the settings with which the newest Nomad exits. No file shows the version.
pub(super) fn warn_of_removed_settings(draft: &mut Draft<'_>) {
    let removed =
        |agent: &Agent<'_>| agent.config().map(|config| config.details.removed_settings.clone());
    let settings: BTreeSet<_> = draft.agents.iter().filter_map(removed).flatten().collect();
    if !settings.is_empty() {
        draft.plan.warnings.push(format!(
            "Nomad 2.1 and later exit with {}, as in the configuration of {}; move each such setting into the block \
             `server_join` of `server`, which older versions know, too",
            listed(settings),
            draft.titles(|agent| removed(agent).is_some_and(|own| !own.is_empty()))
        ));
    }
}

/// Warns if servers join only hosts that no file knows, while their configurations leave their own addresses open.
///
/// That is the only trace of a move before the agents have run. A load balancer in `retry_join` looks the same.
pub(super) fn warn_of_moves(draft: &mut Draft<'_>) {
    let in_gossip = draft.agents.iter().flat_map(|agent| &agent.facts.gossip.alive);
    let in_raft = draft.ever_known().into_iter().map(|server| &server.address);
    let recorded = in_gossip.map(|node| &node.address).chain(in_raft);
    let planned = draft.agents.iter().flat_map(|agent| agent.rpc.iter().chain(&agent.gossip));
    let known: BTreeSet<_> = recorded.chain(planned).map(|address| host_of(address)).collect();
    let seems_moved = |agent: &Agent<'_>| {
        agent.log.is_some()
            && agent.config().is_some_and(|config| {
                config.rpc_address.is_none()
                    && !config.details.has_named_seeds
                    && !config.retry_join.is_empty()
                    && config.retry_join.iter().all(|seed| !known.contains(host_of(seed)))
            })
    };
    let moved = || draft.agents.iter().filter(|agent| seems_moved(agent));
    let seeds = moved().filter_map(Agent::config).flat_map(|config| &config.retry_join);
    let new: BTreeSet<_> = seeds.map(|seed| host_of(seed)).collect();
    if new.is_empty() {
        return;
    }
    let old: BTreeSet<_> = moved().filter_map(|agent| agent.rpc.as_deref().map(host_of)).collect();
    let flags =
        old.iter().map(|old| format!("--map {old}={}", counterpart(old, &new).unwrap_or("NEW")));
    let text = format!(
        "retry_join of {} has only {}, which no file knows, so the servers seem to have moved; if they have, this \
         verdict is wrong: check the new addresses, and add `{}`",
        draft.titles(seems_moved),
        listed(&new),
        flags.collect::<Vec<_>>().join(" ")
    );
    draft.plan.move_warning = Some(text);
}

/// Returns the line of "Not checked" about `retry_join`, if the verdict may depend on it.
pub(super) fn limits(draft: &Draft<'_>) -> Option<String> {
    let causes = &draft.plan.causes;
    let is_only_gossip =
        !causes.is_empty() && causes.iter().all(|cause| cause.kind == Kind::Gossip);
    let titles = draft.titles(|agent| {
        agent.config().map_or(is_only_gossip, |config| config.details.has_named_seeds)
    });
    (!titles.is_empty()).then(|| {
        format!(
            "names in retry_join of {titles}: they were not resolved, and may lead to the servers"
        )
    })
}

fn files_of<'a>(agent: &Agent<'a>) -> &'a ConfigFiles {
    &agent.facts.details.config_files
}

/// Drops the repetitions, and keeps the order. Most agents have the same paths.
fn once_each<'a>(texts: impl Iterator<Item = &'a String>) -> Vec<&'a String> {
    let mut seen = BTreeSet::new();
    texts.filter(|text| seen.insert(*text)).collect()
}

/// Returns the only new host whose address ends like the old one, as after the move of a whole network.
fn counterpart<'a>(old: &str, new: &BTreeSet<&'a str>) -> Option<&'a str> {
    let mut alike =
        new.iter().filter(|new| new.rsplit(['.', ':']).next() == old.rsplit(['.', ':']).next());
    alike.next().copied().filter(|_| alike.next().is_none())
}
