//! Finds faults in an agent's view of its cluster that are not damage to the file.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::ops::ControlFlow;

use foldhash::fast::FixedState;
use serde::Serialize;
use serfsnap_files::archive;
use serfsnap_files::failure::Failure;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::output::escape::{self, count, shown_name};
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::from_end;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::{Reader, Rules};
use serfsnap_files::system::files;
use snapshot_engine::State;
use snapshot_format::{Addr, Name, Record};

use crate::diagnosis::known::Replaced;
use crate::diagnosis::peers::MAX_ALIASES;
use crate::diagnosis::probe::Answers;
use crate::diagnosis::startup::{Startup, repair_command};

/// A fault that needs action, and the command that fixes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fault {
    pub kind: Kind,
    /// A sentence in which all text from files is escaped.
    pub text: String,
    /// A shell command, or `None` if a person must decide.
    pub fix: Option<Command>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// A clock so high that the agent ignores new events.
    PoisonedClock,
    /// Another name has the agent's own address.
    OwnAddress,
    /// Several agents come from one disk image.
    Clones,
    /// Two names have the same address.
    SameAddress,
    /// The address of a node now belongs to another agent.
    ForeignAddress,
    /// An address that the agent cannot dial because of how the file was saved.
    CarriageReturn,
    /// Several agents advertise one address.
    AdvertiseAddress,
    /// An agent encrypts its gossip with a key that the keyring does not have.
    WrongKey,
    /// Peers in damaged lines, which our reader recovers and an unmodified agent does not.
    Misread,
}

impl Fault {
    /// Returns the sentence with the command that fixes the fault.
    pub fn sentence(&self) -> String {
        match &self.fix {
            Some(fix) => format!("{}; fix: `{fix}`", self.text),
            None => self.text.clone(),
        }
    }
}

/// Finds the faults in one file.
pub fn of_file(
    argument: FileArgument<'_>,
    rules: Rules,
    reading: &Reading,
    startup: &Startup,
) -> Vec<Fault> {
    of_probed_file(argument, rules, reading, startup, &Answers::default())
}

/// Finds the faults in one file, also those that the agents at the addresses of its nodes show.
pub fn of_probed_file(
    argument: FileArgument<'_>,
    rules: Rules,
    reading: &Reading,
    startup: &Startup,
    answers: &Answers,
) -> Vec<Fault> {
    let clocks = poisoned(argument, rules, reading);
    let Startup { owner, peers, .. } = startup;
    let itself = (owner.name.as_slice(), owner.own_addr().unwrap_or_default());
    let own = own_address(argument, itself, &peers.aliases, peers.aliases_total);
    let returns = peers.first_unreachable.as_ref().filter(|(_, addr)| addr.ends_with(b"\r"));
    let returns = returns.map(|(name, addr)| windows_line_ends(argument, name, addr));
    let misread = startup.misread.clone().or(returns);
    let replaced = replaced(argument, &answers.replaced(&reading.state));
    let same = same_addresses(argument, &reading.state, startup, answers);
    clocks.into_iter().chain(own).chain(misread).chain(replaced).chain(same).collect()
}

/// Finds a clock above the highest valid time.
///
/// By Serf's rules, the state has this clock. The hardened reader reports it and keeps the last valid one.
pub(crate) fn poisoned(
    argument: FileArgument<'_>,
    rules: Rules,
    reading: &Reading,
) -> Option<Fault> {
    let highest = rules.reader.max_clock();
    let report = &reading.report;
    let (clock, kept, ignored) = Clock::ALL
        .map(|clock| {
            (clock, clock.time(reading.state.clocks()), clock.time(report.poisoned_clocks))
        })
        .into_iter()
        .find(|(_, kept, ignored)| *kept.max(ignored) > highest)?;
    // `set-clock` refuses other damage, and `repair` removes poisoned clocks, too.
    let fix = if report.has_damage_besides_poison() {
        repair_command(argument).exact()
    } else {
        set_clock(argument, clock, (kept <= highest).then_some(kept.0))
    };
    let text = format!("{clock} {} is poisoned: this agent ignores new events", kept.max(ignored));
    Some(Fault { kind: Kind::PoisonedClock, text, fix })
}

/// Returns the command that lowers a clock. Without a valid time, it has `N` as a placeholder.
pub fn set_clock(argument: FileArgument<'_>, clock: Clock, good: Option<u64>) -> Option<Command> {
    Command::new("serfsnap set-clock").number(clock.as_str(), good).file(argument.path).exact()
}

