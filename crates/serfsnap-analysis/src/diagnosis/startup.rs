//! Determines the peers that the agent of a file would contact if it started now.

use serfsnap_files::output::escape::{count, cut, listed, shown_name};
use serfsnap_files::shell::{Command, Sentence};
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::Rules;
use serfsnap_files::snapshot::self_records::LogOwner;
use snapshot_engine::{Report, State, Verdict};
use snapshot_format::Name;

use crate::diagnosis::fault::Fault;
use crate::diagnosis::misread::Misread;
use crate::diagnosis::owner::{Clues, Owner, Shared, States};
use crate::diagnosis::peers::{Dialling, Peers};
use crate::diagnosis::pool::Pool;

/// The owner of a file and its peers.
pub struct Startup {
    pub owner: Owner,
    pub pool: Pool,
    pub peers: Peers,
    /// Why the agent has fewer peers than our reader finds.
    pub(crate) misread: Option<Fault>,
    /// The line of the leave, if the agent has not rejoined since and would not rejoin at a start.
    left_at: Option<u64>,
    /// The number of peers with `rejoin_after_leave`.
    rejoining: u64,
    /// The agent has no peers, but `revive` may find some in its log.
    may_revive: bool,
    /// The file has only the agent itself.
    is_alone: bool,
    /// The file has no bytes.
    is_empty: bool,
    /// What follows any advice to join: nothing, or a semicolon and the condition.
    join_condition: String,
}

impl Startup {
    pub fn new(
        argument: FileArgument<'_>,
        shared: &Shared,
        rules: Rules,
        reading: &Reading,
    ) -> Self {
        let Reading { state, report, rejoining, has_removed_nodes, .. } = reading;
        let owner = owner(argument, shared, reading);
        let pool = pool(argument, reading).unwrap_or(Pool::Serf).or_of(rules.reader);
        let dialling = Dialling::new(rules.reader, &owner, &pool);
        let peers = dialling.count(state);
        let then =
            rejoining.as_ref().map_or_else(|| peers.total(), |state| dialling.count(state).total());
        let left_at = report.left_at.filter(|_| report.left && !rules.rejoins());
        let condition = pool.join_condition_for(argument.path);
        let nodes = state.len() + state.failed_len();
        Self {
            left_at,
            rejoining: then,
            may_revive: *has_removed_nodes && peers.total() == 0 && left_at.is_none(),
            is_alone: nodes == 1 && owner.is_known() && holds(state, &owner.name),
            is_empty: report.bytes == 0,
            join_condition: condition.map(|text| format!("; {text}")).unwrap_or_default(),
            owner,
            pool,
            peers,
            misread: None,
        }
    }

    /// Counts only the peers that an unmodified agent dials, if it misreads the file.
    pub fn with_misread(self, misread: Option<Misread>) -> Self {
        match misread {
            Some(Misread { peers, fault, .. }) => Self { peers, misread: Some(fault), ..self },
            None => self,
        }
    }

    /// Returns whether the owner is known.
    pub fn knows_owner(&self) -> bool {
        self.owner.is_known()
    }

    /// Returns the number of nodes that the agent would contact.
    pub const fn candidates(&self) -> u64 {
        self.peers.total()
    }

    /// Returns the minimum number of peers. If the owner is unknown, one candidate is probably the owner itself.
    pub fn certain(&self) -> u64 {
        self.candidates().saturating_sub(u64::from(!self.knows_owner()))
    }

    /// Returns the next step, if the file needs one.
    pub fn next(&self, argument: FileArgument<'_>, report: &Report) -> Option<Sentence> {
        if !report.is_snapshot() {
            Some("name another file; this one has no records".to_owned().into())
        } else if report.verdict() == Verdict::Damaged {
            Some(repair(argument))
        } else if self.may_revive {
            let revive = Command::new("serfsnap revive").file(argument.path);
            Some(Sentence::new("", revive, " shows which peers can be restored from the log"))
        } else {
            None
        }
    }

    /// Describes the peers in a sentence.
    pub fn sentence(&self) -> String {
        let condition = &self.join_condition;
        if let Some(line) = self.left_at {
            let then = count(self.rejoining, "peer");
            return format!(
                "contacts no peers: the agent left in line {line}; with rejoin_after_leave it contacts {then}{condition}"
            );
        }
        let candidates = self.candidates();
        if candidates == 0 {
            return if self.is_alone {
                format!(
                    "contacts no peers: the file has only {} itself",
                    shown_name(&self.owner.name)
                )
            } else if self.peers.unreachable > 0 {
                let nodes = count(self.peers.unreachable, "node");
                format!("contacts no peers: the addresses of {nodes} cannot be dialled")
            } else if self.is_empty {
                format!(
                    "contacts no peers: the file is empty; restore a backup, or join the agent to a member by hand{condition}"
                )
            } else {
                "contacts no peers: the file has none".to_owned()
            };
        }
        let last = last_resort(&self.peers);
        if !self.knows_owner() {
            return format!(
                "has {candidates} candidates{last}, probably including the agent itself"
            );
        }
        format!("contacts {}{last}", count(candidates, "peer"))
    }

