//! The oracle of Serf's snapshot files: replay in both modes, in as few plain steps as possible.
//!
//! It is no reader for production: it holds the whole file, copies freely and computes checksums
//! bit by bit. It shares no code with the crates it judges. Coordinates and findings are left out.
//!
//! ```
//! let rules = snapshot_model::Rules::serf(false);
//! let model = snapshot_model::replay(b"alive: a 10.0.0.1:7946\nclock: 3\ntorn", &rules);
//! assert_eq!((model.alive.len(), model.clock), (1, 3));
//! ```
#![forbid(unsafe_code)]

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr};

/// Which reading is modelled.
#[must_use]
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The hardened reading; otherwise exactly Serf's, which knows no limits and no failed nodes.
    pub hardened: bool,
    /// Whether a `leave` line is ignored.
    pub rejoin_after_leave: bool,
    /// The greatest clock that is believed.
    pub max_clock: u64,
    /// How many failed nodes are kept.
    pub max_failed: usize,
}

impl Rules {
    /// Serf's own reading.
    pub const fn serf(rejoin_after_leave: bool) -> Self {
        Self { hardened: false, rejoin_after_leave, max_clock: u64::MAX, max_failed: 0 }
    }

    /// The hardened reading with its default limits.
    pub const fn hardened(rejoin_after_leave: bool) -> Self {
        Self { hardened: true, rejoin_after_leave, max_clock: 1 << 63, max_failed: 10_000 }
    }
}

/// What a file says.
#[must_use]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Model {
    /// The address of each node that is alive, by name.
    pub alive: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The last address of each node that failed, and when that was in unix milliseconds.
    pub failed: BTreeMap<Vec<u8>, (Vec<u8>, u64)>,
    /// The Lamport time of membership.
    pub clock: u64,
    /// The Lamport time of user events.
    pub event_clock: u64,
    /// The Lamport time of queries.
    pub query_clock: u64,
}

/// Reads a whole file.
pub fn replay(file: &[u8], rules: &Rules) -> Model {
    read_file(file, rules, rules.hardened)
}

/// Returns whether the hardened reading keeps a sealed clock that a later line lowers for Serf. No agent writes such a file.
#[must_use]
pub fn lowers_sealed_clock(file: &[u8], rejoin_after_leave: bool) -> bool {
    let rules = Rules::hardened(rejoin_after_leave);
    read_file(file, &rules, true).clocks() != read_file(file, &rules, false).clocks()
}

fn read_file(file: &[u8], rules: &Rules, keeps_sealed_clocks: bool) -> Model {
    let (mut model, mut owner, mut before_leave) = (Model::default(), &b""[..], None);
    let mut added = Added::default();
    // The values below which the clocks do not fall, and what the lines since the last `leave` say on their own.
    let (mut lowest, mut since_leave) = ([0; 3], None::<Model>);
    for (index, (line, seal)) in lines(file).into_iter().enumerate() {
        added = added.after(line);
        let bom: &[u8] = if rules.hardened && index == 0 { b"\xef\xbb\xbf" } else { b"" };
        let named = line.strip_prefix(b"#@node: ").filter(|_| seal == Some(true));
        owner = named.filter(|name| !name.is_empty()).unwrap_or(owner);
        // Serf knows no seals and believes every line.
        let seal = if rules.hardened { seal } else { Some(true) };
        let line = line.strip_prefix(bom).unwrap_or(line);
        let is_leave = is_leave(line, seal);
        if is_leave && !rules.rejoin_after_leave {
            before_leave = model.port_of(owner).or(before_leave);
        }
        if is_leave {
            model.raise(std::mem::take(&mut lowest));
        }
        model.read(line, seal, added, rules);
        if is_leave {
            since_leave = Some(Model::default());
        } else if let Some(since_leave) = &mut since_leave {
            since_leave.read(line, seal, added, rules);
        }
        if keeps_sealed_clocks && seal == Some(true) && check_seal(line, line).is_some() {
            model.raise(lowest);
            let sealed = since_leave.as_ref().unwrap_or(&model).clocks();
            lowest = [0, 1, 2].map(|at| lowest[at].max(sealed[at]));
        }
    }
    model.raise(lowest);
    if rules.hardened {
        model.add_ports(model.port_of(owner).or(before_leave));
    }
    model.limit(rules.max_failed);
    model
}

