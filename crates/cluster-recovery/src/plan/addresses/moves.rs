//! Decides which entry of `--map` is meant for which agent.
//!
//! An entry names an address, and after an exchange two agents have had that address. For example, s1 has moved from A
//! to B, and s3 from C to A, and both have run since. The entry A=B is then about s1, and must not move s3 as well.
//!
//! So one rule holds: if the files show which server an entry has moved, the entry puts no other agent at that place.
//!
//! If such servers move once more, no old address names one of them clearly. The entry NEW=NEW then confirms the address
//! in a configuration.
//!
//! If the files do not show where each server last ran, or show one address for two, only Raft still tells them apart.
//! An entry then moves the server that Raft has at its address. An entry for a node id or a name always moves that agent.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::super::Refusal;
use super::super::draft::Draft;
use super::traces::{Place, Traces, planned};
use crate::facts::{at_host_of, host_of};
use crate::log::Server;

/// The operator's moves, and what the files show of them.
pub(super) struct Moves<'t> {
    traces: &'t [Traces],
    /// The servers whose last run or configuration shows where the map has put them, each with that place.
    settled: BTreeMap<usize, &'t Place>,
    /// Whether a server has left its address in Raft, and its old or its new address is also one of another server.
    pub(super) is_tangled: bool,
    /// Whether the entries name the addresses in Raft, and not those of the last run.
    follows_raft: bool,
}

impl<'t> Moves<'t> {
    pub(super) fn new(draft: &Draft<'_>, traces: &'t [Traces]) -> Self {
        let servers = || (0..traces.len()).filter(|at| draft.agents[*at].facts.is_server);
        let shares_address = |at: usize| {
            let of = |at: usize| traces[at].listed.iter().chain(&traces[at].recorded.rpc);
            let mut others = servers().filter(|other| *other != at).flat_map(of);
            traces[at].recorded.rpc != traces[at].listed
                && others.any(|other| of(at).any(|own| own == other))
        };
        let is_tangled = servers().any(shares_address);
        let follows_raft = names_raft_addresses(draft, traces);
        let mut moves = Self { traces, settled: BTreeMap::new(), is_tangled, follows_raft };
        let shown = |at: usize| {
            let Traces { listed, recorded, configured } = &traces[at];
            let mut old = listed.iter().chain(recorded.addresses());
            if moves.is_confirmed(draft, at) {
                Some((at, configured))
            } else if has_arrived(draft, &traces[at]) {
                Some((at, recorded))
            } else {
                old.any(|old| leads_to(draft, old, configured)).then_some((at, configured))
            }
        };
        moves.settled = servers().filter_map(shown).collect();
        // A server at the address that a settled one has left is settled, too: it has come there with the same move.
        while let Some(at) = servers().find(|at| {
            !moves.settled.contains_key(at)
                && traces[*at].recorded.addresses().any(|own| moves.is_for_other(draft, *at, own))
        }) {
            moves.settled.insert(at, &traces[at].recorded);
        }
        moves
    }

    /// Returns whether an entry names a server in a way that needs nothing from its gossip snapshot.
    pub(super) fn names(&self, draft: &Draft<'_>, at: usize) -> bool {
        let traces = &self.traces[at];
        traces.by_id(draft, at).is_some()
            || traces.by_raft(draft).is_some()
            || self.is_confirmed(draft, at)
    }

    /// Returns the addresses of an agent after the moves, if one of them applies. A host takes all its ports along.
    pub(super) fn place(&self, draft: &Draft<'_>, at: usize) -> Result<Option<Place>, Refusal> {
        let traces = &self.traces[at];
        let by_name = traces.by_name(draft, at);
        let place = match by_name.clone() {
            None => self.by_address(draft, at).and_then(|place| {
                place.iter().try_for_each(|place| refuse_chain(draft, at, place))?;
                Ok(place)
            }),
            gossip => Ok(Some(traces.completed(Place { rpc: None, gossip }))),
        };
        // An entry for an address that agrees may also have a new gossip port.
        let differs =
            |rpc: &String| !matches!(&place, Ok(Some(it)) if it.rpc.as_ref() == Some(rpc));
        let Some(rpc) = traces.by_id(draft, at).filter(differs) else { return place };
        let gossip = by_name.map(|gossip| at_host_of(&gossip, &rpc));
        Ok(Some(traces.completed(Place { rpc: Some(rpc), gossip })))
    }

