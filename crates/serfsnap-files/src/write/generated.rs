//! The kinds of generated output, and how earlier output is recognised.

use memchr::memmem;

use super::existing::HEAD_BYTES;

const CSV_TITLES: &[u8] = b"name,name_hex,addr,addr_hex,host,port,status,failed_at_ms,peer\n";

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
    ///
    /// A join list never is: a person writes the same, and agents refuse a key that would mark its origin.
    pub(super) fn recognises(self, head: &[u8]) -> bool {
        let has = |text: &[u8], part: &str| memmem::find(text, part.as_bytes()).is_some();
        let mut lines = head.split_inclusive(|byte| *byte == b'\n');
        if head.len() as u64 == HEAD_BYTES {
            // The last line is cut off.
            lines.next_back();
        }
        let Some(first) = lines.clone().next() else { return false };
        let ends_with_peer = |line: &[u8], [before, after]: [&str; 2]| {
            [true, false]
                .iter()
                .any(|peer| line.ends_with(format!("{before}{peer}{after}").as_bytes()))
        };
        match self {
            Self::Export if first == CSV_TITLES => {
                lines.skip(1).all(|line| ends_with_peer(line, [",", "\n"]))
            }
            Self::Export => lines.all(|line| {
                line.starts_with(br#"{"name":"#)
                    && has(line, r#","failed_at_ms":"#)
                    && ends_with_peer(line, [r#","peer":"#, "}\n"])
            }),
            Self::Metrics => {
                first.starts_with(b"# HELP serfsnap_guard_")
                    && lines.all(|line| has(line, "serfsnap_"))
            }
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
