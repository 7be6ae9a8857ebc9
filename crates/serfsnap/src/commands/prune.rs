//! `prune`: removes nodes that an agent must not rejoin.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ffi::OsString;

use clap::ArgGroup;
use ipnet::IpNet;
use serde_json::Value;
use serfsnap_files::address;
use serfsnap_files::address::Networks;
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::lists::list::List;
use serfsnap_files::lists::names::{Nodes, Selection, refuse_doubts};
use serfsnap_files::lists::yaml;
use serfsnap_files::output::escape::{count, shown_name};
use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::{Document, State};
use snapshot_format::{Addr, Name, Record};

use crate::edit;
use crate::edit::lost_peers::LostPeer;
use crate::edit::original::{Original, all_nodes};
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;
use crate::missing_names::no_node_is_called;

/// Remove nodes that the agent must not rejoin.
///
/// Several values of one flag are alternatives, and different flags must all match: `--cidr 10.2.0.0/16 --port 8302`
/// removes the nodes in this network that use this port. The --keep flags remove all other nodes.
/// Alive and failed nodes are removed, including their records before a `leave` line. A host name belongs to no
/// network, because it is not resolved. An IPv4-mapped IPv6 address counts as IPv4.
/// Nodes of another cluster return as long as one agent knows them: stop all agents, prune all files, and check
/// `retry_join` before you start the first agent. But if servers of Consul or Nomad have met others of the same
/// datacenter or region, stop no agent, and follow docs/MERGED.md.
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Comments are kept, and so are the other nodes before a `leave` line.
/// The old file is kept as FILE.bak-TIME, a hard link, so nothing is copied.
/// A damaged file is refused: run `repair` first.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(group = ArgGroup::new("taken").args(["name", "cidr", "port", "drop_failed"]).multiple(true).conflicts_with("kept"))]
#[command(group = ArgGroup::new("kept").args(["keep_cidr", "keep_names"]).multiple(true))]
#[command(group = ArgGroup::new("which").args(["name", "cidr", "port", "drop_failed", "keep_cidr", "keep_names"]).multiple(true).required(true))]
pub(crate) struct Args {
    /// Remove the node with this name; may be repeated
    #[arg(long, value_name = "NAME")]
    name: Vec<OsString>,

    /// Remove nodes in this network; may be repeated
    #[arg(long, value_name = "CIDR", value_parser = address::network, value_delimiter = ',')]
    cidr: Vec<IpNet>,

    /// Remove nodes with this port; may be repeated
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..), value_delimiter = ',')]
    port: Vec<u16>,

    /// Remove only failed nodes
    #[arg(long)]
    drop_failed: bool,

    /// Remove nodes outside this network; if repeated, outside all of them
    #[arg(long, value_name = "CIDR", value_parser = address::network, value_delimiter = ',')]
    keep_cidr: Vec<IpNet>,

    /// Remove nodes that are not in this list: names, a table, JSON, or the output of `consul members`; `-` is standard
    /// input
    ///
    /// The list is refused if an entry that matches no node is not a plain name, or contains or resembles a node that
    /// would be removed. The list of `serfsnap members` is refused, because it lacks the nodes that are down.
    #[arg(long, value_name = "LIST")]
    keep_names: Option<OsString>,

    /// Ignore all entries of --keep-names that match no node
    #[arg(long, requires = "keep_names")]
    trust_list: bool,

    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap prune /var/lib/serf/snapshot --name old-1 --name old-2
      Show the changes without writing them.
  serfsnap prune --yes /var/lib/consul/serf/remote.snapshot --cidr 10.2.0.0/16
  consul members | serfsnap prune --keep-names - /var/lib/consul/serf/local.snapshot
      Remove all nodes that are not in the list.

Exit codes: 0 pruned, or nothing to remove; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    let keep_names = args.keep_names.as_deref().map(List::read_file).transpose()?;
    if keep_names.as_ref().is_some_and(List::is_empty) && !args.target.allow_empty {
        return Err(Failure::new(
            "the list of --keep-names is empty; --allow-empty removes every node",
        ));
    }
    edit::run(&Prune { args, keep_names }, &args.target)
}

