//! `readdress`: changes the addresses of nodes that have moved.

mod chains;
mod listed;
mod relocation;

use std::ffi::OsString;

use serfsnap_files::failure::Outcome;
use serfsnap_files::lists::address_map::{Map, Moves, NODE_MARK, moves};
use serfsnap_files::lists::members::MemberList;
use serfsnap_files::output::escape::shown_name;
use snapshot_engine::Document;

use crate::commands::readdress::listed::Listed;
use crate::commands::readdress::relocation::relocate;
use crate::edit;
use crate::edit::lost_peers::LostPeer;
use crate::edit::original::{Original, all_nodes};
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;
use crate::missing_names::{MAX_REPORTED, likeness, no_node_is_called};

/// Change the addresses of nodes that have moved.
///
/// OLD and NEW are both `host:port`, both `host` (the port is kept), or both networks with the same prefix length (the
/// host part and the port are kept). An IPv6 address needs brackets before a port: `[fd00::1]:7946`.
/// OLD can also be `@NAME`, which moves the node with that name to a host or to host:port.
/// The most specific OLD wins: the name, then host:port, then host, then the smallest network. Alive and failed nodes
/// are moved. A host name belongs to no network, because it is not resolved. An IPv4-mapped IPv6 address counts as IPv4.
/// A second run changes nothing. So with an exchange, or a shift such as A=B and B=C, the command refuses, and prints
/// the same moves by name.
/// With --members, the new addresses come from the member list of an agent, by node name. If no name is equal, letter
/// case and the suffix that Consul's WAN pool and Nomad add are ignored, unless several nodes match.
/// If two nodes would get the same address, the command refuses, because one of them is stale.
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Comments are kept, and so are the nodes before a `leave` line.
/// The old file is kept as FILE.bak-TIME, a hard link, so nothing is copied.
/// A damaged file is refused: run `repair` first.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(group = clap::ArgGroup::new("maps").args(["map", "map_file", "members"]).required(true).multiple(true))]
pub(crate) struct Args {
    /// Old and new address; OLD can also be @NAME, the name of a node; may be repeated
    #[arg(long, value_name = "OLD=NEW")]
    map: Vec<Map>,

    /// Read the addresses from a file, one pair per line as `OLD=NEW`, `OLD -> NEW` or two columns; `-` is standard
    /// input
    ///
    /// A table with more columns needs the titles `old` and `new`, and may have `old_port` and `new_port`.
    #[arg(long, value_name = "FILE")]
    map_file: Option<OsString>,

    /// Take the new addresses from a member list, by node name; `-` is standard input
    ///
    /// Reads the output of `consul members`, `nomad server members` or `serf members`, or a list in JSON.
    /// Only alive members give an address.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["map", "map_file"])]
    members: Option<OsString>,

    /// Accept new host names that look like a remark, such as `TBD`
    #[arg(long, conflicts_with = "members")]
    trust_list: bool,

    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap readdress /var/lib/serf/snapshot --map 10.1.0.0/16=10.9.0.0/16
      Show the changes without writing them.
  serfsnap readdress --yes /var/lib/serf/snapshot --map 10.1.0.7=10.9.0.8 --map '[fd00::1]:7946=[fd00::2]:8946'
  serfsnap readdress --yes /var/lib/serf/snapshot --map=@web-1=10.1.0.8 --map=@web-2=10.1.0.7
      Two nodes exchange their addresses.
  awk '{print $1 \"=\" $2}' moved.txt | serfsnap readdress --map-file - /var/lib/consul/serf/local.snapshot
  ssh web-1 consul members | serfsnap readdress --members - /var/lib/consul/serf/local.snapshot
      For servers that have new addresses and the same names.

Exit codes: 0 moved, or nothing to move; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    if let Some(path) = &args.members {
        return edit::run(&Listed::new(MemberList::read_file(path)?), &args.target);
    }
    edit::run(&moves(&args.map, args.map_file.as_deref(), args.trust_list)?, &args.target)
}

impl Edit for Moves {
    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let before = &original.document;
        chains::refuse(self, before)?;
        let document = relocate(before, |name, addr| {
            self.apply_to_node(name.as_bytes(), addr.as_bytes()).or_else(|| self.apply(addr))
        })?;
        Ok(Edited {
            document: Some(document),
            warnings: warnings(self, before),
            ..Edited::default()
        })
    }

    fn edit_lost_peers(&self, _original: &Original, peers: &mut [LostPeer]) {
        for peer in peers {
            if let Some(new) = peer.node().and_then(|(_, addr)| self.apply(addr)) {
                peer.addr = new.into();
            }
        }
    }

    fn nothing(&self, _plan: &Plan) -> String {
        "nothing to move".to_owned()
    }
}

/// Reports entries that match no node, each with the node whose address is most similar.
fn warnings(moves: &Moves, document: &Document) -> Vec<String> {
    if moves.is_empty() {
        return vec!["the list of addresses is empty".to_owned()];
    }
    let names = || all_nodes(document).map(|(name, _)| name.as_bytes());
    let warning = |old: String| {
        if let Some(name) = old.strip_prefix(NODE_MARK) {
            return no_node_is_called(name.as_bytes(), names());
        }
        let rated =
            all_nodes(document).map(|node| (likeness(old.as_bytes(), node.1.as_bytes()), node));
        match rated
            .min_by(|(one, this), (two, that)| two.total_cmp(one).then_with(|| this.cmp(that)))
        {
            Some((_, (name, addr))) => format!(
                "no node matches {old}; the nearest is {} at {}",
                shown_name(name.as_bytes()),
                shown_name(addr.as_bytes())
            ),
            None => format!("no node matches {old}"),
        }
    };
    let texts = names().filter_map(|name| str::from_utf8(name).ok());
    let mut unused =
        moves.unused(all_nodes(document).map(|(_, addr)| addr)).chain(moves.unused_names(texts));
    let mut warnings: Vec<_> =
        unused.by_ref().take(MAX_REPORTED).map(|old| warning(old.to_string())).collect();
    let more = unused.count();
    warnings
        .extend((more > 0).then(|| format!("no node matches {more} more of the old addresses")));
    warnings
}
