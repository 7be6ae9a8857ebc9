//! Explains each difference between our hardened replay and Serf's; this module calls such an explanation an excuse.
//!
//! We read a damaged line differently on purpose: we skip it, or read it as another line, and report a finding.
//! For example, Serf ignores `cloalive: a 1.1.1.1:1`, from which we salvage the node `a`.
//! A difference is accepted only if two checks pass:
//!
//! 1. Each line with a finding has the damage that the finding names. This module decides that with its own copy of the
//!    rules in section 3 of `docs/FORMAT.md`. With the engine's code, a wrong finding would confirm itself.
//! 2. Serf reads the mended file as we read the damaged one. In the mended file, each line with a finding is removed, or
//!    replaced by the line that we have read it as: here `alive: a 1.1.1.1:1`. The caller asks Serf for that.

use std::collections::BTreeSet;
use std::mem;
use std::net::{Ipv4Addr, Ipv6Addr};

use snapshot_engine::{FindingKind, Mode, Replay, State};
use snapshot_format::{MAX_LINE, MAX_NAME, Name, Trust};
use snapshot_io::tools::read_blocks;
use snapshot_model::{Rules, meant};

use crate::Outcome;
use crate::view::policy;

/// The explanation of the differences in one file.
#[derive(Debug, Default)]
pub(crate) struct Excuse {
    /// The file without its damage.
    pub(crate) mended: Vec<u8>,
    /// The kinds of findings that can explain a difference, because Serf reads their lines differently.
    pub(crate) causes: BTreeSet<FindingKind>,
    /// Whether a line would lower a sealed clock. We keep that clock without a finding, and Serf does not.
    pub(crate) keeps_sealed_clock: bool,
    /// Findings whose lines do not have the damage that they name.
    pub(crate) unjustified: Vec<String>,
    /// The number of all findings.
    pub(crate) findings: u64,
    /// The offsets in `mended` of each port 0, which stands for an address that was typed without a port.
    without_port: Vec<usize>,
}

/// A line that may have a finding, with the facts that the rules need.
struct Suspect<'a> {
    bytes: &'a [u8],
    length: u64,
    is_first: bool,
    trust: Trust,
    /// Whether the node that [`Self::hidden`] returns is alive already.
    hides_alive: bool,
    /// Whether a `not-alive` line names a node that is known, a carriage return at the end of the name included.
    names_known: bool,
}

/// Replays a file, checks each finding, and mends its line.
pub(crate) fn excuse(file: &[u8], rejoin: bool) -> Outcome<Excuse> {
    let mut excuse = Excuse::default();
    let mut replay = Replay::new(Mode::Hardened, &policy(rejoin), 7);
    let decoder = read_blocks(file, |block| {
        let trust = block.trust;
        for line in block.lines {
            let mut suspect = Suspect {
                bytes: line.bytes,
                length: line.len,
                is_first: line.number == 1,
                trust,
                hides_alive: false,
                names_known: false,
            };
            suspect.look_up(replay.state());
            match replay.line(&line, trust) {
                None => excuse.keep(line.bytes),
                Some(finding) => excuse.take(&suspect, finding.kind),
            }
        }
    })?;
    excuse.add_ports(file, rejoin);
    excuse.keep_sealed_clocks(file, rejoin);
    // Both readers ignore a last line without a newline, so it stays.
    excuse.mended.extend(decoder.torn().into_iter().flat_map(|torn| torn.bytes));
    Ok(excuse)
}

impl Excuse {
    fn keep(&mut self, line: &[u8]) {
        self.mended.extend_from_slice(line);
        self.mended.push(b'\n');
    }

    /// Checks a finding, and adds the line that we have read, if any, to the mended file.
    fn take(&mut self, line: &Suspect<'_>, kind: FindingKind) {
        self.findings += 1;
        if !line.deserves(kind) {
            let text = line.bytes[..line.bytes.len().min(100)].escape_ascii();
            self.unjustified.push(format!("{kind} on {text}"));
        }
        if line.is_read_by_serf(kind) {
            self.causes.insert(kind);
        }
        match kind {
            FindingKind::Salvaged => match line.hidden() {
                Some((name, addr)) => self.keep(&[b"alive: ", &*name, b" ", &addr].concat()),
                None => self.unjustified.push("nothing to salvage".to_owned()),
            },
            FindingKind::ByteOrderMark | FindingKind::CarriageReturn => {
                self.keep(line.trimmed(kind));
            }
            // Such a line is valid, so only the white space at its end is dropped, and not that before its name.
            FindingKind::Interpreted if line.plain().starts_with(b"not-alive: ") => {
                self.keep(line.plain().trim_ascii_end());
            }
            FindingKind::Interpreted => match meant(line.plain()) {
                Some(meant) => {
                    let without_port = meant.starts_with(b"alive: ") && meant.ends_with(b":0");
                    self.keep(&meant);
                    self.without_port.extend(without_port.then_some(self.mended.len() - 2));
                }
                None => self.unjustified.push("nothing to interpret".to_owned()),
            },
            // Serf reads these lines as we do, so they can stay.
            FindingKind::SealMismatch | FindingKind::SealLength | FindingKind::PaddedName => {
                self.keep(line.bytes);
            }
            // We have skipped the line.
            _ => {}
        }
    }
}

