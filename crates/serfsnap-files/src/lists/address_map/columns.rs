//! Finds the columns of old and new addresses by their titles.

use std::net::Ipv6Addr;

use crate::lists::address_map::WANTED;
use crate::output::escape::shown_start;

/// The words in the titles of old addresses, and of new ones.
const SIDES: [&[&str]; 2] = [
    &["old", "from", "before", "previous", "source", "src"],
    &["new", "to", "after", "target", "destination", "dest", "dst"],
];

/// The columns of a table. Each pair has the old side first.
pub(super) struct Columns {
    hosts: [usize; 2],
    ports: [Option<usize>; 2],
    /// Empty if the table has none.
    pub titles: Vec<String>,
    /// Whether the titles have chosen the columns. Otherwise they are the first two.
    pub(super) is_titled: bool,
    /// Whether there are titles, but none says which side is old or new.
    pub(super) is_ambiguous: bool,
    /// Whether the title of the new side says that it has addresses or hosts.
    pub(super) has_hosts: bool,
}

/// What a title says about its column. The kind that most likely has the addresses is first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Address,
    Host,
    Other,
    Port,
}

impl Columns {
    pub(super) const UNTITLED: Self = Self {
        hosts: [0, 1],
        ports: [None; 2],
        titles: Vec::new(),
        is_titled: false,
        is_ambiguous: false,
        has_hosts: false,
    };

    /// Returns whether these cells name the old and the new addresses, and so are not hosts such as `old-1`.
    pub(super) fn are_titles(cells: &[String]) -> bool {
        let titles = cells.iter().filter(|cell| is_wording(cell));
        let meanings: Vec<_> = titles.map(|title| meaning(title)).collect();
        [0, 1]
            .into_iter()
            .all(|side| meanings.iter().any(|(of, kind)| *of == Some(side) && *kind <= Kind::Host))
    }

    /// Chooses the columns, and refuses titles that allow several choices.
    pub(super) fn titled(titles: Vec<String>) -> Result<Self, String> {
        let meanings: Vec<_> = titles.iter().map(|title| meaning(title)).collect();
        let find = |side: Option<usize>, kinds: &[Kind]| {
            let of = |kind: &Kind| {
                (0..titles.len()).filter(|at| meanings[*at] == (side, *kind)).collect::<Vec<_>>()
            };
            match kinds.iter().map(of).find(|found| !found.is_empty()).as_deref() {
                None => Ok(None),
                Some([at]) => Ok(Some(*at)),
                Some(several) => Err(ambiguous(several.iter().map(|at| &titles[*at]))),
            }
        };
        let host = |side| find(Some(side), &[Kind::Address, Kind::Host, Kind::Other]);
        let ports = [find(Some(0), &[Kind::Port])?, find(Some(1), &[Kind::Port])?];
        let sides = (host(0)?, host(1)?);
        let (hosts, is_titled) = match sides {
            (Some(old), Some(new)) => ([old, new], true),
            (None | Some(0), None | Some(1)) => ([0, 1], false),
            _ => return Err(ambiguous(titles.iter())),
        };
        let has_hosts = meanings
            .get(hosts[1])
            .is_some_and(|(side, kind)| side.is_some() && *kind <= Kind::Host);
        // In `old_name,ip,new_ip`, the addresses are not in the column that is called old.
        if is_titled
            && hosts.iter().any(|at| meanings[*at].1 == Kind::Other)
            && meanings.contains(&(None, Kind::Address))
        {
            return Err(ambiguous(titles.iter()));
        }
        let is_ambiguous = sides == (None, None);
        Ok(Self { hosts, ports, titles, is_titled, is_ambiguous, has_hosts })
    }

    /// Returns whether other cells are before the addresses, which shift if one of them is split or missing.
    pub(super) fn may_shift(&self) -> bool {
        self.hosts.iter().any(|at| *at > 1)
    }

    /// Returns the old and the new address of a row.
    pub(super) fn choose(&self, cells: &[String]) -> Result<[String; 2], String> {
        let [Some(old), Some(new)] = self.hosts.map(|at| cells.get(at)) else {
            return Err(WANTED.to_owned());
        };
        let is_long = cells.iter().skip(self.titles.len()).any(|cell| !cell.is_empty());
        if is_long && self.may_shift() {
            return Err("the row has more cells than there are titles; put quotes around cells with separators".to_owned());
        }
        let port = |at: Option<usize>| cells.get(at?).filter(|port| !port.is_empty());
        let [old_port, new_port] = self.ports.map(port);
        if new_port.is_some() && old_port.is_none() && !has_port(old) {
            return Err(
                "the row has a new port but no old one; write it in a column `old_port`".to_owned()
            );
        }
        let new_port = new_port.or(old_port.filter(|_| !has_port(new)));
        Ok([with_port(old, old_port), with_port(new, new_port)])
    }
}

/// Returns whether a cell has neither the numbers nor the dots of addresses and host names.
pub(super) fn is_wording(cell: &str) -> bool {
    let cell = cell.to_ascii_lowercase().replace("v4", "").replace("v6", "");
    !cell.trim_end_matches('.').contains(|c: char| c.is_ascii_digit() || c == '.')
}

/// Explains that these titles do not show the columns.
pub(super) fn ambiguous<'a>(titles: impl Iterator<Item = &'a String>) -> String {
    /// More titles do not fit into a message.
    const MAX_LISTED: usize = 20;
    let titles: Vec<_> = titles
        .take(MAX_LISTED)
        .map(|title| format!("`{}`", shown_start(title.as_bytes())))
        .collect();
    format!(
        "the columns {} are ambiguous; call one `old` and one `new`, and rename the others",
        titles.join(", ")
    )
}

/// Returns the side of a title and its kind. Only whole words count: `topology` does not begin with `to`.
fn meaning(title: &str) -> (Option<usize>, Kind) {
    let humps =
        title.as_bytes().chunk_by(|a, b| !(a.is_ascii_lowercase() && b.is_ascii_uppercase()));
    let words = humps.flat_map(|hump| hump.split(|byte| !byte.is_ascii_alphanumeric()));
    let (mut side, mut kinds) = (None, Vec::new());
    for word in words.filter(|word| !word.is_empty()) {
        let word = String::from_utf8_lossy(word).to_ascii_lowercase();
        let after = |start: &&str| {
            word.strip_prefix(start).filter(|rest| rest.is_empty() || kind(rest) != Kind::Other)
        };
        let found = (0..2).find_map(|side| Some((side, SIDES[side].iter().find_map(after)?)));
        side = side.or(found.map(|(side, _)| side));
        let rest = found.map_or(&*word, |(_, rest)| rest);
        kinds.extend((!rest.is_empty()).then(|| kind(rest)));
    }
    let best = kinds.iter().copied().min().unwrap_or(if side.is_some() {
        Kind::Address
    } else {
        Kind::Other
    });
    (side, if best == Kind::Other && kinds.contains(&Kind::Port) { Kind::Port } else { best })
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

fn is_bare_ipv6(host: &str) -> bool {
    host.split('%').next().is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok())
}

fn has_port(host: &str) -> bool {
    host.contains(':') && !host.ends_with(']') && !is_bare_ipv6(host)
}

fn with_port(host: &str, port: Option<&String>) -> String {
    // Spreadsheets may save whole numbers with a fraction.
    match port.map(|port| port.strip_suffix(".0").unwrap_or(port)) {
        Some(port) if is_bare_ipv6(host) => format!("[{host}]:{port}"),
        Some(port) if !host.ends_with(&format!(":{port}")) => format!("{host}:{port}"),
        _ => host.to_owned(),
    }
}
