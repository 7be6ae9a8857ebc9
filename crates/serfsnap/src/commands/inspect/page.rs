//! Prints `inspect` for people.

use std::io::{self, Write};

use serfsnap_analysis::diagnosis::fault::Fault;
use serfsnap_analysis::diagnosis::probe::{self, Answers};
use serfsnap_analysis::diagnosis::startup::{self, Startup};
use serfsnap_analysis::state::content::live_bytes;
use serfsnap_analysis::state::difference::{ClockChange, Difference};
use serfsnap_analysis::state::node_status::{Change, NodeStatus};
use serfsnap_files::output::escape::{count, shown, shown_path, shown_start};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::time::utc;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::{Reader, Rules};
use snapshot_engine::{Mode, Report, State, Verdict};

use crate::sections::{clocks, findings, nodes, section};

/// The maximum number of listed differences of each kind.
const MAX_LISTED: usize = 20;

pub(crate) struct Page<'a> {
    pub(crate) argument: FileArgument<'a>,
    pub(crate) rules: Rules,
    pub(crate) reading: &'a Reading,
    /// The state by the other rules: Serf's if ours are chosen, and ours if Serf's are.
    pub(crate) other_mode: &'a State,
    /// What answers at the addresses, if requested.
    pub(crate) answers: Option<&'a Answers>,
    pub(crate) faults: &'a [Fault],
}

impl Page<'_> {
    pub(crate) fn print(&self, out: &mut Out, startup: &Startup) -> io::Result<()> {
        let Reading { state, report, .. } = self.reading;
        self.verdict(out)?;
        out.say(&rules_in_words(self.rules))?;
        let identity = &report.identity;
        for (what, text) in [("cluster", &identity.cluster), ("node", &identity.node)] {
            if let Some(text) = text {
                out.say(&format!("{what} {}", shown(text)))?;
            }
        }
        nodes(out, state, self.answers)?;
        clocks(out, state)?;
        findings(out, report)?;
        if let Some(line) = &self.reading.last_line {
            let repair = startup::repair_command(self.argument);
            let why = "it has no newline, so no agent reads it";
            section(
                out,
                "Last line",
                &format_args!("`{}`: {why}; `{repair}` keeps it", shown_start(line)),
            )?;
        }
        size(out, state, report)?;
        differences(out, self.rules.reader.mode(), state, self.other_mode)?;
        section(out, "Owner", &startup.whose(self.argument))?;
        let heading = out.paint(Tone::Heading, "If this agent starts now");
        out.say(&format!("{heading}: {}", startup.sentence_with_peers()))?;
        let next = startup.next(self.argument, report);
        // An agent recovers nothing from UTF-16, but our reader does.
        let is_salvageable = !report.is_snapshot() && !self.other_mode.is_empty();
        let repair = || startup::repair(self.argument);
        if let Some(next) = if is_salvageable { Some(repair()) } else { next } {
            out.say(&format!("{}: {next}", out.paint(Tone::Heading, "Next")))?;
        }
        if let Some(answers) = self.answers {
            probed(out, state, answers)?;
        }
        if !out.has_scrolled() {
            return Ok(());
        }
        writeln!(out)?;
        self.verdict(out)
    }

    /// Prints the verdict, and what to do about it.
    fn verdict(&self, out: &mut Out) -> io::Result<()> {
        let report = &self.reading.report;
        let tone = match report.verdict() {
            Verdict::Clean => Tone::Good,
            Verdict::Torn => Tone::Notable,
            Verdict::Damaged => Tone::Bad,
        };
        let verdict = out.paint(tone, &startup::verdict(report));
        out.say(&format!("{}: {verdict}", shown_path(self.argument.path())))?;
        for fault in self.faults {
            let heading = out.paint(Tone::Bad, "Act");
            out.say(&format!("{heading}: {}", fault.sentence()))?;
        }
        Ok(())
    }
}