impl Excuse {
    /// Adds the oracle's clocks as the last lines, if the file lowers a sealed one.
    fn keep_sealed_clocks(&mut self, file: &[u8], rejoin: bool) {
        self.keeps_sealed_clock = snapshot_model::lowers_sealed_clock(file, rejoin);
        if self.keeps_sealed_clock {
            let [clock, event, query] =
                snapshot_model::replay(file, &Rules::hardened(rejoin)).clocks();
            self.keep(
                format!("clock: {clock}\nevent-clock: {event}\nquery-clock: {query}").as_bytes(),
            );
        }
    }

    /// Replaces port 0 by the port that the oracle gives the node. For one that a later line changes, any port will do.
    ///
    /// If the oracle does not have the node, as for a file with several ports, a last line removes it.
    fn add_ports(&mut self, file: &[u8], rejoin: bool) {
        if self.without_port.is_empty() {
            return;
        }
        let oracle = snapshot_model::replay(file, &Rules::hardened(rejoin));
        for at in mem::take(&mut self.without_port).into_iter().rev() {
            let line = self.mended[..at].rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
            let name_end = line.iter().rposition(|byte| *byte == b' ').unwrap_or_default();
            let name = line.get("alive: ".len()..name_end).unwrap_or_default().to_vec();
            let addr = oracle.alive.get(&name);
            let port = addr.and_then(|addr| addr.rsplit(|byte| *byte == b':').next());
            self.mended.splice(at..=at, port.unwrap_or(b"7946").iter().copied());
            if addr.is_none() {
                self.keep(&[b"not-alive: ", &*name].concat());
            }
        }
    }
}

impl<'a> Suspect<'a> {
    /// Looks up the nodes that the line names in the state before it.
    fn look_up(&mut self, state: &State) {
        let is_alive =
            |name: &[u8]| Name::new(name).is_ok_and(|name| state.addr_of(name).is_some());
        self.hides_alive = self.hidden().is_some_and(|(name, _)| is_alive(&name));
        self.names_known = self.bytes.strip_prefix(b"not-alive: ").is_some_and(|name| {
            is_alive(name) || state.failed().any(|(failed, ..)| failed.as_bytes() == name)
        });
    }

    /// Returns whether the line has the damage that its finding names.
    ///
    /// An editor may have changed a line without a seal. Such a line also counts if it has the damage after its carriage
    /// return is removed, or after its typing mistakes are corrected.
    fn deserves(&self, kind: FindingKind) -> bool {
        let unsealed = !matches!(self.trust, Trust::Sealed(_));
        let trimmed = self.trimmed(FindingKind::CarriageReturn);
        let meant = || meant(self.plain()).is_some_and(|meant| self.is(kind, &meant));
        self.is(kind, self.plain()) || (unsealed && (self.is(kind, trimmed) || meant()))
    }

