//! The verdict on a cluster and the steps after which it serves, as a pure function of the facts.
//!
//! A plan promises that the newest log becomes that of the cluster. Four modules make that argument, in this order:
//!
//! | module | question |
//! |---|---|
//! | [`salvage`] | Does a snapshot have confirmed writes that no intact log has? |
//! | [`history`] | Are the logs of one history, so that the newest has every confirmed write of the others? |
//! | [`order`] | Which servers may run together, so that no stale log can win an election? |
//! | [`election`] | Will the newest log win then, or does it need a `peers.json`? |
//!
//! [`any_order`] replaces the third with one sentence: every server that can stand for election has the newest log.
//! [`boot`] chooses it if the files show that a start in the wrong order would lose writes.
//! The argument needs terms that never fall, so [`terms`] first mends servers whose terms have begun again.
//! [`planner`] begins a [`draft`], and [`stages`] runs these modules and the others on it.
//! At the end, [`outcome`] judges the files that the steps would leave, and [`outside`] lists where else they lead.

mod addresses;
mod any_order;
mod boot;
mod copies;
mod draft;
mod election;
mod emptying;
mod files;
mod finish;
mod gossip;
mod headers;
mod history;
mod ids;
mod kept;
mod keys;
mod lists;
mod logs;
mod lost;
mod lost_nodes;
mod lowering;
mod new_cluster;
mod order;
mod outcome;
mod outside;
mod planner;
mod refusal;
mod restart;
mod restored;
mod salvage;
mod stages;
mod stand_ins;
mod startup;
mod terms;
mod twins;

use std::collections::BTreeMap;

use serde::Serialize;

pub use self::outside::{Outside, Source};
pub use self::refusal::{Fallback, GiveUp, MoveAnswer, Question, Refusal, Side};
pub(crate) use self::startup::loaded_paths;
use crate::details::Emptied;
use crate::facts::{Node, Product};
use crate::log::Server;

/// What is wrong with a cluster, and how to bring it back. Agents are numbered in the order of the given facts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Plan {
    /// A hash of the facts and the steps, which is equal on all machines that have the same plan.
    pub id: String,
    /// The product, unless the facts show none or both.
    pub product: Option<Product>,
    /// Why there is no safe plan, and what to do about it. There are no steps then.
    pub refusal: Option<Refusal>,
    /// The faults that were found.
    pub causes: Vec<Cause>,
    /// The steps, in the order in which they must be done. Joins follow the start of the agents.
    pub steps: Vec<Step>,
    /// What is known of each agent, in an order that does not depend on that of the facts.
    pub agents: Vec<Member>,
    /// The voters of the newest log whose Raft data is not among the facts, or the servers that a plan for any order
    /// still needs.
    pub missing: Vec<Missing>,
    /// Risks that remain after the steps.
    pub warnings: Vec<String>,
    /// What the facts do not show.
    pub not_checked: Vec<String>,
    /// A further warning if `retry_join` suggests a move. It is void if the machines have the planned addresses.
    pub move_warning: Option<String>,
    /// A further line of `not_checked` if configurations leave an address open. It is void in the same case.
    pub open_addresses: Option<String>,
    /// Whether servers that were not given, and new ones at their addresses, may start only after the election.
    pub missing_start_later: bool,
    /// The snapshot that stands in for damaged logs, because no intact log reaches as far.
    pub salvaged: Option<Fallback>,
    /// Whether the steps change which snapshots Raft loads, so that an undo needs a copy of each `raft`.
    pub changes_snapshots: bool,
    /// Whether only servers with the newest log can stand for election after the steps.
    pub is_any_order: bool,
    /// Whether a server has lost data, if that decides how to start.
    pub restored: Option<Restored>,
    /// The other addresses that the agents can dial after the steps. A copy of a running cluster must not reach them.
    pub outside: Vec<Outside>,
    /// What later facts need as [`GossipDetails::server_names`](crate::GossipDetails::server_names).
    pub server_names: BTreeMap<String, String>,
}

