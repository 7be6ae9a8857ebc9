//! The asynchronous version of `embed.rs`: events arrive through a channel, and it awaits what must be durable.
//!
//! `cargo run -p snapshot-io --example embed_tokio`

use std::io::{self, Write};
use std::{error::Error, path::Path, time::Duration};

use snapshot_io::{Event, Identity, LamportTime, Options};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// A message from the network.
enum Heard {
    Join { name: String, addr: String },
    Deploy(LamportTime),
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    run(&dir.path().join("serf.snapshot"), &mut io::stdout()).await
}

/// Runs an agent twice. After its restart it receives an old event again, and a new one late.
pub(crate) async fn run(path: &Path, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    let join = Heard::Join { name: "web-2".into(), addr: "10.0.0.2:7946".into() };
    let deploy = |time: u64| Heard::Deploy(time.into());
    live(path, vec![join, deploy(41)], out).await?;
    live(path, vec![deploy(41), deploy(43), deploy(42)], out).await
}

/// Runs the agent once, from the start of its process to the end.
async fn live(path: &Path, heard: Vec<Heard>, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    let options = Options::new().identity(Identity::of_node("web-1")?.in_cluster("prod")?);
    // This reads the file and blocks, so call it before the runtime has other work.
    let (log, _) = options.open(path)?;
    let addrs: Vec<_> = log.rejoin_candidates(16).into_iter().map(|node| node.addr).collect();
    writeln!(out, "starts and tries {addrs:?}")?;
    let (network, mut inbox) = mpsc::unbounded_channel();
    heard.into_iter().try_for_each(|message| network.send(message))?;
    drop(network);
    while let Some(heard) = inbox.recv().await {
        match heard {
            // A peer chooses its name and address, so one that cannot be stored must not end the agent.
            Heard::Join { name, addr } => _ = log.record_alive(name, addr),
            Heard::Deploy(time) if log.is_old_event(time) => {
                writeln!(out, "  has handled deploy {time}")?;
            }
            Heard::Deploy(time) => {
                // A deploy should not run twice, even after a power failure. A broken disk does not stop it.
                let durable = log.durable(log.record(Event::User(time)));
                if log.health().stale.is_none() {
                    _ = timeout(Duration::from_secs(1), durable).await;
                }
                writeln!(out, "  handles deploy {time}")?;
            }
        }
    }
    Ok(timeout(Duration::from_secs(5), log.close()).await??)
}