    /// Returns whether one spelling of the line has this kind of damage.
    fn is(&self, kind: FindingKind, line: &[u8]) -> bool {
        let node = node_of(line);
        let unsealed = !matches!(self.trust, Trust::Sealed(_));
        let damaged = matches!(self.trust, Trust::Damaged(_));
        match kind {
            FindingKind::LineTooLong => self.length > MAX_LINE as u64,
            FindingKind::InvalidAddress => node.is_some_and(|(_, addr)| !is_dialable(addr)),
            FindingKind::EmptyName => node.is_some_and(|(name, _)| name.is_empty()),
            FindingKind::NameTooLong => node.is_some_and(|(name, _)| name.len() > MAX_NAME),
            FindingKind::NulRun => {
                let zeros = |bytes: &[u8]| bytes.windows(8).any(|window| window == [0; 8]);
                let all = !line.is_empty() && line.iter().all(|byte| *byte == 0);
                node.map_or(!is_record(line) && (all || zeros(line)), |(name, _)| zeros(name))
            }
            FindingKind::ClockTooHigh => clock_of(line).is_some_and(|time| time > 1 << 63),
            FindingKind::ClockInDamage => damaged && clock_of(line).is_some(),
            FindingKind::Salvaged | FindingKind::Glued => {
                let open = line.starts_with(b"alive: ") || !is_record(line);
                let is_alive = self.hides_alive == (kind == FindingKind::Glued);
                unsealed && open && self.hidden().is_some() && is_alive
            }
            FindingKind::ByteOrderMark => self.is_first && self.bytes.starts_with(MARK),
            FindingKind::CarriageReturn => {
                unsealed && self.bytes.ends_with(b"\r") && !self.names_known
            }
            FindingKind::Interpreted => unsealed && meant(line).is_some(),
            FindingKind::PaddedName => {
                let name = line.strip_prefix(b"not-alive: ");
                unsealed && !self.names_known && name.is_some_and(|name| name != name.trim_ascii())
            }
            FindingKind::SealMismatch | FindingKind::SealLength => {
                damaged && line.starts_with(b"#@seal: ")
            }
            FindingKind::UnknownExtension => line.starts_with(b"#@"),
            FindingKind::NewerFormat => line.starts_with(b"#@format: "),
            FindingKind::Unrecognized | FindingKind::MissingAddress | FindingKind::InvalidClock => {
                !is_record(line)
            }
            FindingKind::InvalidCoordinate => line.starts_with(b"coordinate: "),
            // This replay expects no name of a node or cluster, so it cannot find a wrong one. A new kind needs a rule.
            _ => false,
        }
    }

    /// Returns whether Serf may read the line differently: it uses a line that we skip, or misreads one that we correct.
    ///
    /// For example, Serf stores the node of `alive: a nowhere`, which we skip. Both skip `clock: -1`, so that finding
    /// explains no difference.
    fn is_read_by_serf(&self, kind: FindingKind) -> bool {
        match kind {
            FindingKind::Glued => self.bytes.starts_with(b"alive: "),
            FindingKind::ClockTooHigh | FindingKind::ClockInDamage => {
                clock_of(self.bytes).is_some()
            }
            FindingKind::LineTooLong
            | FindingKind::Salvaged
            | FindingKind::ByteOrderMark
            | FindingKind::CarriageReturn
            | FindingKind::Interpreted => true,
            _ => self.bytes.starts_with(b"alive: ") && kind != FindingKind::MissingAddress,
        }
    }

    /// Returns the line without the byte order mark that may begin a file.
    fn plain(&self) -> &'a [u8] {
        let first = if self.is_first { self.bytes.strip_prefix(MARK) } else { None };
        first.unwrap_or(self.bytes)
    }

    /// Returns the plain line, without its carriage return if the finding is about that.
    fn trimmed(&self, kind: FindingKind) -> &'a [u8] {
        let line = self.plain();
        if kind == FindingKind::CarriageReturn {
            line.strip_suffix(b"\r").unwrap_or(line)
        } else {
            line
        }
    }

    /// Returns the name and address of the last valid `alive` record that begins after the first byte of the line.
    ///
    /// A crash leaves one there if it cuts a line and the agent then appends to the file.
    fn hidden(&self) -> Option<(Vec<u8>, Vec<u8>)> {
        let plain = self.plain();
        let meant = meant(plain).unwrap_or_default();
        let trimmed = self.trimmed(FindingKind::CarriageReturn);
        let mut lines = [plain, trimmed, &meant];
        // Replay corrects the typing mistakes of an invalid line before it searches it. That may change the hidden name,
        // so the corrected line comes first.
        let says_nothing = node_of(trimmed).is_none_or(|(_, addr)| !is_dialable(addr));
        if says_nothing && meant.starts_with(b"alive: ") {
            lines.rotate_right(1);
        }
        lines.into_iter().find_map(|line| {
            let mut starts = (1..line.len()).rev();
            starts.find_map(|at| {
                let (name, addr) = split(line[at..].strip_prefix(b"alive: ")?)?;
                let valid = (1..=MAX_NAME).contains(&name.len())
                    && !name.windows(8).any(|window| window == [0; 8])
                    && is_dialable(addr);
                let removes = at > 3 && line[at - 4..at].eq_ignore_ascii_case(b"not-");
                (valid && !removes).then(|| (name.to_vec(), addr.to_vec()))
            })
        })
    }
}

const MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns the name and the address in an `alive` or `#@failed` line.
fn node_of(line: &[u8]) -> Option<(&[u8], &[u8])> {
    if let Some(body) = line.strip_prefix(b"#@failed: ") {
        return split(split(body)?.0);
    }
    split(line.strip_prefix(b"alive: ")?)
}

fn split(body: &[u8]) -> Option<(&[u8], &[u8])> {
    let space = body.iter().rposition(|byte| *byte == b' ')?;
    Some((&body[..space], &body[space + 1..]))
}

fn clock_of(line: &[u8]) -> Option<u64> {
    let keywords: [&[u8]; 3] = [b"clock: ", b"event-clock: ", b"query-clock: "];
    let digits = keywords.iter().find_map(|keyword| line.strip_prefix(*keyword))?;
    let digits = str::from_utf8(digits).ok()?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok())?
}

/// Returns whether Serf recognises the line as a record or a comment.
fn is_record(line: &[u8]) -> bool {
    line == b"leave"
        || node_of(line).is_some()
        || clock_of(line).is_some()
        || ["#", "not-alive: "].iter().any(|keyword| line.starts_with(keyword.as_bytes()))
        || (line.starts_with(b"coordinate: ") && line.ends_with(b"}"))
}

fn is_dialable(addr: &[u8]) -> bool {
    let Some((host, port)) = str::from_utf8(addr).ok().and_then(|addr| addr.rsplit_once(':'))
    else {
        return false;
    };
    let digits = !port.is_empty() && port.len() <= 5 && port.bytes().all(|b| b.is_ascii_digit());
    let word = |text: &str| {
        !text.is_empty()
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter))
    };
    let host_fits = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(inner) => {
            let (ip, zone) = inner.split_once('%').map_or((inner, None), |(ip, z)| (ip, Some(z)));
            ip.parse::<Ipv6Addr>().is_ok() && zone.is_none_or(word)
        }
        None => host.parse::<Ipv4Addr>().is_ok() || (host.len() <= 253 && word(host)),
    };
    host_fits && digits && port.parse::<u16>().is_ok_and(|port| port > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(file: &[u8], mended: &[u8], causes: &[FindingKind]) {
        let excuse = excuse(file, false).unwrap();
        assert_eq!(excuse.unjustified, [""; 0], "{}", file.escape_ascii());
        assert_eq!(excuse.mended, mended, "{}", file.escape_ascii());
        assert!(excuse.causes.iter().eq(causes), "{:?}", excuse.causes);
    }

    #[test]
    fn a_damaged_file_is_mended_as_the_page_says() {
        use FindingKind::{
            ByteOrderMark, CarriageReturn, ClockTooHigh, Glued, Interpreted, InvalidAddress,
            Salvaged,
        };
        check(
            b" Alive:a 1.1.1.1 \nalive: b h:2\n",
            b"alive: a 1.1.1.1:2\nalive: b h:2\n",
            &[Interpreted],
        );
        check(b"alive: a 1.1.1.1:1\ntorn", b"alive: a 1.1.1.1:1\ntorn", &[]);
        check(b"clock: -1\nfoo\n", b"", &[]);
        check(b"clock: 9223372036854775809\n", b"", &[ClockTooHigh]);
        check(b"alive: a nowhere\nclock: 1\n", b"clock: 1\n", &[InvalidAddress]);
        check(b"cloalive: a 1.1.1.1:1\n", b"alive: a 1.1.1.1:1\n", &[Salvaged]);
        let failed = b"loalive: a 1.1.#@failed: b c:1 7:1\n";
        check(failed, b"alive: a 1.1.#@failed: b c:1 7:1\n", &[Salvaged]);
        let glued = b"alive: a 1.1.1.1:1\nalive: b 1.alive: a 1.1.1.1:1\n";
        check(glued, b"alive: a 1.1.1.1:1\n", &[Glued]);
        check(b"\xef\xbb\xbfclock: 1\n", b"clock: 1\n", &[ByteOrderMark]);
        check(b"leave\r\nclock: 2\n", b"leave\nclock: 2\n", &[CarriageReturn]);
        let padded = b"alive:  a h:1\n#\r\r\nnot-alive:  a\r\r\n";
        check(padded, b"alive:  a h:1\n#\r\r\nnot-alive:  a\n", &[Interpreted]);
    }
}
