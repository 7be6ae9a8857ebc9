//! The rules that prevent a join from merging two clusters.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use self::identity::{Identity, anchors, servers_decide, was_member};
use self::lone_clients::Watch;
use crate::refusal::{Reason, Refusal};
use crate::{Encryption, Files, Member, Members, Node, OwnList, Pool, Record, Settings};

mod identity;
pub(crate) mod lone_clients;
pub(crate) mod moves;
mod same_cluster;

/// Whether the agent may join a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a node is joined or not")]
pub enum Verdict {
    /// All rules hold.
    Join,
    /// A rule does not hold.
    Refuse(Refusal),
}

/// Checks whether the agent may join a node, which answered with the list `there`.
///
/// All of this must hold:
///
/// 1. The agent lists itself. A list that is cut by missing rights looks as if the agent were alone.
/// 2. The agent has not [moved](has_moved) to another cluster.
/// 3. The node lists itself as alive, with the name, address and id of the record.
/// 4. Every member alive there has our datacenter, segment and partition.
/// 5. Every server alive there was a member here. In Serf, and without a server there, that holds for every member.
///    New servers are accepted if a known one of their datacenter or region runs there, and the answer has the ids of
///    most known ones, at least two, or the id of the agent if that is a client.
/// 6. No member is alive both here and there with different ids or addresses. This includes the agent itself, which
///    stops clones.
/// 7. Without a server there or here, the agent has seen the other side from the address that it has now.
///    A [`Guard`](crate::Guard) exempts a client whose address has changed while the guard ran.
/// 8. If the agent is a client that sees no server, and has [lost its files](crate::Guard::handle_files) since it saw
///    the members there, they list it as alive or failed, and it has its old address.
///    If it is a server with new files or without the other servers, and there are only clients, they do not list it as left.
/// 9. A client of Consul that sees no server has [kept its snapshot](Members::with_clock). The [`Guard`](crate::Guard)
///    of a client also refuses one that went missing while the guard or its agent was stopped, unless it lists us as failed.
///    That of a server accepts a lost snapshot after an outage that has cost the server its snapshot, too.
/// 10. The agent does not list the node as alive.
///
/// Ids decide what is the same node. In Serf, which has none, names and addresses decide; without encryption that proves
/// too little, so it needs [`Settings::trust_names`]. A node whose id was never recorded is not joined, but it counts
/// as a former member if it has its old name and address.
///
/// In Consul and Nomad, a join also needs [`raft::check`](crate::raft::check); a [`Guard`](crate::Guard) applies both.
/// If the agent lists an alive server, this function refuses new servers, because it has no reports about them.
#[must_use]
pub fn check(
    settings: Settings,
    list: &OwnList,
    record: &Record,
    node: &Node,
    there: &Members,
) -> Verdict {
    let (pool, doubted, watch) = (settings.pool, &BTreeSet::new(), &Watch::of(record));
    let sides = Sides { pool, list, record, there, doubted, files: None, watch };
    let is_member = || list.members.named_alive(&node.name).map(|_| Reason::AlreadyMember);
    let reason = (list.own().is_none().then_some(Reason::ListIsCut))
        .or_else(|| has_moved(settings.pool, list, record).then_some(Reason::Moved))
        .or_else(|| check_before_asking(settings, node))
        .or_else(|| sides.check_node(node, false).err())
        .or_else(is_member);
    match reason {
        Some(reason) => Verdict::Refuse(Refusal::new(settings.pool, &node.name, node.addr, reason)),
        None => Verdict::Join,
    }
}

/// Returns whether the agent is in another cluster than the one of the record, or the record is that of another node.
///
/// New servers alone do not show it, because clusters grow. But if the agent sees new servers and at most half of the
/// servers that it knew, then it may have moved to a cluster that only a few others moved to before.
/// New servers of other datacenters or regions show no move.
/// Call this before the list updates the record.
#[must_use]
pub fn has_moved(pool: Pool, list: &OwnList, record: &Record) -> bool {
    moves::detect(pool, list, record, &[]) == Some(moves::Move::Cluster)
}

/// Checks what needs no answer of the node, so that nodes are not asked in vain.
pub(crate) fn check_before_asking(settings: Settings, node: &Node) -> Option<Reason> {
    let pool = settings.pool;
    let has_id = Identity::of_node(pool, node).is_some();
    let trusts_names = settings.trust_names || settings.encryption == Encryption::On;
    let rules = [
        (!node.status.is_kept(), Reason::NotMissing),
        (settings.encryption == Encryption::KeyMissing, Reason::KeyMissing),
        (pool == Pool::Serf && !trusts_names, Reason::NamesOnly),
        (!has_id, Reason::IdUnknown),
    ];
    rules.into_iter().find_map(|(is_broken, reason)| is_broken.then_some(reason))
}