    /// Describes the peers in a sentence, with the names of the first few.
    pub fn sentence_with_peers(&self) -> String {
        /// The maximum width in columns of a name, so that it does not hide the rest of the line.
        const MAX_NAME: usize = 40;
        let sentence = self.sentence();
        if self.left_at.is_some() || self.peers.first.is_empty() {
            return sentence;
        }
        let mut names: Vec<_> = self
            .peers
            .first
            .iter()
            .map(|(name, _)| cut(&shown_name(name), MAX_NAME).into_owned())
            .collect();
        // The order in the file has no meaning, because the agent shuffles the nodes.
        names.sort_unstable();
        let total = usize::try_from(self.candidates()).unwrap_or(usize::MAX);
        format!("{sentence}: {}", listed(names, total))
    }

    /// Describes the owner and how it is known.
    pub fn whose(&self, argument: FileArgument<'_>) -> String {
        if !self.knows_owner() {
            return format!("unknown; name it with {}", Command::naming_owner(argument.path));
        }
        let name = shown_name(&self.owner.name);
        if self.owner.is_guess {
            let hint = Command::naming_owner(argument.path);
            return format!("{name}, a guess, because the file was compacted; name it with {hint}");
        }
        format!("{name}, {}", self.owner.by.reason())
    }
}

/// Finds the owner of a file that was read.
pub fn owner(argument: FileArgument<'_>, shared: &Shared, reading: &Reading) -> Owner {
    let Reading { state, report, rejoining, itself, .. } = reading;
    let clues = Clues { argument, shared, named: report.identity.node.as_deref() };
    let members = States([Some(state), rejoining.as_ref()].into_iter().flatten().collect());
    Owner::new(&clues, &members, || itself.clone().or_else(|| LogOwner::read(argument)))
}

/// Finds the pool of a file that was read, if its name or its ports show it.
pub(crate) fn pool(argument: FileArgument<'_>, reading: &Reading) -> Option<Pool> {
    let before_leave = reading.rejoining.as_ref().unwrap_or(&reading.state);
    Pool::of_file(argument.path, before_leave)
}

fn last_resort(peers: &Peers) -> String {
    if peers.failed == 0 {
        return String::new();
    }
    format!(" ({} alive, then {} failed as a last resort)", peers.alive, peers.failed)
}

fn holds(state: &State, name: &[u8]) -> bool {
    Name::new(name).is_ok_and(|name| state.addr_of(name).is_some())
}

/// Returns the next step for a damaged file.
pub fn repair(argument: FileArgument<'_>) -> Sentence {
    Sentence::new("", repair_command(argument), " shows what can be recovered")
}

pub fn repair_command(argument: FileArgument<'_>) -> Command {
    Command::new("serfsnap repair").file(argument.path)
}

/// Returns the verdict with its reason.
pub fn verdict(report: &Report) -> String {
    let word = report.verdict().as_str();
    verdict_reason(report).map_or_else(|| word.to_owned(), |reason| format!("{word}, {reason}"))
}

