//! Finds the peers that an unmodified agent loses in a damaged file.
//!
//! Our reader corrects Windows line ends, UTF-16 and typing mistakes. Serf, Consul and Nomad do not: in a file that
//! Notepad has saved, they find no address that they can dial. A verdict by our reader alone would miss that.

use std::collections::HashSet;

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::{Reader, Rules};
use snapshot_engine::{Mode, State, Verdict};

use crate::diagnosis::fault::{Fault, Kind, in_sentence, windows_line_ends};
use crate::diagnosis::owner::Shared;
use crate::diagnosis::peers::{Dial, Dialling, Peers};
use crate::diagnosis::pool::Pool;
use crate::diagnosis::startup::{self, repair_command};

/// The beginning of each file that this project writes.
const FORMAT_LINE: &[u8] = b"#@format:";

/// What an unmodified agent loses until its file is repaired.
#[derive(Clone)]
pub struct Misread {
    /// The names of the peers that it cannot dial.
    pub(crate) lost: HashSet<Vec<u8>>,
    /// The peers that it still dials.
    pub(crate) peers: Peers,
    pub(crate) fault: Fault,
}

/// Reads a file to its end by these rules. If they are ours, also finds out whether its agent loses peers.
pub fn read_by_rules(
    input: &mut Input,
    argument: FileArgument<'_>,
    shared: &Shared,
    rules: Rules,
) -> Result<(Reading, Option<Misread>), Failure> {
    match rules.reader.mode() {
        Mode::Hardened => read(input, argument, shared, rules),
        Mode::Serf => Ok((Reading::new(input, rules)?, None)),
    }
}

/// Returns what [`read_by_rules`] finds, for a file that was already read in both modes.
pub fn compare(
    input: &Input,
    argument: FileArgument<'_>,
    shared: &Shared,
    rules: Rules,
    reading: &Reading,
    other_mode: &State,
) -> Option<Misread> {
    let is_suspect =
        rules.reader == Reader::Ours && may_be_misread(input, argument, rules, reading);
    is_suspect.then(|| Misread::new(argument, shared, reading, other_mode)).flatten()
}

/// Reads a file to its end, and finds out whether its agent loses peers.
///
/// If so, the reading is that of our reader, which every reader gets after `repair`.
pub(crate) fn read(
    input: &mut Input,
    argument: FileArgument<'_>,
    shared: &Shared,
    rules: Rules,
) -> Result<(Reading, Option<Misread>), Failure> {
    // A pipe cannot be read again, so both readers get it at once.
    if !input.is_regular() && rules.reader == Reader::Ours {
        let (ours, serf) = Reading::with_other_mode(input, rules)?;
        let misread = compare(input, argument, shared, rules, &ours, &serf);
        return Ok((ours, misread));
    }
    let reading = Reading::new(input, rules)?;
    if !input.is_regular() || !may_be_misread(input, argument, rules, &reading) {
        return Ok((reading, None));
    }
    // The type of the file has been checked. Only UTF-16 must be converted for our reader.
    let mut again = if input.is_utf16() || input.is_raw_utf16() {
        Input::open(argument.path(), Reader::Ours)?
    } else {
        Input::of_any_kind(argument.path())?
    };
    again.silence();
    let mut our_rules = rules;
    our_rules.reader = Reader::Ours;
    let (ours, serf) = Reading::with_other_mode(&mut again, our_rules)?;
    Ok(match Misread::new(argument, shared, &ours, &serf) {
        Some(misread) => (ours, Some(misread)),
        None => (reading, None),
    })
}

/// Returns whether an unmodified agent reads this file, and may read it differently from our reader.
fn may_be_misread(
    input: &Input,
    argument: FileArgument<'_>,
    rules: Rules,
    reading: &Reading,
) -> bool {
    let Reading { report, state, .. } = reading;
    let is_damaged = report.verdict() == Verdict::Damaged && report.is_snapshot();
    if rules.reader.mode() == Mode::Serf {
        // By Serf's rules, a carriage return is no damage, but a part of the address.
        let has_returns = state.alive().any(|(_, addr)| addr.as_bytes().ends_with(b"\r"));
        return is_damaged || has_returns || input.is_utf16() || input.is_raw_utf16();
    }
    // The report has the format only if a seal covers its line, and changed line ends break every seal.
    let has_format = input.head().starts_with(FORMAT_LINE);
    // Agents of this project write a format line. But so do the edits, also in the files of Consul and Nomad.
    is_damaged && (!has_format || startup::pool(argument, reading).is_some())
}

impl Misread {
    /// Compares the addresses that an unmodified agent dials after a repair with those that it dials now.
    fn new(
        argument: FileArgument<'_>,
        shared: &Shared,
        ours: &Reading,
        serf: &State,
    ) -> Option<Self> {
        let owner = startup::owner(argument, shared, ours);
        let pool = startup::pool(argument, ours).unwrap_or(Pool::Serf);
        let dialling = Dialling::new(Reader::Serf, &owner, &pool);
        // Names do not count: a line that was glued to a torn one has a wrong name, but leads to the right agent.
        let dialled: HashSet<_> = dialling.peers(serf).map(|(_, addr)| addr).collect();
        let mut lost: Vec<&[u8]> = Vec::new();
        for (name, addr) in ours.state.alive() {
            if let Dial::Peer(addr) = dialling.dial(name.as_bytes(), addr.as_bytes())
                && !dialled.contains(&addr)
            {
                lost.push(name.as_bytes());
            }
        }
        lost.sort_unstable();
        // An agent that left loses no peer now, but `rejoin_after_leave` would not help it.
        let with_return = serf
            .alive()
            .filter(|(name, addr)| {
                addr.as_bytes().ends_with(b"\r") && name.as_bytes() != owner.name
            })
            .min();
        let mut fault = match with_return {
            Some((name, addr)) => windows_line_ends(argument, name.as_bytes(), addr.as_bytes()),
            None if lost.is_empty() => return None,
            None => Fault {
                kind: Kind::Misread,
                text: format!(
                    "the agent cannot dial {}: Serf, Consul and Nomad cannot read these lines of the damaged file",
                    in_sentence(lost.iter().copied())
                ),
                fix: repair_command(argument).exact(),
            },
        };
        if owner.is_known() {
            fault.text = format!("{}: {}", shown_name(&owner.name), fault.text);
        }
        let mut peers = dialling.count(serf);
        // The agent does not even see the nodes in lines that it cannot read.
        peers.unreachable = peers.unreachable.max(lost.len() as u64);
        Some(Self { lost: lost.into_iter().map(<[u8]>::to_vec).collect(), peers, fault })
    }
}
