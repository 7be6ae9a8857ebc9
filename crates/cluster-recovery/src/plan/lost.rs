//! Finds the servers that the operator has named as lost, and asks for those that a plan would give up.
//!
//! The files of a stale survivor do not show that it is stale. For example, s1 was down while s2 and s3 confirmed more
//! writes. Recovered alone, it serves without them. So only the operator can say that a voter's log is gone for good.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Agent, Draft, listed};
use super::{Missing, Question, Refusal};
use crate::facts::{Node, PeersFile, Raft, at_host_of, host_of, is_id, without_suffix};
use crate::log::{Log, Position, Server};

/// The minimum number of characters that identify an id: its first group, 32 random bits.
pub(super) const MIN_PREFIX: usize = 8;

/// Servers whose Raft data the operator has given up.
#[derive(Clone, Default)]
pub(super) struct Lost {
    /// Their ids in Raft.
    pub(super) ids: BTreeSet<String>,
    /// Those among the agents.
    pub(super) agents: BTreeSet<usize>,
}

impl Lost {
    /// Returns the named agents that would start with a log.
    pub(super) fn with_logs(&self, draft: &Draft<'_>) -> Vec<usize> {
        self.agents.iter().copied().filter(|at| draft.agents[*at].log.is_some()).collect()
    }
}

/// Resolves each word. One that names no server gives up nothing, so a misspelt name still leaves its voter unnamed.
pub(super) fn resolve(draft: &mut Draft<'_>) -> Result<Lost, Refusal> {
    let (mut lost, mut unknown) = (Lost::default(), Vec::new());
    let known =
        if draft.circumstances.lost.is_empty() { Vec::new() } else { known_with_words(draft) };
    for word in
        draft.circumstances.lost.iter().map(|word| plain(word)).filter(|word| !word.is_empty())
    {
        let word = draft.without_datacenter(word);
        let given = draft.agents.iter().enumerate();
        let given: Vec<_> = given.filter(|(_, agent)| is_agent(word, agent)).collect();
        let is_meant = |server: &Server, is_named: bool| {
            let is_intact = draft.holder(server).is_some_and(|at| !draft.agents[at].is_salvaged());
            // Of two directories with one id, the one that stays is that server.
            let has_heir = draft.holder(server).is_some_and(|at| given.iter().all(|it| it.0 != at));
            (!has_heir && given.iter().any(|(_, agent)| is_same(draft, agent, server)))
                || (!is_intact && is_named)
        };
        let meant = known.iter().filter(|(server, has_word)| is_meant(server, has_word(word)));
        let ids: Vec<_> = meant.map(|(server, _)| server.id.clone()).collect();
        if given.is_empty() && ids.is_empty() {
            if known.iter().any(|(_, has_word)| has_word(word)) {
                return Err(Refusal::new(format!(
                    "--lost {word} names a server whose log is intact; leave it out"
                )));
            }
            unknown
                .push(format!("--lost {word} names no server that Raft knows, and has no effect"));
        }
        lost.ids.extend(ids);
        lost.agents.extend(given.iter().map(|(at, _)| at));
    }
    draft.plan.warnings.extend(unknown);
    warn_of_demoted(draft, &lost);
    Ok(lost)
}

/// Returns whether a word names a given server. Unlike [`resolve`], this needs no addresses.
pub(super) fn is_named(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    let mut words = draft.circumstances.lost.iter().map(|word| plain(word));
    words.any(|word| !word.is_empty() && is_agent(draft.without_datacenter(word), agent))
}

/// Warns of each intact log that `--lost` gives up, because the configuration beside it is that of a client.
fn warn_of_demoted(draft: &mut Draft<'_>, lost: &Lost) {
    let warning = |id: &String| {
        let (agent, log) = demoted(draft, id)?;
        Some(format!(
            "--lost gives up the intact log of {}, which ends at entry {} of term {} and may have writes that no \
             other log has; to keep it, set {} in its configuration, and leave it out of --lost",
            agent.title(),
            log.last.index,
            log.last.term,
            server_setting(draft)
        ))
    };
    let warnings: Vec<_> = lost.ids.iter().filter_map(warning).collect();
    draft.plan.warnings.extend(warnings);
}

/// Returns the agent that has the id of a server and an intact log, but is a client by its configuration.
fn demoted<'d, 'a>(draft: &'d Draft<'a>, id: &str) -> Option<(&'d Agent<'a>, &'a Log)> {
    let mut clients = draft.agents.iter().filter(|it| !it.facts.is_server && it.has_id(id));
    clients.find_map(|agent| Some((agent, agent.facts.log()?)))
}

