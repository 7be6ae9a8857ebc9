//! An agent in a process of its own, with a network that the test can cut. It ends with its standard input.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io, thread};

use anyhow::Result;
use async_trait::async_trait;
use chitchat::transport::{RecvOutcome, SendOutcome, Socket, Transport, UdpTransport};
use chitchat::{Chitchat, ChitchatEnvelope};
use chitchat_agent::{Config, End};

/// The variable with the arguments, one on each line: directory, cluster, name, address, seconds of grace, and seeds.
pub const ARGUMENTS: &str = "CHITCHAT_TEST_AGENT";

#[tokio::main(flavor = "current_thread")]
pub async fn run(arguments: &str) -> Result<()> {
    let lines: Vec<_> = arguments.lines().collect();
    let [dir, cluster, name, addr, grace, seeds @ ..] = lines.as_slice() else {
        panic!("{lines:?}")
    };
    let config = Config {
        cluster: cluster.to_string(),
        name: name.to_string(),
        addr: addr.parse()?,
        snapshot: Path::new(dir).join(name).join("snapshot"),
        seeds: seeds.iter().map(ToString::to_string).collect(),
        grace: Duration::from_secs(grace.parse()?),
    };
    let start = async |generation| {
        let network = Network(Path::new(dir).join("cuts"));
        let chat = chitchat_agent::start(&config, generation, &network).await?;
        let (state, mut ticks) =
            (chat.chitchat(), tokio::time::interval(Duration::from_millis(100)));
        tokio::spawn(async move {
            loop {
                ticks.tick().await;
                report(&*state.lock().await);
            }
        });
        Ok(chat)
    };
    let (sender, end) = tokio::sync::oneshot::channel();
    thread::spawn(move || {
        let is_leave = io::read_to_string(io::stdin()).is_ok_and(|text| text == "leave");
        sender.send(if is_leave { End::Leave } else { End::Stop })
    });
    chitchat_agent::run(&config, start, async { end.await.unwrap() }).await
}

/// Prints the live nodes, and the names of all nodes that chitchat remembers.
fn report(chat: &Chitchat) {
    let mut live: Vec<_> = (chat.live_nodes())
        .map(|id| {
            let process = chat.node_state(id).and_then(|state| state.get("process"));
            format!("{}@{}#{}", id.node_id, id.gossip_advertise_addr, process.unwrap_or("?"))
        })
        .collect();
    live.sort();
    let known: String = chat.node_states().keys().map(|id| &*id.node_id).collect();
    println!("live {}\nknown {known}", live.join(" "));
}

/// UDP without the pairs of addresses that this file lists.
struct Network(PathBuf);

struct Port {
    socket: Box<dyn Socket>,
    cuts: PathBuf,
}

#[async_trait]
impl Transport for Network {
    async fn open(&self, addr: SocketAddr) -> Result<Box<dyn Socket>> {
        Ok(Box::new(Port { socket: UdpTransport.open(addr).await?, cuts: self.0.clone() }))
    }
}

#[async_trait]
impl Socket for Port {
    fn local_addr(&self) -> Result<SocketAddr> {
        self.socket.local_addr()
    }

    async fn send(&mut self, to: SocketAddr, message: ChitchatEnvelope) -> Result<SendOutcome> {
        println!("sent {to}");
        if fs::read_to_string(&self.cuts)?.contains(&format!("{} {to}\n", self.local_addr()?)) {
            return Ok(SendOutcome { num_bytes_sent: 0 });
        }
        self.socket.send(to, message).await
    }

    async fn recv(&mut self) -> Result<RecvOutcome> {
        self.socket.recv().await
    }
}
