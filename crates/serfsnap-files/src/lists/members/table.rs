//! Parses member lists that are tables.

use std::net::IpAddr;

use agent_client::members::{Member, Product, Status, Tags, host_port};
use snapshot_format::Addr;

/// The titles of a table of Consul or Nomad; Serf's tables have none.
#[derive(Debug, Default)]
pub(crate) struct Titles {
    pub product: Option<Product>,
    /// The titles after `Status`, if there is such a column.
    after_status: Option<Vec<String>>,
}

impl Titles {
    pub(crate) fn parse(line: &[u8]) -> Option<Self> {
        // The only title with two words.
        let line = str::from_utf8(line).ok()?.replace("Raft Version", "Raft");
        let mut titles = line.split_whitespace();
        let product = match titles.next()? {
            "Node" => Product::Consul,
            "Name" => Product::Nomad,
            _ => return None,
        };
        titles.next().filter(|title| *title == "Address")?;
        let has_status = titles.any(|title| title == "Status");
        let after_status = has_status.then(|| titles.map(str::to_owned).collect());
        Some(Self { product: Some(product), after_status })
    }

    /// Returns whether the table has states. The detailed list of older Nomad versions has none.
    pub(super) const fn has_status(&self) -> bool {
        self.after_status.is_some()
    }

    fn tags(&self, cells: &[&[u8]]) -> Tags {
        let mut tags = Tags::default();
        let titles = self.after_status.as_deref().unwrap_or_default();
        let cells: Vec<_> = cells.iter().map(|cell| String::from_utf8_lossy(cell)).collect();
        if titles.len() == cells.len() {
            for (title, cell) in titles.iter().zip(&cells) {
                match (&**title, &**cell) {
                    ("DC" | "Datacenter", dc) => tags.add("dc", dc),
                    ("Region", region) => tags.add("region", region),
                    ("Type", "server") => tags.add("role", "consul"),
                    ("Type", "client") => tags.add("role", "node"),
                    // Consul's words for no segment.
                    ("Segment", "<all>" | "<default>") => {}
                    ("Segment", segment) => tags.add("segment", segment),
                    _ => {}
                }
            }
        }
        let pairs =
            cells.iter().flat_map(|cell| cell.split(',')).filter_map(|tag| tag.split_once('='));
        pairs.for_each(|(tag, value)| tags.add(tag, value));
        tags
    }
}

/// Parses a row: the name, which can have spaces, the address, the status and perhaps tags.
pub(crate) fn row(line: &[u8], titles: &Titles) -> Option<Member> {
    let words: Vec<_> =
        line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    (1..words.len()).find_map(|at| {
        let (word, next) = (words[at], words.get(at + 1)?);
        let (addr, status, end) = match status(next) {
            Some(status) => {
                let is_addr = Addr::new(word).ok()?.is_dialable();
                (is_addr.then(|| word.to_vec())?, status, at + 2)
            }
            // Nomad has a column for the port.
            None => (ip_and_port(word, next)?, status(words.get(at + 2)?)?, at + 3),
        };
        // The name consists of all words before the address, with the original spaces.
        let begin = words[0].as_ptr().addr() - line.as_ptr().addr();
        let name_end = word.as_ptr().addr() - line.as_ptr().addr();
        let name = line[begin..name_end].trim_ascii_end().to_vec();
        Some(Member { name, addr: Some(addr), status, tags: titles.tags(&words[end..]) })
    })
}

fn status(word: &[u8]) -> Option<Status> {
    let word = str::from_utf8(word).ok()?;
    match Status::parse(word) {
        Status::Other(_) if !word.eq_ignore_ascii_case("none") => None,
        status => Some(status),
    }
}

fn ip_and_port(ip: &[u8], port: &[u8]) -> Option<Vec<u8>> {
    let ip = str::from_utf8(ip).ok()?;
    ip.parse::<IpAddr>().ok()?;
    Some(host_port(ip, str::from_utf8(port).ok()?.parse::<u16>().ok()?.into()))
}
