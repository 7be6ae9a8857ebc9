//! A snapshot for another gossip engine. `foca` implements SWIM without I/O, and this event loop does the I/O. Three
//! nodes run on loopback; one is declared down and returns, restarts with only what its files have, and gets a new id.
//!
//! `cargo run -p snapshot-io --example foca`

use std::net::{SocketAddr, UdpSocket};
use std::{error::Error, io, io::Write, iter, path::Path, time::Duration, time::Instant};

use foca::{AccumulatingRuntime as Runtime, Config, Foca, NoCustomBroadcast};
use foca::{OwnedNotification as Heard, PostcardCodec, Timer};
use rand::{SeedableRng, rngs::StdRng};
use serde::{Deserialize, Serialize};
use snapshot_io::{Identity, Options, Rejoiner, Snapshotter};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The cluster's name begins each datagram, because a node of another cluster may have taken an old address.
const LABEL: &[u8] = b"prod\n";

/// A node for SWIM. If two have the same address, the one with the higher `life` counts. `foca` refutes suspicions with
/// 16 bits of its own, which begin at 0 for each identity and so need not be stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id {
    node: u128,
    addr: SocketAddr,
    life: u64,
}

/// Returns the name of a node in the snapshot. It is text, because raw bytes can contain a newline. It lacks the life,
/// because no event would remove the name of an earlier one.
fn name(node: u128) -> String {
    format!("{node:032x}")
}

impl foca::Identity for Id {
    type Addr = SocketAddr;
    fn renew(&self) -> Option<Self> {
        None // Other nodes must not learn of a life that a crash could undo: see `Defunct` below.
    }
    fn addr(&self) -> SocketAddr {
        self.addr
    }
    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.life > other.life
    }
}

pub(crate) struct Node {
    log: Snapshotter,
    rejoiner: Rejoiner,
    foca: Foca<Id, PostcardCodec, StdRng, NoCustomBroadcast>,
    runtime: Runtime<Id>,
    timers: Vec<(Instant, Timer<Id>)>,
    socket: UdpSocket,
}

impl Node {
    pub(crate) fn start(node: u128, addr: &str, path: &Path, seeds: &[&str]) -> Outcome<Self> {
        let (log, _) = Options::new().identity(Identity::of_node(name(node))?).open(path)?;
        let rejoiner = log.rejoin().with_seeds(seeds.iter().copied());
        let life = log.next_incarnation().wait(TIMEOUT)?;
        let config = Config { notify_down_members: true, ..Config::simple() };
        let (id, random) = (Id { node, addr: addr.parse()?, life }, StdRng::seed_from_u64(life));
        let (foca, socket) = (Foca::new(id, config, random, PostcardCodec), UdpSocket::bind(addr)?);
        socket.set_read_timeout(Some(Duration::from_millis(2)))?;
        Ok(Self { log, rejoiner, foca, runtime: Runtime::new(), timers: Vec::new(), socket })
    }

    /// Does everything that is due. It blocks only while waiting for a datagram or a new incarnation.
    fn step(&mut self) -> Outcome {
        let (now, mut packet) = (Instant::now(), [0; 1500]);
        let len = self.socket.recv(&mut packet).unwrap_or(0);
        if let Some(message) = packet[..len].strip_prefix(LABEL) {
            // A packet may come from any sender, so an invalid one is ignored.
            let _ = self.foca.handle_data(message, &mut self.runtime);
        }
        let mut due: Vec<_> = self.timers.extract_if(.., |(at, _)| *at <= now).collect();
        due.sort_by(|(_, a), (_, b)| a.cmp(b));
        due.into_iter().try_for_each(|(_, it)| self.foca.handle_timer(it, &mut self.runtime))?;
        // Each contact is dropped, and so repeated until `MemberUp` is recorded.
        while let Some(contact) = self.rejoiner.poll_contact() {
            let unknown = Id { node: 0, addr: contact.addr().parse()?, life: 0 };
            self.foca.announce(unknown, &mut self.runtime)?;
        }
        while let Some((to, message)) = self.runtime.to_send() {
            let _ = self.socket.send_to(&[LABEL, &message].concat(), to.addr);
        }
        let scheduled = iter::from_fn(|| self.runtime.to_schedule());
        self.timers.extend(scheduled.map(|(after, timer)| (now + after, timer)));
        while let Some(heard) = self.runtime.to_notify() {
            match heard {
                Heard::MemberUp(id) => _ = self.log.record_alive(name(id.node), id.addr)?,
                Heard::MemberDown(id) => _ = self.log.record_failed(name(id.node))?,
                // Another node has taken the address. No `MemberDown` comes for the old one.
                Heard::Rename(old, new) if old.node != new.node => {
                    self.log.record_gone(name(old.node))?;
                    if self.foca.iter_members().any(|member| *member.id() == new) {
                        self.log.record_alive(name(new.node), new.addr)?;
                    }
                }
                Heard::Idle => self.rejoiner.alone(), // `foca` sends it once for each isolation.
                Heard::Defunct => {
                    let life = self.log.next_incarnation().wait(TIMEOUT)?;
                    let id = Id { life, ..self.foca.identity().clone() };
                    self.foca.change_identity(id, &mut self.runtime)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn main() -> Outcome {
    run(tempfile::tempdir()?.path(), &mut io::stdout())
}

pub(crate) fn run(dir: &Path, out: &mut impl Write) -> Outcome {
    let (addr, path) = (|n| format!("127.0.67.{n}:7946"), |n| dir.join(format!("node-{n}")));
    let start = |n: u128, seeds: &[&str]| Node::start(0x0a00 + n, &addr(n), &path(n), seeds);
    let mut nodes = vec![start(1, &[])?, start(2, &[&addr(1)])?, start(3, &[&addr(1)])?];
    writeln!(out, "three nodes have found each other: {:?}", settle(&mut nodes)?)?;
    writeln!(out, "node-3 hangs, and is declared down: {:?}", settle(&mut nodes[..2])?)?;
    writeln!(out, "node-3 continues: {:?}", settle(&mut nodes)?)?;
    drop(nodes.pop());
    nodes.push(start(3, &[])?);
    writeln!(out, "node-3 restarts, and looks for {} nodes", nodes[2].rejoiner.wanted())?;
    writeln!(out, "all three are together: {:?}", settle(&mut nodes)?)?;
    drop(nodes.pop());
    nodes.push(Node::start(0x0a0a, &addr(3), &path(3), &[])?);
    writeln!(out, "node-3 restarts with a new id: {:?}", settle(&mut nodes)?)?;
    settle(&mut nodes[1..2])?;
    Ok(writeln!(out, "node-2 is cut off, and looks for {} nodes", nodes[1].rejoiner.wanted())?)
}

/// Runs the nodes until each knows exactly the others in their current lives. Returns these lives.
pub(crate) fn settle(nodes: &mut [Node]) -> Outcome<Vec<u64>> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        nodes.iter_mut().try_for_each(Node::step)?;
        let ids: Vec<_> = nodes.iter().map(|node| node.foca.identity()).collect();
        let mut known = nodes.iter().flat_map(|node| node.foca.iter_members());
        let is_complete = nodes.iter().all(|node| node.foca.num_members() == ids.len() - 1);
        if is_complete && known.all(|member| ids.contains(&member.id())) {
            return Ok(ids.iter().map(|id| id.life).collect());
        }
    }
    Err("it takes too long".into())
}