/// Reports other names at the agent's own address. `aliases` may be only the first of `total` names.
pub(crate) fn own_address(
    argument: FileArgument<'_>,
    (own, addr): (&[u8], &[u8]),
    aliases: &[Vec<u8>],
    total: usize,
) -> Option<Fault> {
    let first = shown_name(aliases.first()?);
    let (own, addr) = (shown_name(own), shown_name(addr));
    let others = match total {
        1 => format!("{first} has"),
        _ => format!("{first} and {} have", count(total as u64 - 1, "other name")),
    };
    let rest = if total > MAX_ALIASES {
        format!(" (the command removes {MAX_ALIASES} of them, so check again afterwards)")
    } else {
        String::new()
    };
    Some(Fault {
        kind: Kind::OwnAddress,
        text: format!(
            "{others} the address of {own} itself, {addr}: this agent may join itself and contact no peers{rest}"
        ),
        fix: prune(argument, aliases.iter().take(MAX_ALIASES).map(Vec::as_slice)),
    })
}

/// Lists node names as the subject of a sentence: `a and b`, or `a, b, c, d and 3 more`.
pub fn in_sentence<'a>(names: impl ExactSizeIterator<Item = &'a [u8]>) -> String {
    const MAX_NAMES: usize = 4;
    let total = names.len();
    match &names.take(MAX_NAMES).map(shown_name).collect::<Vec<_>>()[..] {
        [first @ .., last] if (2..=MAX_NAMES).contains(&total) => {
            format!("{} and {last}", first.join(", "))
        }
        first => escape::listed(first, total),
    }
}

/// Returns the command that removes nodes by name.
pub fn prune<'a>(
    argument: FileArgument<'_>,
    names: impl Iterator<Item = &'a [u8]>,
) -> Option<Command> {
    let prune =
        names.fold(Command::new("serfsnap prune"), |prune, name| prune.option("name", name));
    prune.file(argument.path).exact()
}

/// Reports a peer whose address ends in a carriage return.
pub(crate) fn windows_line_ends(argument: FileArgument<'_>, name: &[u8], addr: &[u8]) -> Fault {
    Fault {
        kind: Kind::CarriageReturn,
        text: format!(
            "the agent cannot dial {} at {}: the file was saved with Windows line ends",
            shown_name(name),
            shown_name(addr)
        ),
        fix: repair_command(argument).exact(),
    }
}

/// Reports nodes whose addresses now belong to members with other names, according to running agents.
pub fn replaced(argument: FileArgument<'_>, replaced: &[Replaced]) -> Option<Fault> {
    let first = replaced.first()?;
    let (old, new, addr) =
        (shown_name(&first.old), shown_name(&first.new), shown_name(&first.addr));
    let more = match replaced.len() - 1 {
        0 => String::new(),
        more => format!(", and {}", count(more as u64, "more such node")),
    };
    Some(Fault {
        kind: Kind::ForeignAddress,
        text: format!("{old} is outdated: its address {addr} now belongs to {new}{more}"),
        fix: prune(argument, replaced.iter().map(|replaced| replaced.old.as_slice())),
    })
}

/// Finds names with the same address, unless an agent answers there. Only one of them can be current.
fn same_addresses(
    argument: FileArgument<'_>,
    state: &State,
    startup: &Startup,
    answers: &Answers,
) -> Vec<Fault> {
    /// The maximum number of addresses that are reported.
    const MAX_LISTED: usize = 10;
    /// The maximum number of names in a command, which would otherwise grow with the file.
    const MAX_NAMES: usize = 1000;
    let own = startup.owner.own_addr();
    let repeated = repeated_addresses(state);
    let mut by_addr: HashMap<&[u8], Vec<&[u8]>> = HashMap::new();
    for (name, addr) in repeated {
        let addr: &[u8] = addr.as_bytes();
        if Some(addr) != own && answers.agent_at(addr).is_none() {
            by_addr.entry(addr).or_default().push(name.as_bytes());
        }
    }
    let mut pairs: Vec<_> = by_addr.into_iter().filter(|(_, names)| names.len() > 1).collect();
    pairs.sort_unstable();
    pairs.truncate(MAX_LISTED);
    let last = last_at(argument, &pairs.iter().map(|(addr, _)| *addr).collect::<Vec<_>>());
    let fault = |(addr, mut names): (&[u8], Vec<&[u8]>)| {
        names.sort_unstable();
        let (listed, all) =
            (in_sentence(names.iter().copied()), if names.len() == 2 { "both" } else { "all" });
        let last = last
            .as_ref()
            .map(|last| last.get(addr).map(Vec::as_slice).filter(|last| names.contains(last)));
        let newest = recorded_last(last);
        let old = |last| names.iter().copied().filter(move |name| *name != last).take(MAX_NAMES);
        Fault {
            kind: Kind::SameAddress,
            text: format!("{listed} are {all} at {}{newest}", shown_name(addr)),
            fix: last.ok().flatten().and_then(|last| prune(argument, old(last))),
        }
    };
    pairs.into_iter().map(fault).collect()
}

