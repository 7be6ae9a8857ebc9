//! Reads what the title of a column says about its cells.

use std::collections::BTreeSet;

/// The words in the titles of old addresses, and of new ones.
const SIDES: [&[&str]; 2] = [
    &["old", "from", "before", "previous", "source", "src"],
    &["new", "to", "after", "target", "destination", "dest", "dst"],
];

/// Words that still leave an address that of the agent, unlike `gateway` or `backup`.
const OF_THE_AGENT: &str = "node server agent client member instance machine vm pod consul nomad serf gossip lan \
    private internal advertise advertised bind listen current planned move moves moved name number value the of v4 v6";

/// What a title says about its column.
pub(super) struct Title {
    /// 0 for old, and 1 for new.
    pub(super) side: Option<usize>,
    pub(super) kind: Kind,
    /// The words that may make it the address or port of something other than the agent.
    pub(super) qualifiers: BTreeSet<String>,
    /// Whether a number in this column may be the agent's port.
    pub(super) may_have_ports: bool,
}

/// What a column has. The kind that most likely has the addresses is first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Address,
    Host,
    Other,
    Port,
}

impl Title {
    /// Reads a title. Only whole words count: `topology` does not begin with `to`.
    pub(super) fn new(title: &str) -> Self {
        let humps =
            title.as_bytes().chunk_by(|a, b| !(a.is_ascii_lowercase() && b.is_ascii_uppercase()));
        let all = humps.flat_map(|hump| hump.split(|byte| !byte.is_ascii_alphanumeric()));
        let (mut side, mut words) = (None, Vec::new());
        for word in all {
            let word = String::from_utf8_lossy(word).to_ascii_lowercase();
            let after = |start: &&str| {
                word.strip_prefix(start).filter(|rest| rest.is_empty() || kind(rest) != Kind::Other)
            };
            let found = (0..2).find_map(|side| Some((side, SIDES[side].iter().find_map(after)?)));
            side = side.or(found.map(|(side, _)| side));
            let rest = found.map_or(&*word, |(_, rest)| rest);
            words.extend((!rest.is_empty()).then(|| rest.to_owned()));
        }
        let has = |wanted: Kind| words.iter().any(|word| kind(word) == wanted);
        let kind_of_all = match words.iter().map(|word| kind(word)).min() {
            None if side.is_some() => Kind::Address,
            Some(Kind::Other) if has(Kind::Port) => Kind::Port,
            best => best.unwrap_or(Kind::Other),
        };
        let is_qualifier = |word: &&String| match word.as_str() {
            // A `dns name` is that of the host, but `dns` may be its resolver.
            "dns" => !words.iter().any(|word| word == "name"),
            "net" | "network" | "subnet" => kind_of_all == Kind::Address,
            word => kind(word) == Kind::Other && !OF_THE_AGENT.split(' ').any(|it| it == word),
        };
        let qualifiers = words.iter().filter(is_qualifier).cloned().collect();
        let is_of_ports = |word: &String| {
            word.starts_with("port") || ["serf", "gossip", "serfport"].contains(&word.as_str())
        };
        let may_have_ports = title.is_empty() || words.iter().any(is_of_ports);
        Self { side, kind: kind_of_all, qualifiers, may_have_ports }
    }

    /// Returns whether this is the title of old or of new addresses.
    pub(super) fn has_hosts(&self) -> bool {
        self.side.is_some() && self.kind <= Kind::Host
    }

    /// Returns whether the column has free text.
    pub(super) fn is_remark(&self) -> bool {
        let remarks = ["note", "comment", "remark", "description"];
        self.kind == Kind::Other
            && self.qualifiers.iter().any(|word| remarks.contains(&word.trim_end_matches('s')))
    }
}

/// Returns whether a cell has neither the numbers nor the dots of addresses and host names.
pub(super) fn is_wording(cell: &str) -> bool {
    let cell = cell.to_ascii_lowercase().replace("v4", "").replace("v6", "");
    !cell.trim_end_matches('.').contains(|c: char| c.is_ascii_digit() || c == '.')
}

fn kind(word: &str) -> Kind {
    match word {
        "ip" | "ips" | "ipv4" | "ipv6" | "addr" | "address" | "addresses" | "ipaddr"
        | "ipaddress" => Kind::Address,
        "host" | "hostname" | "fqdn" | "dns" | "endpoint" | "net" | "network" | "subnet"
        | "cidr" => Kind::Host,
        "port" => Kind::Port,
        _ => Kind::Other,
    }
}