    fn by_address(&self, draft: &Draft<'_>, at: usize) -> Result<Option<Place>, Refusal> {
        let traces = &self.traces[at];
        let Traces { listed, recorded, configured } = traces;
        let moved = |address: &Option<String>| {
            let own = address.as_ref().filter(|address| !self.is_for_other(draft, at, address));
            (draft.circumstances.moved)(own?)
        };
        if self.is_confirmed(draft, at) {
            return Ok(Some(traces.completed(configured.clone())));
        }
        let agent = &draft.agents[at];
        // The entry for the address at which a server has arrived may be about the server that was there before.
        let by_raft =
            traces.by_raft(draft).filter(|_| self.follows_raft || has_arrived(draft, traces));
        if by_raft.is_some() {
            return Ok(Some(traces.completed(Place { rpc: by_raft, gossip: None })));
        }
        let mut new = Place { rpc: moved(&recorded.rpc), gossip: moved(&recorded.gossip) };
        if recorded.addresses().any(|own| self.is_for_other(draft, at, own)) {
            new = Place::default();
        }
        // A second run corrects the first one by Raft's address, unless another agent has run there since.
        let mut others = draft.agents.iter().filter(|other| other.number != agent.number);
        let is_taken = others.any(|other| {
            other.facts.gossip.owner.as_ref().map(|own| host_of(&own.address))
                == traces.listed_host()
        });
        if new == Place::default() && !is_taken {
            new.rpc = moved(listed);
        }
        if let Place { rpc: Some(rpc), gossip: Some(gossip) } = &new
            && host_of(rpc) != host_of(gossip)
        {
            return Err(Refusal::new(format!(
                "--map puts {} at {rpc} and at {gossip}, but Raft and gossip share one host; correct it",
                draft.title(at)
            )));
        }
        Ok((new != Place::default()).then(|| traces.completed(new)))
    }

    /// Warns if an entry NEW=NEW moves an agent, although the operator may have meant that another one stays there.
    pub(super) fn doubt(&self, draft: &Draft<'_>, at: usize) -> Option<String> {
        let (old, new) = (self.traces[at].recorded.host()?, self.traces[at].configured.host()?);
        let is_shared = self.traces.iter().any(|other| other.recorded.host() == Some(new));
        (old != new && is_shared && self.is_confirmed(draft, at)).then(|| {
            format!(
                "{} last ran at {old}, and starts at {new} by its configuration and --map; if a flag keeps it at \
                 {old}, correct its configuration, and ask again without --map",
                draft.title(at)
            )
        })
    }

    /// Returns whether an entry NEW=NEW confirms the address in the configuration of an agent.
    fn is_confirmed(&self, draft: &Draft<'_>, at: usize) -> bool {
        let configured = &self.traces[at].configured;
        self.is_tangled && configured.addresses().any(|own| leads_to(draft, own, configured))
    }

    /// Returns whether the entry for an address has moved another server than the agent `at`.
    fn is_for_other(&self, draft: &Draft<'_>, at: usize, address: &str) -> bool {
        let was_there = |other: usize| {
            let traces = &self.traces[other];
            let mut all = ever_listed(draft, other).chain(&traces.listed);
            all.any(|old| host_of(old) == host_of(address))
                || [traces.recorded.host(), traces.configured.host()]
                    .contains(&Some(host_of(address)))
        };
        let has_moved = self.settled.iter().any(|(other, place)| {
            *other != at && leads_to(draft, address, place) && was_there(*other)
        });
        // A plan can erase the last trace of where a server was. The agent's own configuration then shows that it stays.
        let was_planned = |(other, traces): (usize, &Traces)| {
            other != at
                && planned(draft, other).is_some()
                && leads_to(draft, address, &traces.recorded)
        };
        let stays = self.traces[at].configured.host() == Some(host_of(address));
        has_moved || (stays && self.traces.iter().enumerate().any(was_planned))
    }
}

