//! Generates files from a seed: histories as agents write them, and random lines.

use std::collections::BTreeMap;

use snapshot_format::{MAX_BATCH, MAX_LINE, Record, Sealer, UnixMillis};

use crate::damage;
use crate::random::{Random, any_address, any_name, any_number, dialable, plain_name};

/// A generated file.
#[derive(Debug)]
pub(crate) struct Generated {
    pub(crate) bytes: Vec<u8>,
    pub(crate) kind: Kind,
}

/// How a file was generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// The file of an undisturbed agent. All readers must give the same result.
    History,
    /// Random lines of every kind, including invalid ones.
    Lines,
    /// One of the other kinds, damaged.
    Damaged,
}

impl Kind {
    pub(crate) const ALL: [Self; 3] = [Self::History, Self::Lines, Self::Damaged];

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::History => "undamaged histories",
            Self::Lines => "lines of every kind",
            Self::Damaged => "damaged files",
        }
    }
}

/// Generates the file of a seed.
pub(crate) fn file(seed: u64) -> Generated {
    let mut random = Random::new(seed);
    match random.below(10) {
        0..4 => Generated { bytes: history(&mut random), kind: Kind::History },
        4..6 => Generated { bytes: any_lines(&mut random), kind: Kind::Lines },
        _ => {
            let whole =
                if random.one_in(3) { any_lines(&mut random) } else { history(&mut random) };
            Generated { bytes: damage::damage(&mut random, whole), kind: Kind::Damaged }
        }
    }
}

/// Generates random lines. One file in 500 has a line that is too long, one in 1,000 more unsealed bytes than a batch may
/// have.
fn any_lines(random: &mut Random) -> Vec<u8> {
    let mut file = Vec::new();
    let count = random.below(24);
    let long = random.one_in(500).then(|| MAX_LINE - 1 + random.below(4));
    let run = random.one_in(1000).then_some(MAX_BATCH);
    for index in 0..count {
        if let Some(length) = long.filter(|_| index == count / 2) {
            file.extend_from_slice(random.pick(&[&b"alive: "[..], b"#", b"clock: ", b"x"]));
            let end = file.len() + length;
            file.resize(end, b'0');
            file.push(b'\n');
        }
        if let Some(length) = run.filter(|_| index == count / 3) {
            for number in 0..length / 32 {
                file.extend_from_slice(format!("alive: {} 10.0.0.1:79\n", number % 7).as_bytes());
            }
        }
        any_line(random, &mut file);
        file.push(b'\n');
    }
    if random.one_in(10) {
        similar_names(random, &mut file);
    }
    file
}

/// Adds lines about two nodes whose names differ only in a carriage return, which may also come from an editor.
fn similar_names(random: &mut Random, file: &mut Vec<u8>) {
    let lines: [&[u8]; 5] = [
        b"alive: cr\r 10.0.0.1:7946\n",
        b"alive: cr 10.0.0.2:7946\n",
        b"not-alive: cr\r\n",
        b"#@failed: cr\r 10.0.0.1:7946 1763867000000\n",
        b"not-alive: cr\r\n",
    ];
    for line in lines {
        if !random.one_in(3) {
            file.extend_from_slice(line);
        }
    }
}

pub(crate) fn any_line(random: &mut Random, file: &mut Vec<u8>) {
    let line = match random.below(20) {
        0..7 => [&b"alive: "[..], &any_name(random), b" ", &any_address(random)].concat(),
        7..10 => [&b"not-alive: "[..], &any_name(random)].concat(),
        10..13 => [&b"clock: "[..], &any_number(random)].concat(),
        13 => [&b"event-clock: "[..], &any_number(random)].concat(),
        14 => [&b"query-clock: "[..], &any_number(random)].concat(),
        15 => b"leave".to_vec(),
        16 => coordinate(random),
        17 => extension(random),
        18 => [&b"#"[..], &any_name(random)].concat(),
        _ => other(random),
    };
    file.extend_from_slice(&line);
}

fn coordinate(random: &mut Random) -> Vec<u8> {
    let choices: [&[u8]; 4] = [
        br#"coordinate: {"Vec":[0,0,0,0,0,0,0,0.5],"Error":1.5,"Adjustment":0,"Height":1e-05}"#,
        b"coordinate: {}",
        b"coordinate: ",
        b"coordinate: alive: a 1.1.1.1:1",
    ];
    random.pick(&choices).to_vec()
}

fn extension(random: &mut Random) -> Vec<u8> {
    match random.below(7) {
        0 => b"#@format: 1".to_vec(),
        1 => b"#@cluster: east".to_vec(),
        2 => b"#@node: web-1".to_vec(),
        3 => b"#@seal: 20 1763867000000 0123abcd".to_vec(),
        4 => b"#@later: alive: a 1.1.1.1:1".to_vec(),
        5 => b"#@later: x\r".to_vec(),
        _ => [
            &b"#@failed: "[..],
            &any_name(random),
            b" ",
            &any_address(random),
            b" ",
            &any_number(random),
        ]
        .concat(),
    }
}

fn other(random: &mut Random) -> Vec<u8> {
    let choices: [&[u8]; 18] = [
        b"",
        b" ",
        b"leave ",
        b"leave\r",
        b"LEAVE",
        b"alive: ",
        b"alive: web-1",
        b"alive:a 1.1.1.1:1",
        b"Alive: a 1.1.1.1:1",
        b" alive: a 1.1.1.1:1",
        b"not-alive:a",
        b"clock:5",
        b"clock: 5alive: late 10.0.0.4:7946",
        b"alive: torn 10.0.alive: late 10.0.0.5:7946",
        b"not-alive: not-alive: a",
        b"\0\0\0\0\0\0\0\0alive: behind 10.0.0.6:7946",
        b"\0alive: behind 10.0.0.6:7946",
        b"prev-clock: 3",
    ];
    random.pick(&choices).to_vec()
}

