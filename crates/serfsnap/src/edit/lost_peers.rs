//! The lost peers that an edit drops, and the commands that bring them back.

use std::ffi::OsStr;

use serfsnap_files::output::escape::{count, shown_name};
use serfsnap_files::shell::Command;
use snapshot_engine::Document;
use snapshot_format::{Addr, Name};

use crate::edit::original::Original;

/// The maximum number of peers with a note. An old file can have thousands, and the JSON has them all.
const MAX_LISTED: usize = 20;

/// A peer that only the older lines of a file have. After the edit, `revive` needs its address.
pub(crate) struct LostPeer {
    pub(crate) name: Vec<u8>,
    /// Its last address, or its new one if the edit moves that.
    pub(crate) addr: Vec<u8>,
    /// Whether the edit would remove it if it were alive. No command to restore it is then offered.
    pub(crate) is_unwanted: bool,
}

impl LostPeer {
    /// Returns the lost peers of a file that its replacement lacks, the latest loss first.
    pub(crate) fn dropped(original: &Original, after: &Document) -> Vec<Self> {
        let lost = original.departures.lost_peers(&original.document, &original.owner, true);
        let dropped =
            lost.into_iter().filter(|(name, _)| after.state(true).addr_of(*name).is_none());
        dropped
            .map(|(name, addr)| Self {
                name: name.as_bytes().to_vec(),
                addr: addr.as_bytes().to_vec(),
                is_unwanted: false,
            })
            .collect()
    }

    /// Returns the name and the address, which are valid because they come from a parsed line or map.
    pub(crate) fn node(&self) -> Option<(Name<'_>, Addr<'_>)> {
        Name::new(&self.name).ok().zip(Addr::new(&self.addr).ok())
    }

    /// Returns a note for each of the first peers, and one that counts the others.
    pub(crate) fn notes(peers: &[Self], path: &OsStr) -> Vec<String> {
        let more = (peers.len() > MAX_LISTED).then(|| {
            let more = count((peers.len() - MAX_LISTED) as u64, "more lost peer");
            format!(
                "this edit drops {more}; `revive` finds them in the old file, and --json lists them"
            )
        });
        peers.iter().take(MAX_LISTED).map(|peer| peer.note(path)).chain(more).collect()
    }

    fn note(&self, path: &OsStr) -> String {
        let (name, addr) = (shown_name(&self.name), shown_name(&self.addr));
        let dropped = format!("this edit drops the lost peer {name} at {addr}");
        if self.is_unwanted {
            return format!("{dropped}, which the flags select, too");
        }
        let node = [&self.name[..], b"=", &self.addr].concat();
        let next = match Command::new("serfsnap revive --yes").file(path).address(&node).exact() {
            Some(command) => format!("run `{command}`"),
            None => "give `revive` its name and address".to_owned(),
        };
        format!(
            "{dropped}, which may have left on purpose; if it still belongs to this cluster, {next} afterwards"
        )
    }
}