/// Names the setting and its correction, if some of the needed servers are [`demoted`].
pub(super) fn about_demoted(draft: &Draft<'_>, needed: &[Missing]) -> Option<String> {
    let agents = needed.iter().filter_map(|server| demoted(draft, &server.id));
    let mut titles: Vec<_> = agents.map(|(agent, _)| agent.title()).collect();
    titles.sort_unstable();
    (!titles.is_empty()).then(|| {
        format!(
            "the configuration of {} is that of a client, so the intact log of a server would not be used; set {} \
             there, even if a flag does that, and ask again with new facts; --lost would give up the writes in that log",
            listed(titles),
            server_setting(draft)
        )
    })
}

fn server_setting(draft: &Draft<'_>) -> &'static str {
    draft.product.choose("`server = true`", "`server { enabled = true }`")
}

/// Refuses to go on without voters that the operator has not named.
pub(super) fn require_named(draft: &Draft<'_>, lost: &Lost) -> Result<(), Refusal> {
    let unnamed = unnamed(draft, lost);
    if unnamed.is_empty() {
        return Ok(());
    }
    let is_given = |voter: &Missing| {
        draft.agents.iter().any(|agent| agent.has_id(&voter.id) && agent.facts.raft != Raft::Empty)
    };
    let advice = if unnamed.iter().all(is_given) {
        ", which cannot be used; if there is no intact copy, name it with --lost"
    } else {
        "; add the directories, or the output of `serfsnap facts` on those machines, or name with --lost what is gone \
         for good"
    };
    let text = format!("a leader needs the Raft data of {}{advice}", described(draft, &unnamed));
    Err(ask(draft, &unnamed, text))
}

/// Refuses unless each server that any list of Raft names is given or named as lost. Returns those that are not given.
///
/// Old lists count, too. A server that was removed while it was down still takes itself for a voter.
pub(super) fn require_every_server<'a>(
    draft: &mut Draft<'a>,
    lost: &Lost,
) -> Result<Vec<&'a Server>, Refusal> {
    let mut absent = draft.ever_known();
    let mut seen = BTreeSet::new();
    absent.retain(|server| seen.insert(&server.id) && !has_agent(draft, server));
    let unnamed = absent.iter().filter(|server| !lost.ids.contains(&server.id));
    let unnamed: Vec<_> = unnamed.map(|server| missing(draft, server)).collect();
    if unnamed.is_empty() {
        return Ok(absent);
    }
    let text = format!(
        "a plan for any start order needs every server that Raft has known, and {} could return with an old log; add \
         the directories, or the output of `serfsnap facts` on those machines, or name with --lost what is gone for \
         good",
        described(draft, &unnamed)
    );
    let refusal = ask(draft, &unnamed, text);
    draft.plan.missing = unnamed;
    Err(refusal)
}

/// Asks whether these servers are lost. If one of them is now configured as a client, that is said in place of `text`.
fn ask(draft: &Draft<'_>, unnamed: &[Missing], text: String) -> Refusal {
    let mut words = words(draft, unnamed);
    words.sort_unstable();
    Refusal::new(about_demoted(draft, unnamed).unwrap_or(text)).asking(Question::Losses(words))
}

/// Returns the voters of the fresh logs that no server with a log stands for, sorted by id.
pub(super) fn missing_voters(draft: &Draft<'_>) -> Vec<Missing> {
    let voters = draft.fresh_agents().filter_map(|agent| agent.log).flat_map(Log::voters);
    let by_id: BTreeMap<_, _> = voters.map(|voter| (&voter.id, voter)).collect();
    let absent = by_id.values().filter(|voter| draft.holder(voter).is_none());
    absent.map(|voter| missing(draft, voter)).collect()
}

/// Returns whether the directory of a missing voter is among the agents, though without a log.
pub(super) fn is_given(draft: &Draft<'_>, voter: &Missing) -> bool {
    draft.ever_known().iter().any(|server| server.id == voter.id && has_agent(draft, server))
}

/// Warns of what a `peers.json` without the missing voters can cost.
pub(super) fn warn_of_losses(draft: &mut Draft<'_>, newest: &Log) {
    if !draft.plan.missing.is_empty() {
        warn_of_lost_writes(draft, newest);
        let text = "a lost server may return only without its raft folder and its node-id, or it can erase newer writes";
        draft.plan.warnings.push(text.into());
    }
}

/// Warns that the missing voters may have had the newest writes.
///
/// A return to a snapshot has its own warning, and so has a [`demoted`] voter.
pub(super) fn warn_of_lost_writes(draft: &mut Draft<'_>, newest: &Log) {
    let mut unseen = draft.plan.missing.clone();
    unseen.retain(|voter| demoted(draft, &voter.id).is_none());
    if draft.plan.salvaged.is_none() && !unseen.is_empty() {
        draft.plan.warnings.push(format!(
            "writes after entry {} are lost if only {} had them; no file here can show that",
            newest.last.index,
            described(draft, &unseen)
        ));
    }
}

