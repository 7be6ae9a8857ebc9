//! Records the same events with our recorder and with the real library. Both files must give the same state.

use std::fmt;
use std::fs;
use std::path::Path;

use snapshot_io::Options;
use snapshot_io::sim::Stepper;

use crate::events::{self, AgentEvent};
use crate::judge::{Judge, Recording};
use crate::random::Random;
use crate::view::View;
use crate::writing::{START, policy_of};
use crate::{Outcome, hex};

/// The number of comparisons.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    pairs: u64,
    events: u64,
    departures: u64,
}

/// Returns the number of pairs of files in a run with `files` generated files.
pub(crate) const fn pairs(files: u64) -> u64 {
    let pairs = files / 200;
    if pairs < 10 { 10 } else { pairs }
}

/// Records one event stream with both.
pub(crate) fn record(judge: &mut Judge, ours: &Path, seed: u64, figures: &mut Figures) -> Outcome {
    let serf = &ours.with_extension("serf");
    let mut random = Random::new(seed);
    let mut events: Vec<AgentEvent> =
        (0..random.below(40)).map(|_| events::shared(&mut random)).collect();
    let departs = random.one_in(3);
    if departs {
        events.push(events::depart(&mut random));
    }
    let policy = policy_of(&mut random)?;
    let rejoin = policy.rejoin_after_leave;
    let options = Options::from(policy);
    let (mut stepper, _) = Stepper::open(&options, ours, START)?;
    for event in &events {
        event.record_as_serf(|event| stepper.record(event))?;
        if random.one_in(4) {
            stepper.engine().request_sync();
            stepper.run();
        }
    }
    stepper.engine().request_sync();
    stepper.run();
    let recording = Recording {
        path: serf.to_str().ok_or("the path of the temporary directory is not UTF-8")?.to_owned(),
        // Serf loses the `leave` if it compacts the file after it. Our recorder does not, so this case is excluded.
        min_compact_size: if departs { 1 << 30 } else { 1 },
        events: events.iter().filter_map(AgentEvent::for_serf).collect(),
    };
    judge.record(&recording, rejoin)?;
    // After a leave, our recorder rewrites the file for its own setting, so only that one is compared.
    let settings = [false, true].into_iter().filter(|setting| !departs || *setting == rejoin);
    for setting in settings {
        let files = [fs::read(ours)?, fs::read(serf)?];
        let mut views: Vec<View> = Vec::new();
        for file in &files {
            let mut view = judge.replay(file, setting)?.view;
            if departs && !setting {
                // Our recorder repeats the clock after a `leave`; Serf writes it only when it rises.
                view.clock = 0;
            }
            views.push(view);
        }
        if views[0] != views[1] {
            let [ours, serf] = files.map(|file| hex::encode(&file));
            let text = format!("ours {}; Serf {}: {ours} {serf}", views[0], views[1]);
            return Err(text.into());
        }
    }
    figures.pairs += 1;
    figures.events += events.len() as u64;
    figures.departures += u64::from(departs);
    Ok(fs::remove_file(serf)?)
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>9}  pairs of files from the same events, 0 differ", self.pairs)?;
        writeln!(f, "{:>9}    events, {} leaves", self.events, self.departures)?;
        Ok(())
    }
}
