//! Rejoining with a clock: on threads, in tasks or in the event loop of the host.

use std::sync::{Arc, Weak};
use std::task::Waker;
use std::time::{Duration, Instant};

use snapshot_engine::{Membership, Name, Next, Rejoin};

use crate::sync::{Condvar, Mutex};
use crate::{Address, Snapshotter, time};

pub(crate) mod candidate;
mod contact;
mod rejoiners;
mod task;

pub use contact::Contact;
pub(crate) use rejoiners::Rejoiners;

/// Contacts the nodes of a snapshot, and the seeds of the host, until the cluster is complete.
///
/// Create it before the first event is recorded, so that it has the nodes of the last run. It learns the members from
/// the events that its [`Snapshotter`] records, and ends when that leaves or closes. Use [`run`](Self::run) on a
/// thread, [`run_async`](Self::run_async) in a task, or [`poll_contact`](Self::poll_contact) in an event loop.
///
/// A contact is due again at most 30 s after its end. The nodes that were alive last come first. Then they take turns with
/// the seeds and with the nodes that failed earlier, so that dead nodes delay neither; [`Rejoin`] has the rules.
/// Failed nodes are forgotten by [`failed_retention`](crate::Options::failed_retention) and
/// [`max_failed`](crate::Options::max_failed). Only the time of this run in which the host has had another member counts
/// for the retention. A node that went while the host was off stays in the file, and comes after the nodes that recent
/// runs have recorded or reached.
///
/// A node or a seed is given up after 24 hours in which the host has had a peer. Only a recorded member is a peer,
/// because a contact may reach the host itself. So a host that records no members never gives up. Call
/// [`alone`](Self::alone) after the loss of the last peer, so that the nodes that were given up are tried again.
///
/// **The rejoiner dials old addresses, at which a node of another cluster may now listen**, and
/// [`in_cluster`](crate::Identity::in_cluster) checks only the file. So your gossip engine must refuse the nodes of other
/// clusters, by a key or a label; a longer [`failed_retention`](crate::Options::failed_retention) widens that risk.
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
#[doc(alias = "handleRejoin")]
pub struct Rejoiner(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    schedule: Mutex<Schedule>,
    /// Wakes the threads that wait for a change.
    changed: Condvar,
    snapshot: Weak<crate::writer::shared::Shared>,
}

/// The data under the lock.
#[derive(Debug)]
struct Schedule {
    rejoin: Rejoin,
    origin: Instant,
    /// The time of the rejoin at `origin`. It grows if the timers of the host are ahead of the system's clock, as in tests
    /// with virtual time.
    lead: Duration,
    /// The tasks that wait for a change.
    wakers: Vec<Waker>,
}

/// What a run does next.
enum Step {
    Contact(Contact),
    /// Wait for a change, at most until this time.
    Wait(Option<snapshot_engine::Instant>),
    Done,
}

impl Snapshotter {
    /// Creates a [`Rejoiner`] for the nodes that are known now.
    ///
    /// Name the owner with [`Options::identity`](crate::Options::identity). Otherwise the host may contact itself, and
    /// the first member that is recorded does not count as another node.
    #[must_use]
    pub fn rejoin(&self) -> Rejoiner {
        let now = self.now();
        let rejoin = self.with_engine(|engine| engine.rejoin(now, time::seed()));
        let schedule =
            Schedule { rejoin, origin: Instant::now(), lead: now.instant.0, wakers: Vec::new() };
        let (schedule, snapshot) = (Mutex::new(schedule), Arc::downgrade(self.shared()));
        let rejoiner = Rejoiner(Arc::new(Shared { schedule, changed: Condvar::new(), snapshot }));
        self.rejoiners().add(&rejoiner);
        rejoiner
    }
}