/// What the rules compare: the members here, those in an answer, and the record.
#[derive(Clone, Copy)]
pub(crate) struct Sides<'a> {
    pub(crate) pool: Pool,
    pub(crate) list: &'a OwnList,
    pub(crate) record: &'a Record,
    pub(crate) there: &'a Members,
    /// The nodes that were seen in what may be another cluster. Like new ones, they must be vouched for.
    pub(crate) doubted: &'a BTreeSet<Vec<u8>>,
    /// The files of the agent, if the host reports them.
    pub(crate) files: Option<Files>,
    pub(crate) watch: &'a Watch,
}

/// Why the members there count as our cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    /// Their servers were members here.
    Known,
    /// A known server runs there, and the answer has enough of our ids.
    Vouched,
    /// The configuration names a new server there. The answer has enough of our ids, or the operator needs none.
    Configured,
}

impl<'a> Sides<'a> {
    /// Checks the rules 3 to 9, for a node that the agent may already list as alive.
    pub(crate) fn check_node(self, node: &Node, has_raft_rule: bool) -> Result<Trust, Reason> {
        let itself = self.there.named_alive(&node.name).filter(|member| member.addr == node.addr);
        if Identity::of(self.pool, itself.ok_or(Reason::NotThere)?)
            != Identity::of_node(self.pool, node)
        {
            return Err(Reason::OtherId);
        }
        self.check_area()?;
        let may_vouch = has_raft_rule || !self.list.members.has_servers();
        let (mut new_areas, mut unproven) = (BTreeSet::new(), None);
        for Member { name, area, .. } in self.strangers().filter(|new| new_areas.insert(&new.area))
        {
            match (may_vouch, self.is_vouched(area)) {
                (true, true) => {}
                (true, false) if self.resembles_ours(area) => unproven = Some(name.clone()),
                _ => return Err(Reason::Stranger { member: name.clone() }),
            }
        }
        self.check_conflicts()?;
        if let Some(member) = unproven {
            return Err(Reason::Unproven { member });
        }
        if !servers_decide(self.pool, self.there) && node.last_seen < self.record.life.address_since
        {
            return Err(Reason::NewAddress);
        }
        self.check_files()?;
        self.check_own_address()?;
        self.check_departure(node)?;
        Ok(if new_areas.is_empty() { Trust::Known } else { Trust::Vouched })
    }

    /// Returns the members there that identify their cluster, and are not known to belong to ours.
    ///
    /// The doubted ones come last, so that a refusal keeps naming the member that has caused the doubt.
    pub(crate) fn strangers(self) -> impl Iterator<Item = &'a Member> {
        let is_known = move |member: &&Member| was_member(self.pool, self.record, member);
        let anchors = || anchors(self.pool, self.there);
        let doubted = anchors().filter(move |member| self.doubted.contains(&member.name));
        anchors().filter(move |member| !is_known(member)).chain(doubted.filter(is_known))
    }

    fn check_area(self) -> Result<(), Reason> {
        // The members of the other pools are servers of many datacenters, which must all be known anyway.
        let Some(own) = self.list.own().filter(|_| self.pool == Pool::Consul) else {
            return Ok(());
        };
        self.there.alive().find(|member| member.area != own.area).map_or(Ok(()), |member| {
            Err(Reason::OtherArea { member: member.name.clone(), area: member.area.clone() })
        })
    }

    /// Checks that no member is alive on both sides with different names, ids or addresses.
    fn check_conflicts(self) -> Result<(), Reason> {
        let key = |member: &'a Member| (&member.name, member.addr, Identity::of(self.pool, member));
        let by_id: BTreeMap<_, _> = (self.there.alive())
            .filter_map(|member| Some((Identity::of(self.pool, member)?, member)))
            .collect();
        let conflict = self.list.members.alive().find_map(|ours| {
            let same_name = self.there.named_alive(&ours.name);
            let same_id = Identity::of(self.pool, ours).and_then(|id| by_id.get(&id).copied());
            let theirs =
                same_name.into_iter().chain(same_id).find(|theirs| key(theirs) != key(ours))?;
            Some(Reason::Conflict {
                member: theirs.name.clone(),
                there: theirs.addr,
                here: ours.addr,
            })
        });
        conflict.map_or(Ok(()), Err)
    }
}
