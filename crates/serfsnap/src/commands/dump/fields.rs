//! Splits a line into its parts.

use serde::Serialize;
use serfsnap_files::output::escape::{MAX_SHOWN, cut, shown};
use serfsnap_files::output::json::{Node, Place, Text};
use snapshot_engine::{LamportTime, UnixMillis};
use snapshot_format::{ParseError, Record};

/// The kind of a line, and its fields.
pub(crate) struct Parts<'a> {
    pub(crate) kind: &'static str,
    pub(crate) fields: Fields<'a>,
}

/// The fields of a line in JSON.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum Fields<'a> {
    Nothing {},
    Node(Node<'a>),
    Number {
        value: u64,
    },
    Seen {
        #[serde(flatten)]
        name: Text<'a>,
        first_run: u64,
        last_run: u64,
    },
    Coordinate {
        coordinate: Place,
    },
    Text(Text<'a>),
    Seal {
        covered_bytes: u64,
        sealed_at_ms: u64,
        crc: String,
    },
    Invalid {
        #[serde(flatten)]
        text: Text<'a>,
        problem: String,
    },
}

impl<'a> Parts<'a> {
    pub(crate) fn new(bytes: &'a [u8], parsed: Result<Record<'a>, ParseError>) -> Self {
        let (kind, fields) = match parsed {
            Ok(Record::Alive { name, addr }) => {
                ("alive", Fields::Node(Node::new(name, addr, None)))
            }
            Ok(Record::NotAlive { name }) => ("not-alive", Fields::name(name.as_bytes())),
            Ok(Record::Clock(LamportTime(value))) => ("clock", Fields::Number { value }),
            Ok(Record::EventClock(LamportTime(value))) => ("event-clock", Fields::Number { value }),
            Ok(Record::QueryClock(LamportTime(value))) => ("query-clock", Fields::Number { value }),
            Ok(Record::Coordinate(coordinate)) => {
                ("coordinate", Fields::Coordinate { coordinate: coordinate.into() })
            }
            Ok(Record::Leave) => ("leave", Fields::Nothing {}),
            Ok(Record::Comment(text)) => ("comment", Fields::text(text.as_bytes())),
            Ok(Record::Format(value)) => ("format", Fields::Number { value }),
            Ok(Record::Cluster(id)) => ("cluster", Fields::text(id.as_bytes())),
            Ok(Record::Node(name)) => ("node", Fields::name(name.as_bytes())),
            Ok(Record::Failed { name, addr, at }) => {
                ("failed", Fields::Node(Node::new(name, addr, Some(at))))
            }
            Ok(Record::Seen { name, runs }) => {
                let name = Text::new("name", name.as_bytes());
                ("seen", Fields::Seen { name, first_run: runs.first, last_run: runs.last })
            }
            Ok(Record::Seal(seal)) => {
                let (covered_bytes, UnixMillis(sealed_at_ms)) = (seal.len, seal.at);
                (
                    "seal",
                    Fields::Seal { covered_bytes, sealed_at_ms, crc: format!("{:08x}", seal.crc) },
                )
            }
            Ok(Record::Extension(text)) => ("extension", Fields::text(text.as_bytes())),
            // A record of a later version of the format.
            Ok(_) => ("extension", Fields::text(bytes)),
            Err(error) => {
                let text = Text::new("text", bytes);
                ("invalid", Fields::Invalid { text, problem: error.to_string() })
            }
        };
        Self { kind, fields }
    }

    /// Returns the parts of an unfinished last line.
    pub(crate) fn torn(bytes: &'a [u8]) -> Self {
        Self { kind: "torn", fields: Fields::text(bytes) }
    }
}

impl<'a> Fields<'a> {
    fn name(bytes: &'a [u8]) -> Self {
        Self::Text(Text::new("name", bytes))
    }

    fn text(bytes: &'a [u8]) -> Self {
        Self::Text(Text::new("text", bytes))
    }
}

/// Returns the text after the keyword, for people, or the whole line if it has no keyword.
pub(crate) fn body(kind: &str, bytes: &[u8]) -> String {
    let keyword = match kind {
        "invalid" | "torn" | "leave" => 0,
        "comment" => 1,
        "extension" => 2,
        "format" | "cluster" | "node" | "failed" | "seen" | "seal" => "#@: ".len() + kind.len(),
        _ => kind.len() + ": ".len(),
    };
    cut(&shown(bytes.get(keyword..).unwrap_or_default()), MAX_SHOWN).into_owned()
}
