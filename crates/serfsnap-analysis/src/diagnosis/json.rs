//! The owner of a file and its peers in JSON.

use std::borrow::Cow;

use serde::Serialize;
use serfsnap_files::output::json::Text;

use crate::diagnosis::owner::Node;
use crate::diagnosis::startup::Startup;

/// The owner of a file. An unknown owner has no name.
#[derive(Serialize)]
pub struct OwnerRow<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    /// The source of the name.
    named_by: &'static str,
    addr: Option<Cow<'a, str>>,
}

impl<'a> OwnerRow<'a> {
    pub fn new(startup: &'a Startup) -> Self {
        let owner = &startup.owner;
        let name = Text::or_null("name", startup.knows_owner().then_some(&owner.name));
        let addr = owner.own_addr().map(String::from_utf8_lossy);
        Self { name, named_by: owner.by.as_str(), addr }
    }
}

/// The peers that the owner would contact.
#[derive(Serialize)]
pub struct PeersRow<'a> {
    total: u64,
    /// The first few peers.
    first: Vec<PeerRow<'a>>,
    /// Nodes of the file that no agent can dial.
    unreachable: u64,
    /// Other names at the address of the owner.
    own_address: Vec<Cow<'a, str>>,
}

#[derive(Serialize)]
struct PeerRow<'a> {
    name: Cow<'a, str>,
    addr: Cow<'a, str>,
}

impl<'a> PeersRow<'a> {
    pub fn new(startup: &'a Startup) -> Self {
        let peers = &startup.peers;
        let text = |bytes: &'a Vec<u8>| String::from_utf8_lossy(bytes);
        let row = |(name, addr): &'a Node| PeerRow { name: text(name), addr: text(addr) };
        Self {
            total: peers.total(),
            first: peers.first.iter().map(row).collect(),
            unreachable: peers.unreachable,
            own_address: peers.aliases.iter().map(text).collect(),
        }
    }
}