/// The requested selection.
struct Prune<'a> {
    args: &'a Args,
    keep_names: Option<List>,
}

/// The requested selection with the names in the file.
struct Choice<'a> {
    args: &'a Args,
    nets: Networks,
    kept_nets: Networks,
    ports: HashSet<u16>,
    names: Selection,
    keep_names: Option<Selection>,
}

impl Prune<'_> {
    fn choose(&self, all: &[(Name<'_>, Addr<'_>)]) -> Result<Choice<'_>, String> {
        let nodes = Nodes::new(all.iter().map(|(name, _)| name.as_bytes()));
        let mut names = Selection::default();
        for name in &self.args.name {
            names.add(name.as_encoded_bytes(), &nodes)?;
        }
        let keep_names = self.keep_names.as_ref().map(|list| self.kept(list, &nodes, all));
        let keep_names = keep_names.transpose().map_err(|why| format!("--keep-names: {why}"))?;
        let Args { cidr, keep_cidr, port, .. } = self.args;
        Ok(Choice {
            args: self.args,
            nets: Networks::new(cidr),
            kept_nets: Networks::new(keep_cidr),
            ports: port.iter().copied().collect(),
            names,
            keep_names,
        })
    }

    /// Returns the nodes of a list, unless it may mean others, too.
    fn kept(
        &self,
        list: &List,
        nodes: &Nodes<'_>,
        all: &[(Name<'_>, Addr<'_>)],
    ) -> Result<Selection, String> {
        let kept = Selection::of_list(list, nodes)?;
        let mut names = all.iter().map(|(name, _)| name.as_bytes());
        if let Some(name) = names.find(|name| !kept.names.contains(*name))
            && is_of_members_command(list)
        {
            return Err(format!(
                "this list of `serfsnap members` lacks the nodes that are down, and {} would be removed; use the output \
                 of `consul members`, `nomad server members` or `serf members`, which has the failed members",
                shown_name(name)
            ));
        }
        if self.args.trust_list {
            return Ok(kept);
        }
        let ip = |addr: &Addr<'_>| address::split(*addr)?.0.ip();
        let (listed, others): (Vec<&_>, Vec<&_>) =
            all.iter().partition(|(name, _)| kept.names.contains(name.as_bytes()));
        let removed: BTreeSet<_> = others.iter().map(|(name, _)| name.as_bytes()).collect();
        let mut addresses: HashMap<_, _> =
            others.iter().filter_map(|(name, addr)| Some((ip(addr)?, name.as_bytes()))).collect();
        for shared in listed.iter().filter_map(|(_, addr)| ip(addr)) {
            addresses.remove(&shared);
        }
        refuse_doubts(list, nodes, &removed, &addresses).map_err(|why| {
            let usual = "write the exact names, or ignore such entries with --trust-list";
            format!("{why}; {}", yaml::advice_for_names(list).as_deref().unwrap_or(usual))
        })?;
        Ok(kept)
    }
}

