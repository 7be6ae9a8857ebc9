//! A small agent that records events of its cluster, stops, and rejoins.
//!
//! `cargo run -p snapshot-io --example embed`

use std::io::{self, Write};
use std::{error::Error, path::Path, time::Duration};

use snapshot_io::{Event, Identity, Options};

/// A message of the gossip engine.
enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Deploy(u64),
}

fn main() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    run(&dir.path().join("serf.snapshot"), &mut io::stdout())
}

/// Runs an agent twice. After its restart it receives an old event again, and a new one late.
pub(crate) fn run(path: &Path, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    use Heard::{Deploy, Failed, Joined};
    let (web_2, web_3) = (Joined("web-2", "10.0.0.2:7946"), Joined("web-3", "10.0.0.3:7946"));
    live(path, &[web_2, web_3, Deploy(41), Failed("web-3")], out)?;
    live(path, &[Deploy(41), Deploy(43), Deploy(42)], out)
}

/// One life, from the start of the process to its end.
fn live(path: &Path, heard: &[Heard], out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    let identity = Identity::of_node("web-1")?.in_cluster("prod")?;
    let (log, _) = Options::new().identity(identity).open(path)?;
    writeln!(out, "web-1 starts at Lamport time {}", log.member_clock().increment())?;
    for node in log.rejoin_candidates(16) {
        let name = String::from_utf8_lossy(&node.name);
        let last_resort = if node.failed.is_some() { ", a last resort: it had failed" } else { "" };
        writeln!(out, "  tries {name} at {}{last_resort}", node.addr)?;
    }
    for message in heard {
        match *message {
            // A peer chooses its name and address, so one that cannot be stored must not end the agent.
            Heard::Joined(name, addr) => _ = log.record_alive(name, addr),
            Heard::Failed(name) => _ = log.record_failed(name),
            Heard::Deploy(time) => {
                let handles = if log.is_old_event(time) { "has handled" } else { "handles" };
                log.record(Event::User(time.into()));
                writeln!(out, "  {handles} deploy {time}")?;
            }
        }
    }
    Ok(log.close().wait(Duration::from_secs(5))?)
}