/// What the operator has decided. The default is the smallest fix, which gives up nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Choices {
    /// Whether every stale, damaged or missing log is replaced by an empty one, so that no start order is needed.
    ///
    /// A plan also does that unasked if the files show that a start in the wrong order could erase confirmed writes.
    pub any_order: bool,
    /// The entry after which all writes are given up; see [`Plan::back_to`].
    pub back_to: Option<u64>,
    /// The last entry of the snapshot whose writes are given up; see [`Question::BackTo`].
    pub give_up_snapshot: Option<u64>,
}

/// Whether a server was restored, copied, rolled back, wiped or damaged. Without that, Raft is safe in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Restored {
    /// Only the operator knows.
    Ask,
    /// The files show it.
    Shown,
}

/// What the operator knows besides the facts.
#[derive(Clone, Copy)]
pub struct Circumstances<'a> {
    /// The servers whose Raft data is gone for good: each a node name, an id, an address or a label.
    pub lost: &'a [String],
    /// The Unix time, in seconds.
    pub now: u64,
    /// Returns the new form of `host:port`, if it has moved.
    ///
    /// A plan also asks for each server with its node id as the host. An IP address in that answer counts first.
    /// Next counts the answer for `@` and the name of a node as the host, whose port is that of gossip.
    /// A plan refuses to move an agent by its address to one that moves, too: an exchange needs the ids or the names.
    pub moved: &'a dyn Fn(&str) -> Option<String>,
    /// Judges gossip.
    pub reach: Reach<'a>,
}

/// A function that returns for each agent the agents that it would reach when it starts.
pub type Reach<'a> = &'a dyn Fn(Product, &[Contacts<'_>]) -> Vec<Vec<usize>>;

/// An agent, and the nodes that it would contact.
#[derive(Clone, Debug)]
pub struct Contacts<'a> {
    /// Its node name, or its label.
    pub name: &'a str,
    /// Its gossip address.
    pub address: Option<&'a str>,
    /// The alive nodes of its snapshot, and the servers in its `retry_join`.
    pub nodes: Vec<Node>,
}

/// The short answer to the question whether a cluster will serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Verdict {
    /// Starting the agents is enough.
    Serves,
    /// Only clients were given, and they can start.
    Starts,
    /// Steps or a start order are needed.
    Steps,
    /// There is no safe plan.
    Unknown,
}

/// A fault that keeps an agent or the cluster from serving.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Cause {
    /// The word for programs.
    pub kind: Kind,
    /// A sentence for people. It quotes names from files, so escape it for a terminal.
    pub text: String,
}

/// The kind of a [`Cause`], the most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Kind {
    /// No server can win an election and stay the leader.
    NoQuorum,
    /// A server has no Raft data that it can use.
    RaftData,
    /// A node id is missing, cut or copied.
    NodeId,
    /// A keyring is broken or has other keys.
    Keyring,
    /// A `peers.json` would be applied although it is wrong or not needed.
    PeersFile,
    /// An agent refuses to start because of Consul's `server_metadata.json`, or Nomad's `client/state.db`.
    Metadata,
    /// The configuration does not fit.
    Configuration,
    /// An agent may not find the others.
    Gossip,
    /// The user of an agent may not read or write one of its files.
    Permissions,
}

/// A change for one agent.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Step {
    /// The number of the agent.
    pub agent: usize,
    /// The change.
    pub action: Action,
    /// An instruction for people.
    pub text: String,
    /// If set, the file of this [`Action::Create`] gets the content [`empty_log`](crate::empty_log()) of this term.
    ///
    /// The caller must write that content. The step cannot be undone without a copy of the file's folder.
    pub empty_log_term: Option<u64>,
}

/// A change. Files are named from the data directory. Doing a change twice gives the same result as doing it once.
///
/// A program that carries out plans must know every change, so this enum is exhaustive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "action", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Action {
    /// Moves a file or folder to where the agent does not look.
    MoveAway { file: String },
    /// Writes `id` into the file.
    SetId { file: String, id: String },
    /// Copies the file `source` of the agent with the number `from`.
    Copy {
        file: String,
        #[serde(skip)]
        from: usize,
        source: String,
    },
    /// Creates a file whose content does not matter.
    Create { file: String },
    /// Makes the nodes of `set` alive in a snapshot, and removes those named in `remove`. `owner` is the agent itself.
    EditSnapshot { file: String, owner: Option<Node>, set: Vec<Node>, remove: Vec<String> },
    /// Writes a `peers.json` with these servers. It cannot be undone without a copy of its folder.
    WritePeers { file: String, servers: Vec<Server> },
    /// Gives the snapshot in the folder `file` the term 1 and the name `to`: in its `meta.json`, and by a rename.
    LowerTerm { file: String, to: String },
    /// Changes the configuration, which only the operator can do.
    Configure,
    /// Makes the running agent join this gossip address.
    Join { address: String },
}

