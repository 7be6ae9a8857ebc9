//! Measures how long a user event takes from the request to the application, with agents as separate processes: `cargo
//! bench -p snapshot-agent`.
//!
//! Two agents run on loopback and get one event at a time. The first figure is the time until the sending agent prints
//! the event, the second until the other one does. The second mostly consists of the engine's gossip interval.
#![expect(clippy::print_stdout, reason = "the figures are its output")]
#![expect(clippy::unwrap_used, reason = "a panic is how a measurement fails")]

#[path = "../tests/life/agent.rs"]
#[expect(dead_code, reason = "the tests use more of it")]
mod agent;
#[path = "../src/demo/agent.rs"]
#[expect(dead_code, reason = "the events are read as plain JSON")]
mod process;

use std::ffi::OsStr;
use std::time::{Duration, Instant};

use agent::Agent;

const EVENTS: usize = 200;

fn main() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = None;
    for (case, durability) in
        [("no snapshot", None), ("interval", Some("interval")), ("always", Some("always"))]
    {
        let files = ["a", "b"].map(|name| dir.path().join(format!("{name}-{case}")));
        let start = |name: &str, file, more: &[&dyn AsRef<OsStr>]| {
            let mut args = more.to_vec();
            if let Some(durability) = &durability {
                args.extend([
                    &"--durability" as &dyn AsRef<OsStr>,
                    durability,
                    &"--snapshot",
                    file,
                ]);
            }
            Agent::start(name, &args)
        };
        let a = start("a", &files[0], &[]);
        let b = start("b", &files[1], &[&"--join", &a.addr]);
        a.wait_for_join("b");
        let (mut here, mut there) = (Vec::new(), Vec::new());
        for event in 0..EVENTS {
            let payload = event.to_string();
            let sent = Instant::now();
            a.send(&payload);
            a.user_events(&payload);
            here.push(sent.elapsed());
            b.user_events(&payload);
            there.push(sent.elapsed());
        }
        let medians = [median(here), median(there)];
        let base = *first.get_or_insert(medians);
        let ratio = |at: usize| medians[at].as_secs_f64() / base[at].as_secs_f64();
        println!(
            "{case:<12} same agent {:>9.3?} (x{:.2})  other agent {:>9.3?} (x{:.2})",
            medians[0],
            ratio(0),
            medians[1],
            ratio(1)
        );
    }
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}