/// Returns why a file is not clean.
pub fn verdict_reason(report: &Report) -> Option<String> {
    Some(match (report.verdict(), &report.torn) {
        (Verdict::Damaged, _) => count(report.findings_total, "finding"),
        (Verdict::Torn, Some(torn)) => format!(
            "the last {} from byte {} on are an unfinished line, as in a live file or after a crash",
            count(torn.end - torn.start, "byte"),
            torn.start
        ),
        (Verdict::Torn, None) => format!(
            "the lines from byte {} on are not sealed: an agent wrote them, or a crash cut off their seal",
            report.sealed_until
        ),
        (Verdict::Clean, _) => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::fs;

    use super::*;
    use serfsnap_files::snapshot::input::Input;
    use serfsnap_files::snapshot::rules::Reader;

    const OURS: Rules = Rules::new(Reader::Ours, false);

    /// Reads a file as if it were at this path.
    fn read(path: &str, file: &str, rules: Rules) -> (Startup, Report) {
        let directory = tempfile::tempdir().unwrap();
        let real = directory.path().join("file");
        fs::write(&real, file).unwrap();
        let mut input = Input::open(real.as_os_str(), rules.reader).unwrap();
        let reading = Reading::new(&mut input, rules).unwrap();
        let argument = FileArgument::new(OsStr::new(path));
        (Startup::new(argument, &Shared::default(), rules, &reading), reading.report)
    }

    #[track_caller]
    fn check(path: &str, file: &str, rules: Rules, expect: (u64, &str)) {
        let (startup, _) = read(path, file, rules);
        assert_eq!((startup.candidates(), &*startup.sentence()), expect, "{path} {file:?}");
    }

    const AB: &str = "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n";
    const UNKNOWN: &str = "has 2 candidates, probably including the agent itself";

    #[test]
    fn the_owner_is_no_peer() {
        check("x", "clock: 1\n", OURS, (0, "contacts no peers: the file has none"));
        let only = "alive: web-1 10.0.0.1:1\n";
        check("x", only, OURS, (0, "contacts no peers: the file has only web-1 itself"));
        check("x", AB, OURS, (2, UNKNOWN));
        check("var/a/x", AB, OURS, (1, "contacts 1 peer"));
        check("b.snap", AB, OURS, (1, "contacts 1 peer"));
        check("a/b/x", AB, OURS, (1, "contacts 1 peer"));
        check("b=x", AB, OURS, (1, "contacts 1 peer"));
    }

    #[test]
    fn an_empty_file_is_named_with_the_next_step() {
        let sentence = "contacts no peers: the file is empty; restore a backup, or join the agent to a member by hand";
        check("x", "", OURS, (0, sentence));
    }

    #[test]
    fn the_next_step_is_named() {
        let check = |path: &str, file: &str, expect: Option<&str>| {
            let (startup, report) = read(path, file, OURS);
            let argument = FileArgument::new(OsStr::new(path));
            let next =
                startup.next(argument, &report).map(|next| next.to_string().replace('"', "'"));
            assert_eq!(next.as_deref(), expect, "{file:?}");
        };
        let damaged = format!("{AB}odd\n");
        check("a b", &damaged, Some("`serfsnap repair 'a b'` shows what can be recovered"));
        let lonely = "alive: a 10.0.0.1:1\n";
        check("x", lonely, None);
        check("x", &format!("{AB}not-alive: b\nleave\n{lonely}"), None);
        check(
            "-",
            &format!("{AB}not-alive: b\n"),
            Some("`serfsnap revive FILE` shows which peers can be restored from the log"),
        );
        check("x", "odd\n", Some("name another file; this one has no records"));
        check("x", AB, None);
        check("x", &format!("{AB}leave\n"), None);
    }

    #[test]
    fn failed_nodes_are_a_last_resort() {
        let file = "alive: a 10.0.0.1:1\n#@failed: b 10.0.0.2:1 5\n";
        let sentence = "contacts 1 peer (0 alive, then 1 failed as a last resort)";
        check("a", file, OURS, (1, sentence));
    }

    #[test]
    fn an_agent_that_left_contacts_no_peers() {
        let left = format!("{AB}leave\nclock: 3\n");
        let rejoins = |peers| {
            format!(
                "contacts no peers: the agent left in line 3; with rejoin_after_leave it contacts {peers}"
            )
        };
        check("a", &left, OURS, (0, &rejoins("1 peer")));
        check("x", &left, OURS, (0, &rejoins("2 peers")));
        check("x", &left, Rules::new(Reader::Ours, true), (2, UNKNOWN));
        let back = format!("{left}alive: a 10.0.0.1:1\n");
        check("a", &back, OURS, (0, "contacts no peers: the file has only a itself"));
    }

    #[test]
    fn nodes_between_two_leaves_count_only_for_agents_that_rejoin() {
        let file = format!("{AB}leave\r\nalive: c 10.0.0.3:1\nleave\n");
        let sentence = "contacts no peers: the agent left in line 5; with rejoin_after_leave it contacts 3 peers";
        check("x", &file, OURS, (0, sentence));
        let nomad = "has 3 candidates, probably including the agent itself";
        check("x", &file.replace('\r', ""), Rules::new(Reader::Nomad, true), (3, nomad));
    }

    #[test]
    fn all_blocks_of_a_long_file_count() {
        // A block has about ten thousand lines.
        let nodes: Vec<_> = (0..60_000).map(|n| format!("alive: node-{n} 10.0.0.1:1\n")).collect();
        let file = format!("{AB}leave\n{}leave\n", nodes.concat());
        let sentence = "contacts no peers: the agent left in line 60004; with rejoin_after_leave it contacts 60002 peers";
        check("x", &file, OURS, (0, sentence));
    }
}
