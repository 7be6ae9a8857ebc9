//! Member lists in JSON.

use agent_client::members::{ParseError, parse_json};

use super::list::{MemberList, USE};
use crate::output::escape::shortened;

/// Parses a document. An error has the line in the document, from 0, and what is wrong.
pub(super) fn list(json: &[u8]) -> Result<MemberList, (u64, String)> {
    match parse_json(json) {
        Ok(list) => Ok(MemberList { members: list.members, product: list.product, is_whole: true }),
        Err(error) => Err(explain(&error)),
    }
}

/// Says what to use instead.
fn explain(error: &ParseError) -> (u64, String) {
    let from_0 = |line: usize| line.saturating_sub(1) as u64;
    match error {
        ParseError::NotUtf8 { line } => {
            (from_0(*line), "not UTF-8; save the list as UTF-8".to_owned())
        }
        ParseError::Syntax { line, column } => {
            (from_0(*line), format!("byte {column}: this JSON is not a member list; {USE}"))
        }
        ParseError::Event => {
            (0, "this is an event, not a member list; leave out --members".to_owned())
        }
        ParseError::Catalog => {
            let why = "this is Consul's catalog, which has no gossip ports and states; \
                use `/v1/agent/members` instead of `/v1/catalog/nodes`";
            (0, why.to_owned())
        }
        ParseError::Incomplete { number, name, field } => {
            (0, format!("member {number} ({}) has no {field}; {USE}", shortened(name)))
        }
        _ => (0, format!("this JSON is not a member list; {USE}")),
    }
}