/// Returns the nodes that share an address, and a few others.
///
/// It uses a Bloom filter, which is much faster than a hash table of all nodes.
fn repeated_addresses(state: &State) -> Vec<(Name<'_>, Addr<'_>)> {
    /// With this many bits for each node, about one in 100 unique addresses is returned, too.
    const BITS: usize = 16;
    let words = (state.len() * BITS / 64).next_power_of_two();
    // Addresses come from the network, and a random seed prevents chosen collisions.
    let hasher = FixedState::with_seed(random_seed());
    let place = |addr: Addr<'_>| {
        let hash = hasher.hash_one(addr.as_bytes());
        let word = usize::try_from(hash >> 32).unwrap_or(0) & (words - 1);
        (word, 1_u64 << (hash & 63) | 1 << (hash >> 6 & 63))
    };
    let (mut seen, mut again) = (vec![0; words], vec![0; words]);
    state.alive().for_each(|(_, addr)| {
        let (word, bits) = place(addr);
        if seen[word] & bits == bits {
            again[word] |= bits;
        }
        seen[word] |= bits;
    });
    let is_repeated = |&(_, addr): &(Name<'_>, Addr<'_>)| {
        let (word, bits) = place(addr);
        again[word] & bits == bits
    };
    state.alive().filter(is_repeated).collect()
}

/// Says in brackets which node was recorded last at an address, or why that is unknown.
pub(crate) fn recorded_last(last: Result<Option<&[u8]>, &Failure>) -> String {
    match last {
        Ok(Some(name)) => format!(" ({} was recorded last)", shown_name(name)),
        Ok(None) => String::new(),
        Err(failure) => format!(" (the current one is unknown: {failure})"),
    }
}

/// Returns the node that was recorded last at each address. It reads the log again, from its end, unless it is a pipe.
pub(crate) fn last_at(
    argument: FileArgument<'_>,
    addrs: &[&[u8]],
) -> Result<HashMap<Vec<u8>, Vec<u8>>, Failure> {
    let mut last = HashMap::new();
    if addrs.is_empty() {
        return Ok(last);
    }
    let mut input = Input::open(argument.path(), Reader::Ours)?;
    input.silence();
    if !input.is_regular() {
        return Ok(last);
    }
    // Comparing the last bytes is much faster than parsing each line. A shorter address may be in any line.
    let end = |text: &[u8]| text.last_chunk().copied().map(u64::from_ne_bytes);
    let ends: Option<Vec<u64>> = addrs.iter().map(|addr| end(addr)).collect();
    let may_match = |line: &[u8]| {
        ends.as_ref().is_none_or(|ends| end(line).is_some_and(|end| ends.contains(&end)))
    };
    let node_at = |line: &[u8]| {
        addrs.iter().find(|addr| line.ends_with(addr))?;
        match Record::parse(line) {
            Ok(Record::Alive { name, addr }) if addrs.contains(&addr.as_bytes()) => {
                Some((addr.as_bytes().to_vec(), name.as_bytes().to_vec()))
            }
            _ => None,
        }
    };
    if input.is_utf16() || archive::member(argument.path).is_some() {
        // Only the beginning of UTF-16 shows how to convert the rest, and the system cannot open a file in an archive.
        for_each_block(&mut input, |block| {
            last.extend(block.lines.filter_map(|line| node_at(line.bytes)));
            Ok(())
        })?;
    } else {
        let each = |line: &[u8]| {
            if may_match(line)
                && let Some((addr, name)) = node_at(line)
            {
                last.entry(addr).or_insert(name);
            }
            if last.len() < addrs.len() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        };
        files::open(argument.path())
            .and_then(|mut file| from_end::lines(&mut file, each))
            .map_err(|error| Failure::at(argument.path, error).context("cannot be read again"))?;
    }
    Ok(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_node_at_an_address_is_found_in_any_encoding() {
        let log = "alive: a 10.0.0.1:1\nalive: b 10.0.0.1:1\nalive: c 10.0.0.2:1\nalive: a 10.0.0.3:1\n\
                   alive: d 110.0.0.2:1\nalive: torn 10.0.0.1:1";
        let utf16 = log.encode_utf16().flat_map(u16::to_le_bytes);
        let utf16: Vec<u8> = b"\xff\xfe".iter().copied().chain(utf16).collect();
        for bytes in [log.as_bytes(), &utf16] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(file.path(), bytes).unwrap();
            let addrs: [&[u8]; 3] = [b"10.0.0.1:1", b"10.0.0.2:1", b"10.0.0.4:1"];
            let mut last: Vec<_> = last_at(FileArgument::new(file.path().as_os_str()), &addrs)
                .unwrap()
                .into_iter()
                .map(|(addr, name)| String::from_utf8([addr, name].join(&b' ')).unwrap())
                .collect();
            last.sort_unstable();
            assert_eq!(last, ["10.0.0.1:1 b", "10.0.0.2:1 c"]);
        }
    }
}
