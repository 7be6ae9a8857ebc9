//! Rejoining on a thread of the host.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use snapshot_engine::{Event, Membership, Next, Rejoin};

use crate::sync::{Condvar, Mutex};
use crate::{Snapshotter, time};

/// Contacts the nodes of a snapshot until the cluster is complete: [`Rejoin`] with a clock, on threads of the host.
///
/// Create it before the first event is recorded, so that it has the nodes of the last run. It learns the members from
/// the events that its [`Snapshotter`] records.
///
/// ```
/// use snapshot_io::Snapshotter;
///
/// let log = Snapshotter::in_memory();
/// log.record_alive("a", "10.0.0.1:7946")?;
/// log.rejoin().run(|name, addr| {
///     assert_eq!(addr, "10.0.0.1:7946");
///     // The host's gossip engine contacts the address; its member events report the result.
///     log.record_alive(name, addr).is_ok()
/// });
/// # Ok::<(), snapshot_io::InvalidMember>(())
/// ```
#[derive(Clone, Debug)]
pub struct Rejoiner(Arc<Shared>);

#[derive(Debug)]
pub(crate) struct Shared {
    rejoin: Mutex<Rejoin>,
    changed: Condvar,
    origin: Instant,
}

/// The rejoiners of one snapshot that are in use.
#[derive(Debug)]
pub(crate) struct Rejoiners {
    all: Mutex<Vec<Weak<Shared>>>,
    /// Whether `all` has entries. Without any, recording an event takes no second lock.
    has_any: AtomicBool,
}

impl Rejoiners {
    pub(crate) fn new() -> Self {
        Self { all: Mutex::new(Vec::new()), has_any: AtomicBool::new(false) }
    }

    fn add(&self, rejoiner: &Rejoiner) {
        let mut all = self.all.lock();
        all.retain(|rejoiner| rejoiner.strong_count() > 0);
        all.push(Arc::downgrade(&rejoiner.0));
        self.has_any.store(true, Ordering::Relaxed);
    }

    /// Reports what events say about the host's membership.
    #[inline]
    pub(crate) fn handle_events(&self, events: &[Event<'_>]) {
        if !self.has_any.load(Ordering::Relaxed) {
            return;
        }
        for event in events {
            let (member, membership) = match event {
                Event::MemberJoin(member) | Event::MemberUpdate(member) => {
                    (member, Membership::Alive)
                }
                Event::MemberFailed(member) => (member, Membership::Failed),
                Event::MemberLeave(member) | Event::MemberReap(member) => {
                    (member, Membership::Gone)
                }
                _ => continue,
            };
            self.member(member.name().as_bytes(), membership);
        }
    }

    /// Reports the state of a node in the host's membership.
    pub(crate) fn member(&self, name: &[u8], membership: Membership) {
        let mut all = self.all.lock();
        all.retain(|rejoiner| {
            rejoiner.upgrade().map(|rejoiner| Rejoiner(rejoiner).member(name, membership)).is_some()
        });
        self.has_any.store(!all.is_empty(), Ordering::Relaxed);
    }
}

impl Snapshotter {
    /// Creates a [`Rejoiner`] for the nodes that are known now.
    #[must_use]
    pub fn rejoin(&self) -> Rejoiner {
        let seed = time::seed();
        let rejoin = self.with_candidates(seed, |candidates| {
            Rejoin::new(candidates, seed, snapshot_engine::Instant::default())
        });
        let rejoiner = Rejoiner(Arc::new(Shared {
            rejoin: Mutex::new(rejoin),
            changed: Condvar::new(),
            origin: Instant::now(),
        }));
        self.rejoiners().add(&rejoiner);
        rejoiner
    }
}

impl Rejoiner {
    /// Contacts one node after another until each is a member, has left or was given up, or until the run is cancelled.
    ///
    /// Calls `join` with a name and an address, without holding a lock; it returns whether the contact succeeded.
    /// Several threads may run this, each with one contact at a time.
    pub fn run(&self, mut join: impl FnMut(&[u8], &str) -> bool) {
        let mut rejoin = self.0.rejoin.lock();
        loop {
            match rejoin.poll(self.now()) {
                Next::Done => return,
                Next::Try { attempt, name, addr } => {
                    let (name, addr) = (name.to_vec(), String::from_utf8_lossy(addr).into_owned());
                    drop(rejoin);
                    let success = join(&name, &addr);
                    rejoin = self.0.rejoin.lock();
                    rejoin.handle_result(self.now(), attempt, success);
                    self.0.changed.notify_all();
                }
                Next::Wait(at) => match at.and_then(|at| self.0.origin.checked_add(at.0)) {
                    Some(at) => drop(self.0.changed.wait_until(&mut rejoin, at)),
                    None => self.0.changed.wait(&mut rejoin),
                },
            }
        }
    }

    /// Reports the state of a node in the host's membership, if no event of it is recorded.
    pub fn member(&self, name: &[u8], membership: Membership) {
        self.0.rejoin.lock().handle_member(self.now(), name, membership);
        self.0.changed.notify_all();
    }

    /// Reports that the host is the only member left. Start another run if the last one has ended.
    pub fn alone(&self) {
        self.0.rejoin.lock().handle_alone(self.now());
        self.0.changed.notify_all();
    }

    /// Ends every run after its current contact.
    pub fn cancel(&self) {
        self.0.rejoin.lock().cancel();
        self.0.changed.notify_all();
    }

    /// Returns the number of nodes that are still missing.
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.0.rejoin.lock().wanted()
    }

    fn now(&self) -> snapshot_engine::Instant {
        snapshot_engine::Instant(self.0.origin.elapsed())
    }
}
