//! The kinds of generated output, and how earlier output is recognised.

use std::net::SocketAddr;

use memchr::memmem;
use serde_json::Value;

/// What a command generates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Generated {
    Export,
    Metrics,
    Report,
    ManualPage,
}

impl Generated {
    /// Returns whether a file with this beginning is earlier output of this kind, which needs no backup.
    pub(super) fn recognises(self, head: &[u8]) -> bool {
        let first = head.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let has = |text: &[u8], part: &str| memmem::find(text, part.as_bytes()).is_some();
        match self {
            Self::Export => {
                first == b"name,name_hex,addr,addr_hex,host,port,status,failed_at_ms,peer"
                    || first.starts_with(br#"{"name":"#) && has(first, r#","failed_at_ms":"#)
                    || is_join_list(head)
            }
            Self::Metrics => first.starts_with(b"# HELP serfsnap_guard_"),
            Self::Report => {
                has(head, r#"<button id="theme" type="button" title="Switch light and dark""#)
            }
            Self::ManualPage => first.starts_with(b".") && has(head, "\n.TH serfsnap"),
        }
    }

    /// Returns whether only people read it. Programs must never see an incomplete file.
    pub(super) const fn is_page(self) -> bool {
        matches!(self, Self::Report | Self::ManualPage)
    }
}

/// Returns whether a configuration has nothing but addresses to join, in exactly the layout of an export.
///
/// The file cannot have a mark of its origin, because agents refuse unknown keys.
fn is_join_list(text: &[u8]) -> bool {
    const KEYS: [&str; 4] = ["retry_join", "retry_join_wan", "server", "server_join"];
    let Ok(whole) = serde_json::from_slice::<Value>(text) else { return false };
    let mut value = &whole;
    while let Some(object) = value.as_object().filter(|object| object.len() == 1)
        && let Some(inner) = KEYS.iter().find_map(|key| object.get(*key))
    {
        value = inner;
    }
    let is_addr =
        |peer: &Value| peer.as_str().is_some_and(|peer| peer.parse::<SocketAddr>().is_ok());
    whole.is_object()
        && value.as_array().is_some_and(|peers| peers.iter().all(is_addr))
        && format!("{whole:#}\n").as_bytes() == text
}
