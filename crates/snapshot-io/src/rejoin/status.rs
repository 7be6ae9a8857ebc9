//! What a rejoiner shows of its search, and the wait for a peer.

use std::future::poll_fn;
use std::task::Poll;
use std::time::{Duration, Instant};

use super::{Rejoiner, Schedule};
use crate::MetricsPage;

impl Rejoiner {
    /// Returns whether the host has recorded a member other than itself.
    ///
    /// Without an [`identity`](crate::Options::identity), that needs two members, because one of them may be the host.
    #[must_use]
    pub fn has_peer(&self) -> bool {
        self.0.schedule.lock().rejoin.has_peer()
    }

    /// Returns the number of missing nodes that are dialled, without the seeds.
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.0.schedule.lock().rejoin.remaining()
    }

    /// Returns the number of contacts that have begun, with nodes and with seeds.
    #[must_use]
    pub fn contacts(&self) -> u64 {
        self.0.schedule.lock().rejoin.attempts() as u64
    }

    /// Waits until the host [has a peer](Self::has_peer), and returns whether it has one. The wait also ends after `limit`, and
    /// at a close, a leave or [`cancel`](Self::cancel).
    ///
    /// It makes no contacts, so other threads must dial and record the members.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # let log = snapshot_io::Snapshotter::in_memory();
    /// # log.record_alive("own", "10.0.0.1:7946")?;
    /// let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    /// let (dialler, recorder) = (rejoiner.clone(), log.clone());
    /// // The host's gossip engine dials the address here, and reports the member.
    /// std::thread::spawn(move || dialler.run(|_, addr| recorder.record_alive("seed", addr).is_ok()));
    /// assert!(rejoiner.wait_for_peer(Duration::from_secs(60)));
    /// # Ok::<(), snapshot_io::InvalidMember>(())
    /// ```
    #[must_use]
    pub fn wait_for_peer(&self, limit: Duration) -> bool {
        let deadline = Instant::now().checked_add(limit);
        let mut schedule = self.0.schedule.lock();
        while schedule.awaits_peer() && deadline.is_none_or(|at| Instant::now() < at) {
            self.0.wait(&mut schedule, deadline);
        }
        schedule.rejoin.has_peer()
    }

    /// Does what [`wait_for_peer`](Self::wait_for_peer) does, in a task of any runtime. It has no time limit, and may be dropped.
    pub async fn wait_for_peer_async(&self) -> bool {
        poll_fn(|context| {
            let mut schedule = self.0.schedule.lock();
            if schedule.awaits_peer() {
                schedule.register(context.waker());
                return Poll::Pending;
            }
            Poll::Ready(schedule.rejoin.has_peer())
        })
        .await
    }
}

impl Schedule {
    const fn awaits_peer(&self) -> bool {
        !self.rejoin.has_peer() && !self.is_cancelled
    }
}

impl MetricsPage {
    /// Adds whether the host has a peer, the number of missing nodes, and the number of contacts. Each name begins with `prefix`.
    ///
    /// ```
    /// let mut page = snapshot_io::MetricsPage::new();
    /// page.rejoiner("agent", &[], &snapshot_io::Snapshotter::in_memory().rejoin());
    /// let page = page.to_string();
    /// let samples: Vec<_> = page.lines().filter(|line| !line.starts_with('#')).collect();
    /// assert_eq!(samples, ["agent_has_peer 0", "agent_rejoin_remaining 0", "agent_rejoin_contacts_total 0"]);
    /// ```
    pub fn rejoiner(&mut self, prefix: &str, labels: &[(&str, &str)], rejoiner: &Rejoiner) {
        let name = |rest| format!("{prefix}_{rest}");
        let help = "1 if the agent has a member other than itself.";
        self.gauge(&name("has_peer"), help, labels, u8::from(rejoiner.has_peer()));
        let help = "Missing nodes of the snapshot.";
        self.gauge(&name("rejoin_remaining"), help, labels, rejoiner.wanted());
        let help = "Contacts with missing nodes and with seeds.";
        self.counter(&name("rejoin_contacts_total"), help, labels, rejoiner.contacts());
    }
}