/// Generates the file of several sessions of agents, the first of which may be of our recorder.
fn history(random: &mut Random) -> Vec<u8> {
    let mut history = History::default();
    let sessions = 1 + random.below(4);
    let ours = if random.one_in(2) { random.below(sessions + 1) } else { 0 };
    for session in 0..sessions {
        let sealing = session < ours;
        if session == 0 && sealing {
            history.lines.extend_from_slice(b"#@format: 1\n");
            if random.one_in(3) {
                history.lines.extend_from_slice(b"#@cluster: east\n#@node: web-1\n");
            }
            history.seal();
        } else if session > 0 && !sealing && random.one_in(3) {
            history.compact();
        }
        history.session(random, sealing);
    }
    history.file
}

#[derive(Default)]
struct History {
    file: Vec<u8>,
    /// The lines of the current batch, in the part that our recorder writes.
    lines: Vec<u8>,
    alive: BTreeMap<Vec<u8>, Vec<u8>>,
    clocks: [u64; 3],
}

impl History {
    /// Adds the lines of a session.
    fn session(&mut self, random: &mut Random, sealing: bool) {
        for _ in 0..random.below(14) {
            self.event(random, sealing);
            if !sealing {
                self.file.append(&mut self.lines);
            } else if random.one_in(3) {
                self.seal();
            }
        }
        if random.one_in(3) {
            self.lines.extend_from_slice(b"leave\n");
            let clock = self.clocks[0] + random.below(3) as u64;
            if clock > 0 {
                self.clocks[0] = clock;
                self.lines.extend_from_slice(format!("clock: {clock}\n").as_bytes());
            }
        }
        if sealing { self.seal() } else { self.file.append(&mut self.lines) }
    }

    fn event(&mut self, random: &mut Random, sealing: bool) {
        match random.below(12) {
            0..5 => {
                let (name, addr) = (plain_name(random), dialable(random));
                self.add(&[b"alive: ", &name, b" ", &addr]);
                self.alive.insert(name, addr);
                self.tick(random, 0, "clock");
            }
            5..7 => {
                let count = self.alive.len().max(1);
                let Some(name) = self.alive.keys().nth(random.below(count)).cloned() else {
                    return;
                };
                let addr = self.alive.remove(&name).unwrap_or_default();
                self.add(&[b"not-alive: ", &name]);
                if sealing && random.one_in(2) {
                    let at = format!(" {}", 1_763_867_000_000 + random.below(100_000));
                    self.add(&[b"#@failed: ", &name, b" ", &addr, at.as_bytes()]);
                }
                self.tick(random, 0, "clock");
            }
            7..9 => self.tick(random, 1, "event-clock"),
            9 => self.tick(random, 2, "query-clock"),
            10 => self.add(&[b"# a person's remark"]),
            _ => {
                let place = r#"coordinate: {"Vec":[0.1,0,0,0,0,0,0,0],"Error":1.5,"Adjustment":0,"Height":1e-05}"#;
                self.add(&[place.as_bytes()]);
            }
        }
    }

    fn tick(&mut self, random: &mut Random, which: usize, keyword: &str) {
        self.clocks[which] += 1 + random.below(20) as u64;
        self.add(&[format!("{keyword}: {}", self.clocks[which]).as_bytes()]);
    }

    /// Compacts the file as Serf does: it writes the nodes and all three clocks, even if they are 0.
    fn compact(&mut self) {
        self.file.clear();
        for (name, addr) in self.alive.clone() {
            self.add(&[b"alive: ", &name, b" ", &addr]);
        }
        let [clock, event, query] = self.clocks;
        self.add(&[
            format!("clock: {clock}\nevent-clock: {event}\nquery-clock: {query}").as_bytes()
        ]);
        self.file.append(&mut self.lines);
    }

    fn add(&mut self, parts: &[&[u8]]) {
        self.lines.extend(parts.iter().copied().flatten());
        self.lines.push(b'\n');
    }

    fn seal(&mut self) {
        if self.lines.is_empty() {
            return;
        }
        let mut sealer = Sealer::new();
        sealer.update(&self.lines);
        self.file.append(&mut self.lines);
        Record::Seal(sealer.seal(UnixMillis(1_763_867_000_000))).encode(&mut self.file);
    }
}

#[cfg(test)]
mod tests {
    use snapshot_engine::Mode;

    use super::*;
    use crate::view::{View, read};

    #[test]
    fn both_modes_read_histories_alike_without_findings() {
        let mut sealed = 0;
        for made in (0..2000).map(file).filter(|made| made.kind == Kind::History) {
            for rejoin in [false, true] {
                let (serf, _) = read(&made.bytes, Mode::Serf, rejoin).unwrap();
                let (ours, report) = read(&made.bytes, Mode::Hardened, rejoin).unwrap();
                assert_eq!(View::from(&serf), View::from(&ours), "{}", made.bytes.escape_ascii());
                assert!(report.findings.is_empty(), "{}", made.bytes.escape_ascii());
                sealed += u64::from(report.is_sealed());
            }
        }
        assert!(sealed > 100, "{sealed}");
    }
}