/// Returns the first and the last run of each name in a sealed `#@seen` line, for the hardened reading.
#[must_use]
pub fn seen(file: &[u8], rejoin_after_leave: bool) -> BTreeMap<Vec<u8>, (u64, u64)> {
    let mut seen = BTreeMap::new();
    for (index, (line, seal)) in lines(file).into_iter().enumerate() {
        let bom: &[u8] = if index == 0 { b"\xef\xbb\xbf" } else { b"" };
        let line = line.strip_prefix(bom).unwrap_or(line);
        if is_leave(line, seal) && !rejoin_after_leave {
            seen.clear();
        }
        let fields = line.strip_prefix(b"#@seen: ").filter(|_| seal == Some(true));
        seen.extend(fields.and_then(split_last).and_then(|(head, last)| {
            let (name, first) = split_last(head)?;
            Some((name.to_vec(), (number(first)?, number(last)?)))
        }));
    }
    seen
}

fn is_leave(line: &[u8], seal: Seal) -> bool {
    line == b"leave" || seal != Some(true) && line.trim_ascii().eq_ignore_ascii_case(b"leave")
}

/// How many lines Serf's reading warns about; one over 1 MiB, which it skips, is among them.
#[must_use]
pub fn warnings(file: &[u8]) -> usize {
    lines(file).iter().filter(|(line, _)| !is_record(line)).count()
}

/// What a person meant who typed this line; an address without a port gets port 0.
#[must_use]
pub fn meant(line: &[u8]) -> Option<Vec<u8>> {
    let text = line.trim_ascii();
    let colon = text.iter().position(|byte| *byte == b':').unwrap_or(text.len());
    let verb = text[..colon].trim_ascii().to_ascii_lowercase();
    let body = text[colon..].strip_prefix(b":").map(<[u8]>::trim_ascii);
    match (&verb[..], body) {
        (b"leave", None) => Some(verb),
        (b"clock" | b"event-clock" | b"query-clock", Some(body)) => {
            number(body).map(|_| [&verb, &b": "[..], body].concat())
        }
        (b"not-alive", Some(name)) if !name.is_empty() => Some([b"not-alive: ", name].concat()),
        (b"alive", Some(node)) => {
            let blank = node.iter().rposition(u8::is_ascii_whitespace)?;
            let (name, addr) = (node[..blank].trim_ascii(), &node[blank + 1..]);
            let text = str::from_utf8(addr).unwrap_or_default();
            let addr = match text.parse() {
                Ok(IpAddr::V4(ip)) => format!("{ip}:0").into_bytes(),
                Ok(IpAddr::V6(_)) if may_have_port(text) => return None,
                Ok(IpAddr::V6(_)) => [b"[", addr, b"]:0"].concat(),
                Err(_) => Some(addr.to_vec()).filter(|addr| is_node(b"any", addr))?,
            };
            Some([b"alive: ", name, b" ", &addr].concat())
        }
        _ => None,
    }
}

/// Whether the end of an IPv6 address can also be a port, as in `::1:7946`.
fn may_have_port(addr: &str) -> bool {
    let parts = addr.rsplit_once(':');
    parts.is_some_and(|(ip, port)| ip.parse::<Ipv6Addr>().is_ok() && port.parse::<u16>().is_ok())
}

/// CRC-32C: reflected, polynomial 0x1EDC6F41.
#[must_use]
pub fn crc32c(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| (crc >> 1) ^ (0x82F6_3B78 * (crc & 1)))
    })
}

impl Model {
    /// Reads one line, without its LF, as if a valid seal covered it.
    pub fn apply_line(&mut self, line: &[u8], rules: &Rules) {
        self.read(line, Some(true), Added::default(), rules);
        self.limit(rules.max_failed);
    }

    /// Returns the clocks of membership, of user events and of queries.
    #[must_use]
    pub const fn clocks(&self) -> [u64; 3] {
        [self.clock, self.event_clock, self.query_clock]
    }

    fn raise(&mut self, [clock, event_clock, query_clock]: [u64; 3]) {
        self.clock = self.clock.max(clock);
        self.event_clock = self.event_clock.max(event_clock);
        self.query_clock = self.query_clock.max(query_clock);
    }

    fn read(&mut self, line: &[u8], seal: Seal, added: Added, rules: &Rules) {
        let meant;
        let mut line = line;
        if seal != Some(true) {
            if let Some(name) = line.strip_prefix(b"not-alive: ") {
                return self.remove(name, added);
            }
            line = line.strip_suffix(b"\r").unwrap_or(line);
            meant = self.meant(line);
            line = meant.as_deref().unwrap_or(line);
            let node = meant.as_deref().and_then(|line| split_last(line.strip_prefix(b"alive: ")?));
            if let Some((name, addr)) = node.filter(|(_, addr)| addr.ends_with(b":0")) {
                if is_node(name, b"any:1") {
                    self.failed.remove(name);
                    self.alive.insert(name.to_vec(), addr.to_vec());
                }
                return;
            }
            if let Some((name, addr)) = salvage(line) {
                self.failed.remove(name);
                self.alive.entry(name.to_vec()).or_insert_with(|| addr.to_vec());
                return;
            }
        }
        self.apply(line, seal, rules);
    }

