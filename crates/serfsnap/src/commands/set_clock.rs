//! `set-clock`: lowers a poisoned clock.

use serfsnap_files::failure::Outcome;
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::rules::{REJOIN_SETTINGS, policy};
use snapshot_engine::{LamportTime, Report};

use crate::edit;
use crate::edit::original::{Needs, Original};
use crate::edit::plan::{Edit, Edited};
use crate::edit::target::Target;

/// Lower a poisoned clock.
///
/// If a Lamport clock is far too high, the agent ignores all new events or queries, because it takes them for old ones.
/// A single message spreads such a time through the whole cluster, so stop ALL agents and lower the clock in all files
/// before you start the first agent: a running agent sends the high time to all others.
/// A clock is never raised, because the agent would ignore every message up to the new time that it has not seen yet.
/// A damaged file is refused, unless clocks above 2^63 are its only damage.
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Comments are kept, and so are the nodes before a `leave` line.
/// The old file is kept as FILE.bak-TIME, a hard link, so nothing is copied.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
#[command(group = clap::ArgGroup::new("clocks").required(true).multiple(true))]
pub(crate) struct Args {
    /// New time for the clock of membership messages
    #[arg(long, value_name = "N", group = "clocks")]
    clock: Option<u64>,

    /// New time for the clock of user events
    #[arg(long, value_name = "N", group = "clocks")]
    event_clock: Option<u64>,

    /// New time for the clock of queries
    #[arg(long, value_name = "N", group = "clocks")]
    query_clock: Option<u64>,

    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap set-clock --event-clock 1204 /var/lib/serf/snapshot
      Show the changes; `serfsnap fleet` shows the median of the other nodes.
  systemctl stop serf && serfsnap set-clock --yes --event-clock 1204 /var/lib/serf/snapshot
      On every node of the cluster; only then start the agents again.

Exit codes: 0 lowered, or nothing to do; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    edit::run(args, &args.target)
}

impl Edit for Args {
    const NEEDS: Needs = Needs { serf_state: true, lowered_clock: false };

    /// This command repairs clocks that are too high, but no other damage.
    fn takes_damage(&self, report: &Report) -> bool {
        !report.has_damage_besides_poison()
    }

    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let mut document = original.document.clone();
        let wanted = [self.clock, self.event_clock, self.query_clock];
        for (clock, wanted) in Clock::ALL.into_iter().zip(wanted) {
            let Some(wanted) = wanted.map(LamportTime) else { continue };
            let highest = policy(false).max_clock;
            if wanted > highest {
                return Err(format!(
                    "{clock} {wanted} is still too high; the maximum is {highest}"
                ));
            }
            let [leaving, rejoining] =
                REJOIN_SETTINGS.map(|rejoins| clock.time(original.serf_state(rejoins).clocks()));
            // Without `rejoin_after_leave`, a `leave` resets the clock to 0, so the other state has the real time.
            if rejoining < wanted {
                return Err(raised(clock, rejoining, wanted));
            }
            // If the clock is not 0 in both states, it has the same value.
            if leaving > LamportTime(0) {
                document.apply(&clock.record(wanted));
            } else {
                document.apply_before_leave(&clock.record(wanted));
            }
        }
        let note = "stop all agents of the cluster and lower the clock in all files before you start one: \
                    a running agent sends the high time to all others";
        Ok(Edited { document: Some(document), notes: vec![note.to_owned()], ..Edited::default() })
    }
}

fn raised(clock: Clock, now: LamportTime, wanted: LamportTime) -> String {
    format!(
        "{clock} is {now}, and raising it to {wanted} is refused: the agent would ignore every message up to that time \
         that it has not seen yet; a running agent raises its clock by itself"
    )
}
