//! A snapshot for another gossip engine. `foca` implements SWIM without I/O, and this host does the I/O. Three nodes
//! run on loopback; one is declared down and returns, and later restarts with only what its files have.
//!
//! `cargo run -p snapshot-io --example foca`

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};
use std::{error::Error, io, io::Write, path::Path};

use foca::{AccumulatingRuntime, Config, Foca, NoCustomBroadcast, OwnedNotification as Heard};
use foca::{PostcardCodec, Timer};
use rand::{SeedableRng, rngs::StdRng};
use serde::{Deserialize, Serialize};
use snapshot_io::engine::{Instant as Since, Next, Rejoin};
use snapshot_io::{Identity, Membership, Options, Snapshotter, State};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A node for SWIM. If two have the same address, the one with the higher `life` counts. `foca` refutes suspicions with
/// 16 bits of its own, which begin at 0 for each identity and so need not be stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Id {
    name: String,
    addr: SocketAddr,
    life: u64,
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

struct Node {
    log: Snapshotter,
    rejoin: Rejoin,
    foca: Foca<Id, PostcardCodec, StdRng, NoCustomBroadcast>,
    runtime: AccumulatingRuntime<Id>,
    timers: Vec<(Instant, Timer<Id>)>,
    socket: UdpSocket,
    start: Instant,
}

impl Node {
    fn start(name: &str, addr: SocketAddr, path: &Path) -> Outcome<Self> {
        let (log, _) = Options::new().identity(Identity::of_node(name)?).open(path)?;
        let id = Id { name: name.to_owned(), addr, life: log.next_incarnation().wait(TIMEOUT)? };
        let (seed, begin) = (id.life, Since::default());
        let new = |state: &State| Rejoin::new(state.rejoin_candidates(None, seed), seed, begin);
        let rejoin = log.with_state(new).with_owner(name.as_bytes());
        let config = Config { notify_down_members: true, ..Config::simple() };
        let foca = Foca::new(id, config, StdRng::seed_from_u64(seed), PostcardCodec);
        let socket = UdpSocket::bind(addr)?;
        socket.set_read_timeout(Some(Duration::from_millis(2)))?;
        let (runtime, timers) = (AccumulatingRuntime::new(), Vec::new());
        Ok(Self { log, rejoin, foca, runtime, timers, socket, start: Instant::now() })
    }

    /// Does everything that is due. It blocks only while waiting for a datagram or a new incarnation.
    fn step(&mut self) -> Outcome {
        let (now, since) = (Instant::now(), Since(self.start.elapsed()));
        let mut packet = [0; 1500];
        if let Ok((len, _)) = self.socket.recv_from(&mut packet) {
            // A packet may come from any sender, so an invalid one is ignored.
            let _ = self.foca.handle_data(&packet[..len], &mut self.runtime);
        }
        let mut due: Vec<_> = self.timers.extract_if(.., |(at, _)| *at <= now).collect();
        due.sort_by(|(_, a), (_, b)| a.cmp(b));
        for (_, timer) in due {
            self.foca.handle_timer(timer, &mut self.runtime)?;
        }
        while let Next::Try { attempt, addr, .. } = self.rejoin.poll(since) {
            let addr = str::from_utf8(addr)?.parse()?;
            self.rejoin.handle_result(since, attempt, false); // Only `MemberUp` shows a success.
            self.announce(addr)?;
        }
        while let Some((to, packet)) = self.runtime.to_send() {
            let _ = self.socket.send_to(&packet, to.addr);
        }
        while let Some((after, timer)) = self.runtime.to_schedule() {
            self.timers.push((now + after, timer));
        }
        while let Some(heard) = self.runtime.to_notify() {
            match heard {
                Heard::MemberUp(id) => {
                    self.log.record_alive(&id.name, id.addr)?;
                    self.rejoin.handle_member(since, id.name.as_bytes(), Membership::Alive);
                }
                Heard::MemberDown(id) => {
                    self.log.record_failed(&id.name)?;
                    self.rejoin.handle_member(since, id.name.as_bytes(), Membership::Failed);
                }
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

    fn announce(&mut self, addr: SocketAddr) -> Outcome {
        Ok(self.foca.announce(Id { name: String::new(), addr, life: 0 }, &mut self.runtime)?)
    }
}

fn main() -> Outcome {
    run(tempfile::tempdir()?.path(), &mut io::stdout())
}

pub(crate) fn run(dir: &Path, out: &mut impl Write) -> Outcome {
    let addr = |n| SocketAddr::from(([127, 0, 67, n], 7946));
    let start = |n| Node::start(&format!("node-{n}"), addr(n), &dir.join(format!("node-{n}")));
    let mut nodes = vec![start(1)?, start(2)?, start(3)?];
    // Only the first start uses a configured address; later ones use the files.
    nodes[1..].iter_mut().try_for_each(|node| node.announce(addr(1)))?;
    writeln!(out, "three nodes have found each other: {:?}", settle(&mut nodes)?)?;
    writeln!(out, "node-3 hangs, and is declared down: {:?}", settle(&mut nodes[..2])?)?;
    writeln!(out, "node-3 continues: {:?}", settle(&mut nodes)?)?;
    drop(nodes.pop());
    nodes.push(start(3)?);
    writeln!(out, "node-3 restarts, and looks for {} nodes", nodes[2].rejoin.wanted())?;
    Ok(writeln!(out, "all three are together: {:?}", settle(&mut nodes)?)?)
}

/// Runs the nodes until each knows exactly the others in their current lives. Returns these lives.
fn settle(nodes: &mut [Node]) -> Outcome<Vec<u64>> {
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