impl Traces {
    /// Returns the RPC address that the map has for the node id of a server.
    fn by_id(&self, draft: &Draft<'_>, at: usize) -> Option<String> {
        let agent = &draft.agents[at];
        let id = agent.id.as_ref().filter(|_| agent.facts.is_server)?;
        let usual = format!(":{}", draft.product.rpc_port());
        let own = self.recorded.rpc.as_ref().or(self.configured.rpc.as_ref()).unwrap_or(&usual);
        let new = (draft.circumstances.moved)(&at_host_of(own, id))?;
        host_of(&new).trim_matches(['[', ']']).parse::<IpAddr>().is_ok().then_some(new)
    }

    /// Returns the gossip address that the map has for the name of an agent.
    fn by_name(&self, draft: &Draft<'_>, at: usize) -> Option<String> {
        let agent = &draft.agents[at];
        let usual = format!(":{}", draft.product.gossip_port());
        let own = self.recorded.gossip.as_ref().or(self.configured.gossip.as_ref());
        let recorded = agent.facts.gossip.owner.iter().map(|owner| &owner.name);
        let mut names =
            agent.name.iter().chain(recorded.filter(|_| self.recorded.gossip.is_some()));
        names.find_map(|name| draft.moved_by_name(name, own.unwrap_or(&usual)))
    }

    /// Returns the RPC address that the map makes of the one in Raft.
    fn by_raft(&self, draft: &Draft<'_>) -> Option<String> {
        self.listed.as_deref().and_then(draft.circumstances.moved)
    }

    /// Returns whether the server last ran at another host than Raft has for it.
    fn has_left_raft_address(&self) -> bool {
        self.listed_host().zip(self.recorded.host()).is_some_and(|(listed, own)| listed != own)
    }

    /// Adds the address that a new place lacks, with the port of the last run.
    fn completed(&self, new: Place) -> Place {
        let host = new.addresses().next().cloned().unwrap_or_default();
        let along = |address: &Option<String>| Some(at_host_of(address.as_ref()?, &host));
        Place {
            rpc: new.rpc.or_else(|| along(&self.recorded.rpc)),
            gossip: new.gossip.or_else(|| along(&self.recorded.gossip)),
        }
    }
}

/// Returns whether a server's last run is unknown, or two last ran at one address and the map names each that has moved.
fn names_raft_addresses(draft: &Draft<'_>, traces: &[Traces]) -> bool {
    let servers = || traces.iter().zip(&draft.agents).filter(|(it, _)| it.listed.is_some());
    // With one name, the snapshot of one server is a copy, and does not show where that server has run.
    let is_shared = servers().any(|(one, agent)| {
        servers()
            .any(|(other, peer)| peer.name != agent.name && other.recorded.rpc == one.recorded.rpc)
    });
    // If a configuration has an address, an entry NEW=NEW confirms that one instead.
    let is_configured = traces.iter().any(|it| it.configured.host().is_some());
    let mut moved = traces.iter().filter(|it| it.has_left_raft_address());
    servers().any(|(_, agent)| agent.facts.details.gossip.is_owner_doubtful)
        || (is_shared && !is_configured && moved.all(|it| it.by_raft(draft).is_some()))
}

/// Returns whether the files of an agent already have its move: it has left Raft's address for the one in the map.
fn has_arrived(draft: &Draft<'_>, traces: &Traces) -> bool {
    let (new, host) = (traces.by_raft(draft), traces.recorded.host());
    traces.listed_host() != host && new.is_some_and(|new| Some(host_of(&new)) == host)
}

/// Refuses a place from which the map would move the agent on in a second run.
fn refuse_chain(draft: &Draft<'_>, at: usize, new: &Place) -> Result<(), Refusal> {
    let is_left = |address: &&String| draft.after_move(address) != **address;
    new.addresses().find(is_left).map_or(Ok(()), |address| {
        Err(Refusal::new(format!(
            "the map puts {} at {address}, and moves that address, too; name such moves by node id or node name",
            draft.title(at)
        )))
    })
}

/// Returns each address that a list in Raft has or had for an agent.
fn ever_listed<'d>(draft: &'d Draft<'_>, at: usize) -> impl Iterator<Item = &'d String> {
    let is_own = move |server: &&Server| draft.agents[at].has_id(&server.id);
    draft.ever_known().into_iter().filter(is_own).map(|server| &server.address)
}

/// Returns whether the map turns an address into one of this place.
fn leads_to(draft: &Draft<'_>, address: &str, place: &Place) -> bool {
    (draft.circumstances.moved)(address).is_some_and(|new| place.addresses().any(|own| *own == new))
}