fn rules_in_words(rules: Rules) -> String {
    let reader = match rules.reader {
        Reader::Ours => "read by our rules",
        Reader::Serf => "read as Serf reads",
        Reader::Consul => "read as Consul reads",
        Reader::Nomad => "read as Nomad reads",
    };
    let rejoins = if rules.rejoins() { "with" } else { "without" };
    format!("{reader}, {rejoins} rejoin_after_leave")
}

/// Prints how many of the asked nodes answered.
fn probed(out: &mut Out, state: &State, answers: &Answers) -> io::Result<()> {
    let nodes = state.alive().chain(state.failed().map(|(name, addr, _)| (name, addr)));
    let answers = nodes.filter_map(|(name, addr)| {
        let (name, addr): (&[u8], &[u8]) = (name.as_bytes(), addr.as_bytes());
        Some((name, answers.of(addr)?))
    });
    let (sentence, is_good) = probe::summary(answers);
    let heading = out.paint(Tone::Heading, "Probe");
    let sentence = out.paint(if is_good { Tone::Good } else { Tone::Bad }, &sentence);
    out.say(&format!("{heading}: {sentence}"))
}

fn size(out: &mut Out, state: &State, report: &Report) -> io::Result<()> {
    let (bytes, lines) = (count(report.bytes, "byte"), count(report.lines, "line"));
    let live = live_bytes(state);
    section(out, "Size", &format_args!("{bytes} in {lines}, {live} bytes of it live"))?;
    let Some(last) = report.last_seal else {
        return out.say("  not sealed, as Serf, Consul and Nomad write it");
    };
    let first = report.first_seal.unwrap_or(last);
    let (seals, until) = (count(report.seals, "seal"), report.sealed_until);
    out.say(&format!("  {seals} up to byte {until}, from {} to {}", utc(first), utc(last)))
}

fn differences(out: &mut Out, mode: Mode, here: &State, there: &State) -> io::Result<()> {
    let Difference { nodes, clocks } = Difference::between(here, there);
    let alive = |status| match status {
        Some(NodeStatus::Alive(addr)) => Some(addr),
        _ => None,
    };
    let (mut added, mut removed, mut moved) = (Vec::new(), Vec::new(), Vec::new());
    for Change { name, before, after } in nodes {
        match (alive(before), alive(after)) {
            (None, Some(there)) => added.push((name, there)),
            (Some(here), None) => removed.push((name, here)),
            (Some(here), Some(there)) => moved.push((name, here, there)),
            (None, None) => {}
        }
    }
    let (reader, unknown) = match mode {
        Mode::Hardened => ("Read by Serf, Consul or Nomad", here.failed_len()),
        Mode::Serf => ("Read by our rules", 0),
    };
    let is_same = added.is_empty() && removed.is_empty() && moved.is_empty();
    if is_same && clocks.is_empty() && unknown == 0 {
        return section(out, reader, &"the same");
    }
    section(out, reader, &"differently")?;
    let node = |(name, addr)| format!("{name} at {addr}");
    list(out, "also alive", added.into_iter().map(node))?;
    list(out, "not alive", removed.into_iter().map(node))?;
    let moved_to = |(name, here, there)| format!("{name} at {there} instead of {here}");
    list(out, "elsewhere", moved.into_iter().map(moved_to))?;
    let clock =
        |ClockChange { clock, before, after }| format!("{clock} {after} instead of {before}");
    list(out, "clock", clocks.into_iter().map(clock))?;
    if unknown > 0 {
        let failed = count(unknown as u64, "failed node");
        out.say(&format!("  ignored: {failed}"))?;
    }
    Ok(())
}

fn list(out: &mut Out, what: &str, items: impl ExactSizeIterator<Item = String>) -> io::Result<()> {
    let total = items.len();
    for item in items.take(MAX_LISTED) {
        writeln!(out, "{}", out.cut(&format!("  {what}: {item}")))?;
    }
    if total > MAX_LISTED {
        out.say(&format!("  {what}: {} more", total - MAX_LISTED))?;
    }
    Ok(())
}
