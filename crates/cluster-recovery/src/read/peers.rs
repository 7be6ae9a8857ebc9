//! Reads `peers.json` as Raft does, with the JSON decoder of Go.
//!
//! That decoder ignores the case of names, takes the last of several values, skips `null`, and stops after the list.

use std::fmt;

use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};

use crate::facts::PeersFile;
use crate::log::Server;

pub(super) fn peers_file(bytes: &[u8]) -> PeersFile {
    let text = String::from_utf8_lossy(bytes);
    let json = || serde_json::Deserializer::from_str(&text);
    match Vec::<Peer>::deserialize(&mut json()) {
        // Raft refuses a server without an id or an address.
        Ok(peers) if !peers.is_empty() && peers.iter().all(Peer::is_complete) => {
            let mut servers: Vec<_> = peers.into_iter().map(|peer| peer.0).collect();
            servers.sort_unstable();
            PeersFile::Servers(servers)
        }
        Err(_) if Vec::<String>::deserialize(&mut json()).is_ok() => PeersFile::OldFormat,
        _ => PeersFile::Broken,
    }
}

struct Peer(Server);

impl Peer {
    fn is_complete(&self) -> bool {
        !self.0.id.is_empty() && !self.0.address.is_empty()
    }
}

impl<'de> Deserialize<'de> for Peer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let voter = Server { id: String::new(), address: String::new(), is_voter: true };
        deserializer.deserialize_map(Self(voter))
    }
}

impl<'de> Visitor<'de> for Peer {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a server")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self, A::Error> {
        let Server { mut id, mut address, mut is_voter } = self.0;
        while let Some(name) = map.next_key::<String>()? {
            // Go folds the long s, too.
            match name.to_ascii_lowercase().replace('ſ', "s").as_str() {
                "id" => id = map.next_value::<Option<_>>()?.unwrap_or(id),
                "address" => address = map.next_value::<Option<_>>()?.unwrap_or(address),
                "non_voter" => {
                    is_voter = map.next_value::<Option<bool>>()?.map_or(is_voter, |it| !it);
                }
                _ => map.next_value().map(|IgnoredAny| ())?,
            }
        }
        Ok(Self(Server { id, address, is_voter }))
    }
}