pub(super) fn missing(draft: &Draft<'_>, voter: &Server) -> Missing {
    let name = name_of(draft, voter).map(str::to_owned);
    Missing { id: voter.id.clone(), address: voter.address.clone(), name }
}

/// Lists voters for a sentence. A name or an address that may mean another server gives way to the id.
pub(super) fn described(draft: &Draft<'_>, voters: &[Missing]) -> String {
    let describe = |voter: &Missing| {
        // A `peers.json` by hand can have names or addresses in place of ids.
        let id = if is_id(&voter.id) { &voter.id[..MIN_PREFIX] } else { &voter.id };
        let is_successor = |agent: &Agent<'_>| {
            let has_name = voter.name.is_some() && agent.name == voter.name;
            agent.log.is_some()
                && !agent.has_id(&voter.id)
                && (has_name || (voter.name.is_none() && agent.is_at(&voter.address)))
        };
        // The name is that of the node at its address, which two servers can have had.
        let is_shared = voters.iter().any(|other| other.id != voter.id && other.name == voter.name);
        match &voter.name {
            _ if draft.agents.iter().any(is_successor) => {
                format!("the former server with the id {id}")
            }
            Some(name) if !is_shared => format!("{name} at {}", voter.address),
            _ => format!("the voter {id} at {}", voter.address),
        }
    };
    let mut names: Vec<_> = voters.iter().map(describe).collect();
    names.sort_unstable();
    listed(names)
}

/// Returns the word for a given server: the first of its name, its id and its place that means no other one.
pub(super) fn word_for_agent(draft: &Draft<'_>, at: usize) -> String {
    let agent = &draft.agents[at];
    let is_clear =
        |word: &String| draft.agents.iter().filter(|other| is_agent(word, other)).count() == 1;
    let words = [agent.name.clone(), agent.id.clone(), Some(place(agent))];
    words.into_iter().flatten().find(is_clear).unwrap_or_else(|| agent.label.to_owned())
}

/// Returns the missing voters that the operator has not named, now or for the `peers.json` of an earlier plan.
pub(super) fn unnamed(draft: &Draft<'_>, lost: &Lost) -> Vec<Missing> {
    let is_left_out = |id: &String| {
        draft.agents.iter().filter(|agent| agent.log.is_some()).any(|agent| {
            matches!(&agent.facts.peers_file, Some(PeersFile::Planned(peers)) if peers.iter().all(|peer| peer.id != *id))
        })
    };
    let is_emptied = |id: &String| {
        let mut voters = draft.fresh_agents().filter_map(|agent| agent.log).flat_map(Log::voters);
        let known = voters.find(|voter| voter.id == *id).zip(draft.newest());
        known.is_some_and(|(voter, newest)| has_compared(draft, voter, newest.last))
    };
    let is_unnamed = |Missing { id, .. }: &&Missing| {
        !lost.ids.contains(id) && !is_left_out(id) && !is_emptied(id)
    };
    draft.plan.missing.iter().filter(is_unnamed).cloned().collect()
}

/// Returns whether a recovery has emptied a voter, and shows that it has no write that the newest log lacks.
pub(super) fn has_compared(draft: &Draft<'_>, voter: &Server, newest: Position) -> bool {
    draft.agents.iter().filter(|agent| is_same(draft, agent, voter)).any(|agent| {
        let emptied = agent.facts.details.raft.emptied.as_ref();
        emptied.is_some_and(|emptied| match emptied.newest.cmp(&newest) {
            Ordering::Equal => true,
            // The others have run since. This server has confirmed nothing, if it still has the empty log.
            Ordering::Less => agent.stored_term() > 0,
            Ordering::Greater => emptied.kept.is_some_and(|kept| kept <= newest),
        })
    })
}

/// Returns the word for each missing voter: its name, unless that also means another server.
fn words(draft: &Draft<'_>, voters: &[Missing]) -> Vec<String> {
    let known = known_with_words(draft);
    let word = |voter: &Missing| {
        let is_clear = |name: &&String| {
            !draft.agents.iter().any(|agent| agent.log.is_some() && is_agent(name, agent))
                && !known.iter().any(|(server, has_word)| server.id != voter.id && has_word(name))
        };
        voter.name.as_ref().filter(is_clear).unwrap_or(&voter.id).clone()
    };
    voters.iter().map(word).collect()
}

/// Returns the node names of the servers of Raft that start without a log or were not given, by id.
pub(super) fn names_without_log(draft: &Draft<'_>) -> BTreeMap<String, String> {
    let servers = draft.ever_known().into_iter().filter(|server| draft.holder(server).is_none());
    let by_id: BTreeMap<_, _> = servers.rev().map(|server| (&server.id, server)).collect();
    by_id
        .into_iter()
        .filter_map(|(id, it)| Some((id.clone(), name_of(draft, it)?.into())))
        .collect()
}