    /// Removes the node with this name, or else with this name less what an editor has added.
    fn remove(&mut self, mut name: &[u8], added: Added) {
        if !self.knows(name) && added.carriage_return {
            name = &name[..name.len() - 1];
        }
        if !self.knows(name) && added.space {
            name = name.trim_ascii_end();
        }
        self.failed.remove(name);
        self.alive.remove(name);
    }

    fn knows(&self, name: &[u8]) -> bool {
        self.alive.contains_key(name) || self.failed.contains_key(name)
    }

    /// The line that was meant, if this one says nothing as it stands.
    fn meant(&self, line: &[u8]) -> Option<Vec<u8>> {
        let says_something = match line.strip_prefix(b"alive: ") {
            Some(node) => split_last(node).is_some_and(|(_, addr)| is_node(b"any", addr)),
            None => is_record(line),
        };
        let meant = if says_something { None } else { meant(line) };
        meant.filter(|line| line.strip_prefix(b"not-alive: ").is_none_or(|name| self.knows(name)))
    }

    /// The port of an alive node, unless it was typed without one.
    fn port_of(&self, name: &[u8]) -> Option<Vec<u8>> {
        self.alive.get(name).map(|addr| port(addr)).filter(|port| port != b"0")
    }

    /// Gives the owner's port, or else the only one, to the nodes that were typed without one. With several, they go.
    fn add_ports(&mut self, own: Option<Vec<u8>>) {
        let mut ports: BTreeSet<_> = self.alive.values().map(|addr| port(addr)).collect();
        ports.remove(&b"0"[..]);
        let only = (ports.len() < 2).then(|| ports.pop_first().unwrap_or_else(|| b"7946".into()));
        let Some(added) = own.or(only) else {
            return self.alive.retain(|_, addr| port(addr) != b"0");
        };
        for addr in self.alive.values_mut().filter(|addr| port(addr) == b"0") {
            addr.truncate(addr.len() - 1);
            addr.extend_from_slice(&added);
        }
    }

    /// `None` is a line that Serf warns about.
    fn apply(&mut self, line: &[u8], seal: Seal, rules: &Rules) -> Option<()> {
        let colon = line.windows(2).position(|pair| pair == b": ");
        let (verb, body) = line.split_at(colon.map_or(line.len(), |at| at + 2));
        let believed = |time| seal != Some(false) && time <= rules.max_clock;
        let clock = |old| number(body).map(|new| if believed(new) { new } else { old });
        match verb {
            b"alive: " => {
                let (name, addr) = split_last(body)?;
                if !rules.hardened || is_node(name, addr) {
                    self.failed.remove(name);
                    self.alive.insert(name.to_vec(), addr.to_vec());
                }
            }
            b"not-alive: " => _ = (self.failed.remove(body), self.alive.remove(body)),
            b"clock: " => self.clock = clock(self.clock)?,
            b"event-clock: " => self.event_clock = clock(self.event_clock)?,
            b"query-clock: " => self.query_clock = clock(self.query_clock)?,
            b"leave" if !rules.rejoin_after_leave => *self = Self::default(),
            // A rewritten file holds nodes of many moments: only its end is within the limit.
            b"#@failed: " if rules.hardened => _ = self.fail(body),
            b"leave" | b"coordinate: " => {}
            _ => return line.starts_with(b"#").then_some(()),
        }
        Some(())
    }

    /// `None` where nothing comes of it.
    fn fail(&mut self, body: &[u8]) -> Option<()> {
        let (n, at) = split_last(body).and_then(|(n, at)| Some((split_last(n)?, number(at)?)))?;
        let (name, addr) =
            Some(n).filter(|n| is_node(n.0, n.1) && !self.alive.contains_key(n.0))?;
        self.failed.insert(name.to_vec(), (addr.to_vec(), at));
        Some(())
    }

    fn limit(&mut self, max_failed: usize) {
        while self.failed.len() > max_failed {
            let oldest = self.failed.iter().map(|(name, (_, at))| (*at, name.clone())).min();
            self.failed.remove(&oldest.unwrap_or_default().1);
        }
    }
}

/// The white space at the end of a line that Serf cannot have written.
#[derive(Clone, Copy, Default)]
struct Added {
    carriage_return: bool,
    space: bool,
}