/// An agent as it will start.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The number of the agent.
    pub agent: usize,
    /// Its node name, or its label if no file has the name.
    pub title: String,
    /// Its RPC address.
    pub address: Option<String>,
    /// When to start it.
    pub turn: Turn,
    /// Its node id.
    pub id: Option<String>,
    /// What it is in the newest log.
    pub role: Role,
    /// What its later facts must have as [`RaftDetails::emptied`](crate::RaftDetails::emptied), until it has caught up.
    ///
    /// The folder is empty if the steps of this plan move the log away.
    pub emptied: Option<Emptied>,
    /// The RPC address that Raft has for it.
    pub raft_address: Option<String>,
    /// Whether one of the operator's moves has given it its address.
    pub is_mapped: bool,
    /// Its gossip address. A server that Raft does not know may have only this one.
    pub gossip_address: Option<String>,
}

/// What an agent is in the newest log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Role {
    /// A server that votes.
    Voter,
    /// A server that gets the log, but does not vote.
    NonVoter,
    /// A server that has left, or has not joined yet.
    Unlisted,
    /// A client.
    Client,
}

/// When an agent starts. Those of one turn start in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Turn {
    /// A server that may take part in the election.
    First,
    /// A server without data or with a stale log. It waits until a write has succeeded, or a stale log could win.
    Later,
    /// A client.
    Client,
}

/// A voter whose Raft data was not given.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Missing {
    /// Its node id.
    pub id: String,
    /// Its RPC address in the log.
    pub address: String,
    /// Its node name, if a snapshot has it.
    pub name: Option<String>,
}

impl Plan {
    /// Returns the numbers of the agents whose files change, in the order in which their machines should do that.
    #[must_use]
    pub fn machines(&self) -> Vec<usize> {
        let mut seen = std::collections::HashSet::new();
        let changes = self.steps.iter().filter(|step| step.action.file().is_some());
        let mut agents: Vec<_> =
            changes.rev().map(|step| step.agent).filter(|agent| seen.insert(*agent)).collect();
        agents.reverse();
        agents
    }

    /// Withdraws the steps. The refusal takes the place of any other, and of its question.
    pub fn withdraw(&mut self, refusal: Refusal) {
        self.refuse(refusal);
        self.salvaged = None;
    }

    /// Returns the question of the refusal.
    #[must_use]
    pub fn question(&self) -> Option<&Question> {
        self.refusal.as_ref()?.question.as_ref()
    }

    /// Returns the short answer.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let has = |turn| self.agents.iter().any(|agent| agent.turn == turn);
        if self.refusal.is_some() {
            Verdict::Unknown
        } else if !self.steps.is_empty() || has(Turn::Later) || self.missing_start_later {
            Verdict::Steps
        } else if has(Turn::First) {
            Verdict::Serves
        } else {
            Verdict::Starts
        }
    }

    fn refuse(&mut self, refusal: Refusal) {
        (self.refusal, self.restored) = (Some(refusal), None);
        self.steps.clear();
        self.outside.clear();
    }
}

impl Action {
    /// Returns the file or folder that changes.
    #[must_use]
    pub fn file(&self) -> Option<&str> {
        match self {
            Self::MoveAway { file }
            | Self::SetId { file, .. }
            | Self::Copy { file, .. }
            | Self::Create { file }
            | Self::EditSnapshot { file, .. }
            | Self::LowerTerm { file, .. }
            | Self::WritePeers { file, .. } => Some(file),
            Self::Configure | Self::Join { .. } => None,
        }
    }
}

impl std::fmt::Debug for Circumstances<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("Circumstances");
        shown.field("lost", &self.lost).field("now", &self.now).finish_non_exhaustive()
    }
}
