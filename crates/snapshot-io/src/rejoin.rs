//! Rejoining with a clock: on threads, in tasks or in the event loop of the host.

use std::sync::{Arc, Weak};
use std::task::Waker;
use std::time::{Duration, Instant};

use snapshot_engine::{Addr, Name, Next, Rejoin};

use self::isolation::Isolation;
use crate::report::Report;
use crate::report::queue::Delivery;
use crate::sync::{Condvar, Mutex, MutexGuard};
use crate::{Address, Snapshotter, time};

pub(crate) mod candidate;
mod contact;
mod isolation;
mod rejoiners;
mod status;
mod task;

pub use contact::Contact;
pub(crate) use rejoiners::Rejoiners;

/// Says which addresses to dial, so that the cluster becomes whole after a restart or a partition.
///
/// It dials every node of the snapshot that is no member, and every seed, until the node has left or is forgotten. It learns
/// the members from what its [`Snapshotter`] records, also before its creation, and ends when that leaves or closes. Use
/// [`run`](Self::run) on a thread, [`run_async`](Self::run_async) in a task, or [`poll_contact`](Self::poll_contact) in an
/// event loop.
///
/// Without a peer, a contact is due again at most 30 s after its end, and the log warns of the isolation. Once the host has had
/// a peer for five minutes, it makes at most one contact in 7 s, and fewer in a large cluster. [`Rejoin`] has the exact rules,
/// and the order of the contacts. Missing nodes are forgotten by [`failed_retention`](crate::Options::failed_retention) and
/// [`max_failed`](crate::Options::max_failed).
///
/// **The rejoiner dials old addresses, at which a node of another cluster may now listen**, and
/// [`in_cluster`](crate::Identity::in_cluster) checks only the file. So your gossip engine must refuse the nodes of other
/// clusters, by a key or a label.
///
/// ```
/// use snapshot_io::Snapshotter;
///
/// let log = Snapshotter::in_memory();
/// let rejoiner = log.rejoin();
/// log.record_alive("a", "10.0.0.1:7946")?;
/// log.record_failed("a")?;
/// rejoiner.run(|_name, addr| {
///     // The host's gossip engine dials the address here. This example ends the run instead.
///     assert_eq!(addr, "10.0.0.1:7946");
///     rejoiner.cancel();
///     false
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
    /// Takes reports without the lock of the snapshot, which a caller of the rejoiner may hold.
    reports: Arc<Delivery>,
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
    seeds: usize,
    isolation: Isolation,
    is_cancelled: bool,
}

/// What a run does next.
enum Step {
    Contact(Contact),
    /// Wait for a change, at most until this time.
    Wait(Option<snapshot_engine::Instant>),
    Done,
}

impl Snapshotter {
    /// Creates a [`Rejoiner`], at any time. The nodes whose joins were recorded in this run are members for it.
    ///
    /// Name the owner with [`Options::identity`](crate::Options::identity). Otherwise the host may contact itself, and
    /// needs two members before it dials slowly, because one of them may be the host.
    #[must_use]
    pub fn rejoin(&self) -> Rejoiner {
        self.rejoiners().add(|| {
            let now = self.now();
            let rejoin = self.with_engine(|engine| engine.rejoin(now, time::seed()));
            let (origin, lead) = (Instant::now(), now.instant.0);
            let (wakers, seeds, isolation, is_cancelled) = Default::default();
            let schedule =
                Schedule { rejoin, origin, lead, wakers, seeds, isolation, is_cancelled };
            Rejoiner(Arc::new(Shared {
                schedule: Mutex::new(schedule),
                changed: Condvar::new(),
                snapshot: Arc::downgrade(self.shared()),
                reports: Arc::clone(&self.shared().lock().reports.delivery),
            }))
        })
    }
}