/// Returns the node name of a server of Raft, as the snapshots have it, or had it before a recovery.
pub(super) fn name_of<'a>(draft: &Draft<'a>, server: &Server) -> Option<&'a str> {
    // After an exchange of addresses, only the id shows whose log was given up or is damaged.
    let has_id = |agent: &Agent<'_>| agent.facts.is_server && agent.has_id(&server.id);
    let holder = draft.holder(server).or_else(|| draft.agents.iter().position(has_id));
    let recorded = holder.and_then(|at| draft.agents[at].facts.gossip.owner.as_ref());
    let mut kept = draft.agents.iter().map(|agent| &agent.facts.details.gossip.server_names);
    let name = recorded.map(|node| &node.name).or_else(|| kept.find_map(|it| it.get(&server.id)));
    name.or_else(|| Some(&draft.node_of(&server.address, holder)?.name)).map(String::as_str)
}

/// Returns the RPC address of a server of Raft after the moves, which may have its id, its name or its address.
pub(super) fn after_move(draft: &Draft<'_>, server: &Server) -> String {
    let by_id = at_host_of(&server.address, &server.id);
    let by_name = || {
        let gossip = draft.moved_by_name(name_of(draft, server)?, &server.address)?;
        Some(at_host_of(&server.address, &gossip))
    };
    let by_id = (draft.circumstances.moved)(&by_id).filter(|_| is_id(&server.id));
    by_id.or_else(by_name).unwrap_or_else(|| draft.after_move(&server.address))
}

fn is_agent(word: &str, agent: &Agent<'_>) -> bool {
    let is_label = plain(agent.label) == word || plain(&place(agent)) == word;
    let is_named = agent.name.as_deref().is_some_and(|name| is_name(word, name));
    agent.facts.is_server && (is_label || is_named || (agent.log.is_some() && agent.has_id(word)))
}

/// Returns the machine and the directory of an agent. Unlike its label, they are the same on every machine.
fn place(agent: &Agent<'_>) -> String {
    format!("{}:{}", agent.facts.host, agent.facts.directory)
}

/// Returns each server that Raft has known once, with a test for the words that mean it.
fn known_with_words<'a>(draft: &Draft<'a>) -> Vec<(&'a Server, impl Fn(&str) -> bool + use<'a>)> {
    let known: BTreeSet<_> = draft.ever_known().into_iter().collect();
    known.into_iter().map(|server| (server, words_of(draft, server))).collect()
}

/// Returns a test for the words that mean a server. The snapshots are searched only once for all words.
fn words_of<'a>(draft: &Draft<'a>, server: &Server) -> impl Fn(&str) -> bool + use<'a> {
    let (id, name, port) = (server.id.clone(), name_of(draft, server), draft.product.gossip_port());
    let addresses = [server.address.clone(), after_move(draft, server)];
    let addresses = addresses.map(|address| (draft.node_at(&address), address));
    move |word| {
        let is_address = |(node, address): &(Option<&Node>, String)| {
            address == word
                || format!("{}:{port}", host_of(address)) == word
                || node.is_some_and(|node| node.address == word)
                || host_of(address).trim_matches(['[', ']']) == word.trim_matches(['[', ']'])
        };
        id == word
            || (word.len() >= MIN_PREFIX && id.starts_with(&word.to_ascii_lowercase()))
            || addresses.iter().any(is_address)
            || name.is_some_and(|name| is_name(word, name))
    }
}

pub(super) fn has_agent(draft: &Draft<'_>, server: &Server) -> bool {
    draft.agents.iter().any(|agent| agent.facts.is_server && is_same(draft, agent, server))
}

/// Returns whether a directory belongs to a server of Raft. A wiped one has at most its name to show that.
pub(super) fn is_same(draft: &Draft<'_>, agent: &Agent<'_>, server: &Server) -> bool {
    let folder = agent.facts.directory.rsplit(['/', '\\']).next();
    let name = agent.name.as_deref().or(folder).unwrap_or_default();
    agent.has_id(&server.id)
        || (agent.log.is_none()
            && (agent.rpc == Some(after_move(draft, server))
                || draft
                    .first
                    .is_some_and(|first| first.agents[agent.number].servers.contains(server))
                || name_of(draft, server).is_some_and(|known| is_name(name, known))))
}

/// Removes what people add to a name or a directory: spaces after a comma, `./` and a final slash.
fn plain(word: &str) -> &str {
    let word = word.trim().trim_end_matches(['/', '\\']);
    word.strip_prefix("./").or_else(|| word.strip_prefix(".\\")).unwrap_or(word)
}

/// Compares a word with a node name, to which Nomad adds the region.
pub(super) fn is_name(word: &str, name: &str) -> bool {
    word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(without_suffix(name))
}
