//! Checks that the settings of one file have the types that an agent needs. Only those that a plan uses are checked.

use std::collections::BTreeSet;

use self::Type::{Block, List, Number, Switch, Text, Unknown};
use super::hcl::{Node, Value, integer};
use crate::facts::Product;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Type {
    Text,
    Switch,
    Number,
    List,
    Block,
    /// A setting that only the other product has.
    Unknown,
}

const OF_CONSUL: &[(Type, &[&str])] = &[
    (Text, &["data_dir", "datacenter", "node_name", "node_id", "encrypt", "bind_addr"]),
    (Text, &["advertise_addr", "server_rejoin_age_max", "raft_logstore.backend"]),
    (Switch, &["server", "bootstrap", "rejoin_after_leave", "disable_keyring_file"]),
    (Number, &["bootstrap_expect", "ports.server", "ports.serf_lan", "ports.serf_wan"]),
    (List, &["retry_join", "start_join", "retry_join_wan", "start_join_wan", "primary_gateways"]),
    (Block, &["ports", "raft_logstore"]),
];

const OF_NOMAD: &[(Type, &[&str])] = &[
    (Text, &["data_dir", "name", "region", "bind_addr", "addresses.serf", "client.state_dir"]),
    (Text, &["advertise.serf", "advertise.rpc", "server.data_dir", "server.encrypt"]),
    (Text, &["server.raft_logstore.backend"]),
    (Switch, &["server.enabled", "client.enabled", "server.rejoin_after_leave"]),
    (Number, &["server.bootstrap_expect", "ports.rpc", "ports.serf"]),
    (List, &["server.retry_join", "server.server_join.retry_join", "client.servers"]),
    (
        List,
        &["server.start_join", "server.server_join.start_join", "client.server_join.retry_join"],
    ),
    (Block, &["server", "client", "ports", "advertise", "addresses", "server.raft_logstore"]),
    (Block, &["server.server_join", "client.server_join"]),
    (Unknown, &["server.bootstrap", "node_id", "server_rejoin_age_max"]),
];

/// The number of wrong letters in a mistyped `data_dir`. Both agents exit at an unknown setting, and have none so similar.
const MAX_SLIPS: usize = 2;

/// The blocks that a file of Nomad may have several times, and whose settings are merged.
pub(super) const MERGED_BLOCKS: [&str; 2] = ["server", "client"];

/// A line, and what is wrong there.
type Checked = Result<(), (usize, String)>;

/// The way in which an agent decodes a file.
#[derive(Clone, Copy)]
pub(super) struct Decoder {
    pub(super) product: Product,
    pub(super) is_json: bool,
    /// Whether the agent reads the file as real JSON, in which `null` is no value.
    pub(super) is_strict: bool,
}

impl Decoder {
    /// Checks the settings of a block whose keys begin with `prefix`.
    pub(super) fn check(self, nodes: &[Node], prefix: &str) -> Checked {
        let (mut keys, mut names) = (BTreeSet::new(), BTreeSet::new());
        for node in nodes {
            let key = format!("{prefix}{}", node.name.to_ascii_lowercase());
            let expected = self.type_of(&key);
            let is_same_name = !names.insert(&node.name);
            if !keys.insert(key.clone()) && !self.may_repeat(node, expected, is_same_name) {
                // An unknown name may be a secret in the wrong place.
                let what =
                    expected.map_or("the setting of this line".into(), |_| format!("`{key}`"));
                return Err((node.line, format!("{what} is in the file twice")));
            }
            match expected {
                Some(_) if node.name.contains('.') => {
                    return Err((node.line, format!("`{key}` must be written as a block")));
                }
                Some(expected) => self.check_value(node, expected, &key)?,
                None if prefix.is_empty()
                    && strsim::osa_distance(&key, "data_dir") <= MAX_SLIPS =>
                {
                    return Err((node.line, format!("`{key}` is no setting; write `data_dir`")));
                }
                None => {}
            }
        }
        Ok(())
    }

    fn type_of(self, key: &str) -> Option<Type> {
        let types = self.product.choose(OF_CONSUL, OF_NOMAD);
        types.iter().find(|(_, keys)| keys.contains(&key)).map(|(expected, _)| *expected)
    }

    fn may_repeat(self, node: &Node, expected: Option<Type>, is_same_name: bool) -> bool {
        match (self.product, expected, &node.value) {
            (Product::Consul, None, _) | (Product::Nomad, None, Value::Block(_)) => true,
            (Product::Consul, Some(expected), _) => is_same_name && expected != Block,
            (Product::Nomad, None, Value::List(nodes)) => nodes.iter().any(is_block),
            (Product::Nomad, ..) => MERGED_BLOCKS.contains(&&*node.name.to_ascii_lowercase()),
        }
    }

    fn check_value(self, node: &Node, expected: Type, key: &str) -> Checked {
        let is_consul = self.product == Product::Consul;
        let is_right = match (&node.value, expected) {
            (Value::Null, _) if self.is_strict => true,
            (Value::Block(nodes), Block) => return self.check(nodes, &format!("{key}.")),
            (Value::List(nodes), List) => {
                // The dialect of JSON has no lists in lists, and takes their values for those of the outer one.
                let is_flat = |node: &&Node| {
                    is_consul || !self.is_json || !matches!(node.value, Value::List(_))
                };
                let mut nodes = nodes.iter().filter(is_flat);
                nodes.all(|node| self.check_value(node, Text, key).is_ok())
            }
            // Consul takes a list of one for its element, and the dialect of JSON does so for blocks.
            (Value::List(nodes), _)
                if nodes.len() == 1 && (is_consul || self.is_json && is_block(&nodes[0])) =>
            {
                return self.check_value(&nodes[0], expected, key);
            }
            (Value::List(nodes), Block) if self.is_json && MERGED_BLOCKS.contains(&key) => {
                !nodes.is_empty() && nodes.iter().all(|it| self.check_value(it, Block, key).is_ok())
            }
            (Value::Text(_) | Value::Null, Text) | (Value::Bool(_), Switch) => true,
            (Value::Integer(text), Number) => integer(text).is_some(),
            (Value::Float(_), Number) => is_consul,
            // Nomad converts between strings, numbers and booleans, and Consul does not.
            (value, _) => value.scalar().is_some_and(|text| !is_consul && converts(text, expected)),
        };
        let needed = match expected {
            Text => "must be a string",
            Switch => "must be `true` or `false`, without quotes",
            Number => "must be a whole number, without quotes",
            List => "must be a list of strings",
            Block => "must be a block",
            Unknown => "is no setting of this agent",
        };
        if is_right { Ok(()) } else { Err((node.line, format!("`{key}` {needed}"))) }
    }
}

/// Returns a boolean as Nomad reads it.
pub(super) fn switch(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}

fn converts(text: &str, expected: Type) -> bool {
    match expected {
        Text => true,
        Switch => switch(text).is_some(),
        Number => integer(text).is_some(),
        List | Block | Unknown => false,
    }
}

fn is_block(node: &Node) -> bool {
    matches!(node.value, Value::Block(_))
}