impl Rejoiner {
    /// Adds the addresses of the host's configuration, for the first start and for a file whose nodes are all gone.
    ///
    /// They are contacted with an empty name, and the list may include the host's own address. A host that has a peer skips a
    /// seed while a member is recorded with the same text as its address. It still dials a host name that answers, but
    /// only every five to ten minutes, and after a member has failed.
    ///
    /// White space around a seed is ignored. An empty seed, as from a variable that is not set, is skipped and logged. A seed
    /// that is not `host:port` is logged, too, but still passed to the host, whose engine may have a default port.
    #[must_use]
    pub fn with_seeds<'a>(self, seeds: impl IntoIterator<Item = impl Into<Address<'a>>>) -> Self {
        for seed in seeds {
            let seed = seed.into();
            let seed = seed.as_bytes().trim_ascii();
            if Addr::dialable(seed).is_none() {
                self.0.reports.push(Report::OddSeed(Report::shown(seed)));
            }
            self.change(|schedule, _| {
                schedule.rejoin.add_seed(seed);
                schedule.seeds += usize::from(!seed.is_empty());
            });
        }
        self
    }

    /// Makes one contact after another, and waits while no node is missing. It returns only after a close, a leave or
    /// [`cancel`](Self::cancel), when its current contact has ended.
    ///
    /// Calls `join` with a name and an address, without holding a lock; it returns whether the contact succeeded.
    /// Several threads may run this, each with one contact at a time.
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
                    let at = at.and_then(|at| Instant::now().checked_add(schedule.time_until(at)));
                    self.0.wait(&mut schedule, at);
                }
            }
        }
    }

    /// Returns a contact that is due, without blocking. At most four are in progress at a time, but a contact no longer
    /// counts among them once its node is recorded as alive, failed or gone. At most 100 begin in a second.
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

    /// Returns the time until [`poll_contact`](Self::poll_contact) should be called again, which may be zero. Returns `None`
    /// if only an event or the end of a contact can lead to the next one.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let schedule = self.0.schedule.lock();
        schedule.rejoin.poll_timeout().map(|at| schedule.time_until(at))
    }

    /// Ends every run, and all later ones at once.
    pub fn cancel(&self) {
        self.change(|schedule, _| schedule.cancel());
    }

    fn step(&self, schedule: &mut Schedule) -> Step {
        let now = schedule.now();
        match schedule.rejoin.poll(now) {
            Next::Done => Step::Done,
            Next::Wait(at) => Step::Wait(at),
            Next::Try { attempt, name, addr } => {
                let contact = Contact::new(self.clone(), attempt, name, addr);
                let Schedule { rejoin, isolation, seeds, .. } = schedule;
                if !rejoin.has_peer()
                    && let Some(report) = isolation.handle_contact(now, rejoin.remaining(), *seeds)
                {
                    self.0.reports.push(report);
                }
                Step::Contact(contact)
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
    fn change(&self, change: impl FnOnce(&mut Schedule, snapshot_engine::Instant)) {
        self.0.change(change).into_iter().for_each(Waker::wake);
    }
}

impl Shared {
    /// Changes the schedule and wakes the threads. Returns the tasks, which the caller wakes while it holds no lock.
    #[must_use]
    fn change(&self, change: impl FnOnce(&mut Schedule, snapshot_engine::Instant)) -> Vec<Waker> {
        let mut schedule = self.schedule.lock();
        let now = schedule.now();
        change(&mut schedule, now);
        if schedule.rejoin.has_peer()
            && let Some(report) = schedule.isolation.end()
        {
            self.reports.push(report);
        }
        self.changed.notify_all();
        std::mem::take(&mut schedule.wakers)
    }

    /// Waits for a change, at most until this time.
    fn wait(&self, schedule: &mut MutexGuard<'_, Schedule>, until: Option<Instant>) {
        match until {
            Some(at) => drop(self.changed.wait_until(schedule, at)),
            None => self.changed.wait(schedule),
        }
    }
}

impl Schedule {
    fn cancel(&mut self) {
        self.rejoin.cancel();
        self.is_cancelled = true;
    }

    /// Lets the next change wake this task.
    fn register(&mut self, waker: &Waker) {
        if !self.wakers.iter().any(|other| other.will_wake(waker)) {
            self.wakers.push(waker.clone());
        }
    }

    fn now(&self) -> snapshot_engine::Instant {
        snapshot_engine::Instant(self.origin.elapsed() + self.lead)
    }

    fn time_until(&self, at: snapshot_engine::Instant) -> Duration {
        at.0.saturating_sub(self.now().0)
    }
}