impl Choice<'_> {
    /// Returns whether the node is selected.
    fn is_selected(&self, name: Name<'_>, addr: Addr<'_>) -> bool {
        let Self { nets, kept_nets, ports, .. } = self;
        if self.keep_names.is_some() || !kept_nets.is_empty() {
            let is_kept = |kept: &Selection| kept.names.contains(name.as_bytes());
            let by_name = self.keep_names.as_ref().is_none_or(is_kept);
            return !(by_name && (kept_nets.is_empty() || kept_nets.contains(addr)));
        }
        (self.args.name.is_empty() || self.names.names.contains(name.as_bytes()))
            && (nets.is_empty() || nets.contains(addr))
            && (ports.is_empty()
                || address::port(addr.as_bytes()).is_some_and(|port| ports.contains(&port)))
    }

    /// Returns the selected nodes of a state.
    fn selected<'s>(&self, state: &'s State) -> Vec<Name<'s>> {
        let failed = state.failed().map(|(name, addr, _)| (name, addr));
        let alive = state.alive().filter(|_| !self.args.drop_failed);
        let taken = alive.chain(failed).filter(|(name, addr)| self.is_selected(*name, *addr));
        taken.map(|(name, _)| name).collect()
    }

    /// Reports the names of the list that no node has. A list of a whole cluster often has some.
    fn notes(&self, document: &Document) -> Vec<String> {
        let Some(kept) = &self.keep_names else { return Vec::new() };
        let mut notes = unknown_names(kept, document);
        if kept.names.is_empty() {
            notes.push("no name from the list is in the file".to_owned());
        }
        notes
    }

    /// Reports the flags that select no node.
    fn warnings(&self, document: &Document) -> Vec<String> {
        let mut warnings = unknown_names(&self.names, document);
        let Args { name, cidr, port, .. } = self.args;
        let is_narrowed = !(name.is_empty() && cidr.is_empty() && port.is_empty());
        let selects_none = |rejoins| self.selected(document.state(rejoins)).is_empty();
        if warnings.is_empty() && is_narrowed && REJOIN_SETTINGS.into_iter().all(selects_none) {
            warnings
                .push("no node matches these flags; `serfsnap inspect` lists the nodes".to_owned());
        }
        warnings
    }
}

/// Returns whether a list has the titles or the fields with which `serfsnap members` prints it.
fn is_of_members_command(list: &List) -> bool {
    let is_agent =
        |agent: &Value| ["addr", "members", "error"].iter().all(|key| agent.get(key).is_some());
    if let Ok(Some(documents)) = list.json() {
        return documents.iter().any(|it| is_agent(it) || is_agent(&it["agents"][0]));
    }
    list.rows().any(|(_, row)| {
        let text = String::from_utf8_lossy(row);
        let titles: Vec<_> = text.split_whitespace().take(6).collect();
        matches!(
            titles[..],
            ["Name", "Address", "Status"] | ["Name", "Address", "Status", "ID", "DC"]
        )
    })
}

fn unknown_names(selection: &Selection, document: &Document) -> Vec<String> {
    let names = || all_nodes(document).map(|(name, _)| name.as_bytes());
    let more = selection.unknown_total - selection.unknown.len() as u64;
    let more = (more > 0).then(|| format!("{} that no node has", count(more, "more name")));
    selection.unknown.iter().map(|name| no_node_is_called(name, names())).chain(more).collect()
}

impl Edit for Prune<'_> {
    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let before = &original.document;
        let choice = self.choose(&all_nodes(before).collect::<Vec<_>>())?;
        let keeps_none = choice.keep_names.as_ref().is_some_and(|kept| kept.names.is_empty());
        if keeps_none && !before.state(true).is_empty() && !self.args.target.allow_empty {
            let advice = self.keep_names.as_ref().and_then(yaml::advice_for_names);
            let usual = "check the list, or remove every node with --allow-empty";
            let advice = advice.as_deref().unwrap_or(usual);
            return Err(format!("no name from --keep-names is in the file; {advice}"));
        }
        let mut after = before.clone();
        for rejoins in REJOIN_SETTINGS {
            for name in choice.selected(before.state(rejoins)) {
                if self.args.drop_failed {
                    after.forget_failed(name);
                } else {
                    after.apply(&Record::NotAlive { name });
                }
            }
        }
        Ok(Edited {
            document: Some(after),
            notes: choice.notes(before),
            warnings: choice.warnings(before),
        })
    }

    fn edit_lost_peers(&self, original: &Original, peers: &mut [LostPeer]) {
        if peers.is_empty() || self.args.drop_failed {
            return;
        }
        let all: Vec<_> =
            all_nodes(&original.document).chain(peers.iter().filter_map(LostPeer::node)).collect();
        // If the names are unclear among all these nodes, the operator decides about each peer.
        let Ok(choice) = self.choose(&all) else { return };
        for peer in peers {
            peer.is_unwanted =
                peer.node().is_some_and(|(name, addr)| choice.is_selected(name, addr));
        }
    }

    fn nothing(&self, _plan: &Plan) -> String {
        "nothing to remove".to_owned()
    }
}
