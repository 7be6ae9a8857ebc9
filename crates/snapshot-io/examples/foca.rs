//! A snapshot for another gossip engine. `foca` implements SWIM without I/O, and this event loop does the I/O.
//! It keeps clusters apart, but neither encrypts nor authenticates its datagrams.
//!
//! `cargo run -p snapshot-io --example foca`

#[path = "foca/scenario.rs"]
pub(crate) mod scenario;

use std::net::{SocketAddr, ToSocketAddrs, UdpSocket};
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{error::Error, io, iter, path::Path};

use foca::{AccumulatingRuntime as Runtime, Config, Foca, NoCustomBroadcast};
use foca::{OwnedNotification as Heard, PostcardCodec, Timer};
use rand::{SeedableRng, rngs::StdRng};
use serde::{Deserialize, Serialize};
use snapshot_io::{Identity, Options, Rejoiner, Snapshotter};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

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
pub(crate) fn name(node: u128) -> String {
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
        // Without the second field, old gossip about a dead node would replace its successor.
        (self.life, self.node) > (other.life, other.node)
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
        let identity = Identity::of_node(name(node))?.in_cluster("prod")?;
        let (log, _) = Options::new().identity(identity).open(path)?;
        let rejoiner = log.rejoin().with_seeds(seeds.iter().copied());
        let life = next_life(&log, 0);
        let config = Config { notify_down_members: true, ..Config::simple() };
        let (id, random) = (Id { node, addr: addr.parse()?, life }, StdRng::seed_from_u64(life));
        let (foca, socket) = (Foca::new(id, config, random, PostcardCodec), UdpSocket::bind(addr)?);
        socket.set_read_timeout(Some(Duration::from_millis(2)))?;
        Ok(Self { log, rejoiner, foca, runtime: Runtime::new(), timers: Vec::new(), socket })
    }

    /// Does everything that is due. It blocks only for a datagram, a new incarnation or the address of a host name.
    pub(crate) fn step(&mut self) -> Outcome {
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
            for addr in contact.addr().to_socket_addrs().into_iter().flatten() {
                self.foca.announce(Id { node: 0, addr, life: 0 }, &mut self.runtime)?;
            }
        }
        while let Some((to, message)) = self.runtime.to_send() {
            let _ = self.socket.send_to(&[LABEL, &message].concat(), to.addr);
        }
        let scheduled = iter::from_fn(|| self.runtime.to_schedule());
        self.timers.extend(scheduled.map(|(after, timer)| (now + after, timer)));
        let has_news = self.runtime.backlog() > 0;
        while let Some(heard) = self.runtime.to_notify() {
            match heard {
                // Another node has taken the address, so the old one never returns.
                Heard::Rename(old, new) if old.node != new.node => {
                    _ = self.log.record_gone(name(old.node));
                }
                Heard::Defunct => {
                    let life = next_life(&self.log, self.foca.identity().life);
                    let id = Id { life, ..self.foca.identity().clone() };
                    self.foca.change_identity(id, &mut self.runtime)?;
                }
                _ => {}
            }
        }
        if has_news {
            // A node that has moved is in the set twice for a while, and its newest life must come last.
            let mut live: Vec<_> = self.foca.iter_members().map(foca::Member::id).collect();
            live.sort_by_key(|id| id.life);
            // A peer chooses its address, so one that cannot be stored must not end this node.
            _ = self.log.record_members(live.iter().map(|id| (name(id.node), id.addr)));
        }
        Ok(())
    }
}

/// Returns a life above `last`. If the disk is full or hangs, the Unix time takes the place of a stored number.
fn next_life(log: &Snapshotter, last: u64) -> u64 {
    let stored = log.next_incarnation_above(last).wait(Duration::from_secs(5));
    stored.unwrap_or_else(|_| UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().max(last + 1))
}

fn main() -> Outcome {
    scenario::run(tempfile::tempdir()?.path(), &mut io::stdout())
}