impl Rejoiner {
    /// Adds the addresses of the host's configuration, for the first start and for a file whose nodes are all gone.
    ///
    /// They are contacted with an empty name. Each is tried until it has answered and another node is a member, so the
    /// list may include the host's own address. A member that is recorded with the same text as its address counts as an
    /// answer.
    #[must_use]
    pub fn with_seeds<'a>(self, seeds: impl IntoIterator<Item = impl Into<Address<'a>>>) -> Self {
        for seed in seeds {
            let seed = seed.into();
            self.change(|rejoin, _| rejoin.add_seed(seed.as_bytes()));
        }
        self
    }

    /// Contacts one node after another until each is a member, has left or was given up.
    ///
    /// Calls `join` with a name and an address, without holding a lock; it returns whether the contact succeeded.
    /// Several threads may run this, each with one contact at a time. After a leave, a close or
    /// [`cancel`](Self::cancel), it ends with its current contact.
    pub fn run(&self, mut join: impl FnMut(&[u8], &str) -> bool) {
        let mut schedule = self.0.schedule.lock();
        loop {
            match self.step(&mut schedule) {
                Step::Done => return,
                Step::Contact(contact) => {
                    drop(schedule);
                    let success = join(contact.name(), contact.addr());
                    contact.finish(success);
                    schedule = self.0.schedule.lock();
                }
                Step::Wait(at) => {
                    match at.and_then(|at| Instant::now().checked_add(schedule.time_until(at))) {
                        Some(at) => drop(self.0.changed.wait_until(&mut schedule, at)),
                        None => self.0.changed.wait(&mut schedule),
                    }
                }
            }
        }
    }

    /// Returns a contact that is due, without blocking. At most four are in progress at a time, but a contact no longer
    /// counts among them once its node is recorded as alive, failed or gone.
    ///
    /// Record all queued events first, because a call after each of many failures takes quadratic time.
    ///
    /// Call it until it returns `None`: after events were recorded, after a contact has ended, and when
    /// [`poll_timeout`](Self::poll_timeout) is over. It may return contacts again later, if a member fails.
    ///
    /// ```
    /// # let log = snapshot_io::Snapshotter::in_memory();
    /// # let mut sent = Vec::new();
    /// let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    /// // In each turn of the event loop:
    /// while let Some(contact) = rejoiner.poll_contact() {
    ///     // Send a datagram. The contact is dropped, and so repeated until its answer is recorded as a member.
    ///     sent.push(contact.addr().to_owned());
    /// }
    /// let longest_sleep = rejoiner.poll_timeout();
    /// # assert!(sent[0] == "10.0.0.9:7946" && longest_sleep.is_some());
    /// ```
    #[must_use]
    pub fn poll_contact(&self) -> Option<Contact> {
        let step = self.step(&mut self.0.schedule.lock());
        match step {
            Step::Contact(contact) => Some(contact),
            Step::Wait(_) | Step::Done => None,
        }
    }

    /// Returns the time until [`poll_contact`](Self::poll_contact) has the next contact or missing nodes to fail, which
    /// may be zero. Returns `None` if only an event or the end of a contact can lead to either.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let schedule = self.0.schedule.lock();
        schedule.rejoin.poll_timeout().map(|at| schedule.time_until(at))
    }

    /// Reports the state of a node in the host's membership, if no event of it is recorded.
    pub fn member(&self, name: &[u8], membership: Membership) {
        self.change(|rejoin, now| rejoin.handle_member(now, name, membership));
    }

    /// Reports that the host is the only member left. Start another run if the last one has ended.
    ///
    /// All seeds and nodes are tried again, including the nodes that were first recorded in this run, unless they have left
    /// or are forgotten.
    ///
    /// Each call scans the whole list of nodes, so call it once for each isolation, and not for each member that is lost.
    pub fn alone(&self) {
        self.change(Rejoin::handle_alone);
    }

    /// Ends every run, and all later ones at once.
    pub fn cancel(&self) {
        self.change(|rejoin, _| rejoin.cancel());
    }

    /// Returns the number of nodes that are still missing, without the seeds.
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.0.schedule.lock().rejoin.remaining()
    }

    fn step(&self, schedule: &mut Schedule) -> Step {
        let now = schedule.now();
        match schedule.rejoin.poll(now) {
            Next::Done => Step::Done,
            Next::Wait(at) => Step::Wait(at),
            Next::Try { attempt, name, addr } => {
                Step::Contact(Contact::new(self.clone(), attempt, name, addr))
            }
        }
    }

    /// Lets the next run contact this node early, even if the host records only changes.
    fn note_seen(&self, name: &[u8]) {
        let (Some(snapshot), Ok(name)) = (self.0.snapshot.upgrade(), Name::new(name)) else {
            return;
        };
        let mut inner = snapshot.lock();
        inner.engine.handle_seen(snapshot.now(), name);
        snapshot.wake_writer(&inner);
    }

    /// Changes the schedule, and wakes all runs.
    fn change(&self, change: impl FnOnce(&mut Rejoin, snapshot_engine::Instant)) {
        self.0.change(change).into_iter().for_each(Waker::wake);
    }
}

impl Shared {
    /// Changes the schedule and wakes the threads. Returns the tasks, which the caller wakes while it holds no lock.
    #[must_use]
    fn change(&self, change: impl FnOnce(&mut Rejoin, snapshot_engine::Instant)) -> Vec<Waker> {
        let mut schedule = self.schedule.lock();
        let now = schedule.now();
        change(&mut schedule.rejoin, now);
        self.changed.notify_all();
        std::mem::take(&mut schedule.wakers)
    }
}

impl Schedule {
    fn now(&self) -> snapshot_engine::Instant {
        snapshot_engine::Instant(self.origin.elapsed() + self.lead)
    }

    fn time_until(&self, at: snapshot_engine::Instant) -> Duration {
        at.0.saturating_sub(self.now().0)
    }
}
