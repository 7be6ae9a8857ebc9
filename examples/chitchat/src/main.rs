//! Runs an agent on Unix, and prints its members. Ctrl-C stops it, and SIGUSR1 lets it leave.
//!
//! `cargo run -- prod a 127.0.0.1:7001 a.snapshot 127.0.0.1:7002`

use std::io::{self, Write};
use std::time::Duration;

use anyhow::{Result, bail};
use chitchat::transport::UdpTransport;
use chitchat_agent::{Config, End};
use tokio::signal::ctrl_c;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    // By default, this logger panics if its own disk is full, and so does `println!`.
    tracing_subscriber::fmt().with_writer(io::stderr).log_internal_errors(false).init();
    let args: Vec<_> = std::env::args().skip(1).collect();
    let [cluster, name, addr, snapshot, seeds @ ..] = args.as_slice() else {
        bail!("usage: chitchat-agent CLUSTER NAME IP:PORT SNAPSHOT [SEED]...");
    };
    let config = Config {
        cluster: cluster.clone(),
        name: name.clone(),
        addr: addr.parse()?,
        snapshot: snapshot.into(),
        seeds: seeds.to_vec(),
        grace: Duration::from_secs(24 * 3600),
    };
    let start = async |generation| {
        let chat = chitchat_agent::start(&config, generation, &UdpTransport).await?;
        let mut live = chat.chitchat().lock().await.live_nodes_watcher();
        tokio::spawn(async move {
            while live.changed().await.is_ok() {
                let names: Vec<_> = live.borrow().keys().map(|id| id.node_id.clone()).collect();
                _ = writeln!(io::stdout(), "members: {names:?}");
            }
        });
        Ok(chat)
    };
    let mut leave = signal(SignalKind::user_defined1())?;
    let end = async {
        tokio::select! {
            _ = ctrl_c() => End::Stop,
            _ = leave.recv() => End::Leave,
        }
    };
    chitchat_agent::run(&config, start, end).await
}