impl Added {
    /// That of the next line. The end of a `not-alive` may belong to its name, unless the line before has the same.
    fn after(self, line: &[u8]) -> Self {
        if line.is_empty() {
            return self;
        }
        let has_name = line.windows(11).any(|window| window == b"not-alive: ");
        let rest = line.strip_suffix(b"\r").unwrap_or(line);
        Self {
            carriage_return: rest != line && (!has_name || self.carriage_return),
            space: rest != rest.trim_ascii_end() && (!has_name || self.space),
        }
    }
}

/// Whether the seal that covers a line is valid; `None` where no seal covers it.
type Seal = Option<bool>;

/// The whole lines of a file, without LF. One over 1 MiB is read as an empty one, which is no
/// record either.
fn lines(file: &[u8]) -> Vec<(&[u8], Seal)> {
    let mut lines = Vec::new();
    let (mut run, mut first, mut start) = (0, 0, 0); // The run's first byte and line, this line's.
    for (end, _) in file.iter().enumerate().filter(|(_, byte)| **byte == b'\n') {
        let line = if end - start > 1 << 20 { b"" } else { &file[start..end] };
        lines.push((line, None));
        if let Some(is_valid) = check_seal(line, &file[run..end]) {
            let seal = (end + 1 - run <= 256 << 10).then_some(is_valid);
            lines[first..].iter_mut().for_each(|line| line.1 = seal);
            (run, first) = (end + 1, lines.len());
        }
        start = end + 1;
    }
    lines
}

/// `None` where `line`, the last of the run and without its LF, is no seal.
fn check_seal(line: &[u8], run: &[u8]) -> Option<bool> {
    let fields: Vec<_> = line.strip_prefix(b"#@seal: ")?.split(|byte| *byte == b' ').collect();
    let [length, at, crc] = fields[..] else { return None };
    let hex = crc.len() == 8 && crc.iter().all(|byte| b"0123456789abcdef".contains(byte));
    let (length, _) = number(length).zip(number(at)).filter(|_| hex)?;
    let expected = format!("{:08x}", crc32c(&run[..run.len() - " 01234567".len()]));
    Some(length == (run.len() - line.len()) as u64 && crc == expected.as_bytes())
}

fn is_record(line: &[u8]) -> bool {
    Model::default().apply(line, Some(true), &Rules::serf(true)).is_some()
}

/// The rightmost valid `alive` record that begins inside a line which is `alive` or no record.
///
/// One behind a run of NULs begins inside its line as well. A coordinate is looked into in any
/// case: a valid one ends in a brace or a blank and an address does not, so nothing is found.
fn salvage(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let open = line.starts_with(b"alive: ") || line.starts_with(b"coordinate: ");
    let removes = |at: &usize| *at > 3 && line[at - 4..*at].eq_ignore_ascii_case(b"not-");
    let (head, addr) = split_last(line).filter(|(_, addr)| is_node(b"any", addr))?;
    // A record that begins further left has a name of more than 16 KiB.
    let starts = (1..head.len()).rev().take(17 << 10).filter(|at| !removes(at));
    let mut names = starts.filter_map(|at| head[at..].strip_prefix(b"alive: "));
    let name = names.find(|name| is_node(name, b"any:1"))?;
    (open || !is_record(line)).then_some((name, addr))
}

/// Whether hardened replay takes a node. By its letters an IPv4 address is a host name; a run of
/// NULs in a name is a lost block that swallowed two lines.
fn is_node(name: &[u8], addr: &[u8]) -> bool {
    let addr = String::from_utf8_lossy(addr);
    let (host, port) = addr.rsplit_once(':').unwrap_or_default();
    let port_fits = port.len() <= 5 && matches!(number(port.as_bytes()), Some(1..=65_535));
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let plain = |text: &str| !text.is_empty() && text.bytes().all(allowed);
    let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    let host_fits = bracketed.map_or(host.len() <= 253 && plain(host), |ip| {
        let (ip, zone) = ip.split_once('%').unwrap_or((ip, "none"));
        plain(zone) && ip.parse::<Ipv6Addr>().is_ok()
    });
    let hole = name.windows(8).any(|window| window == [0; 8]);
    (1..=16 << 10).contains(&name.len()) && !hole && host_fits && port_fits
}

fn port(addr: &[u8]) -> Vec<u8> {
    addr.rsplit(|byte| *byte == b':').next().unwrap_or_default().to_vec()
}

fn split_last(text: &[u8]) -> Option<(&[u8], &[u8])> {
    text.iter().rposition(|byte| *byte == b' ').map(|at| (&text[..at], &text[at + 1..]))
}

/// Digits alone: Rust's own parser would take a plus sign as well.
fn number(text: &[u8]) -> Option<u64> {
    str::from_utf8(text).ok().filter(|_| text.iter().all(u8::is_ascii_digit))?.parse().ok()
}
