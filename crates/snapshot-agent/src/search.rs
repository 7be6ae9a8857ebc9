//! Searches for the nodes of the snapshot and of the configuration, as long as the agent runs.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use snapshot_io::{Membership, Rejoiner};
use tokio::sync::watch;

/// Runs a [`Rejoiner`] whenever a node is missing, and counts its contacts.
#[derive(Clone, Debug)]
pub(crate) struct Search(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    rejoiner: Rejoiner,
    /// Whether there were nodes to find at the start.
    had_nodes: bool,
    tried: AtomicU64,
    reached: AtomicU64,
    cancelled: AtomicBool,
    /// Whether the rejoiner has learnt of an isolation, and of no alive member since.
    is_alone: AtomicBool,
    changes: watch::Sender<()>,
}

/// The progress of the search for the nodes of the snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// Number of nodes that are still missing.
    pub(crate) remaining: usize,
    /// Number of contacts that have ended.
    pub(crate) tried: u64,
    /// Number of successful contacts.
    pub(crate) reached: u64,
    pub(crate) cancelled: bool,
}

impl Progress {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self { cancelled: true, .. } => "cancelled",
            Self { remaining: 0, .. } => "done",
            _ => "trying",
        }
    }
}

impl Search {
    pub(crate) fn new(rejoiner: Rejoiner) -> Self {
        Self(Arc::new(Inner {
            had_nodes: rejoiner.wanted() > 0,
            rejoiner,
            tried: AtomicU64::new(0),
            reached: AtomicU64::new(0),
            cancelled: AtomicBool::new(false),
            is_alone: AtomicBool::new(false),
            changes: watch::Sender::new(()),
        }))
    }

    /// Contacts nodes until the search is cancelled. `contact` gets a name, unless the node is a seed, and an address.
    pub(crate) async fn run<F>(self, contact: impl Fn(Option<String>, String) -> F)
    where
        F: Future<Output = bool>,
    {
        let inner = &*self.0;
        let join = |name: Vec<u8>, addr| {
            let is_seed = name.is_empty();
            let answer = contact((!is_seed).then(|| String::from_utf8_lossy(&name).into()), addr);
            async move {
                let success = answer.await;
                if !is_seed {
                    inner.tried.fetch_add(1, Ordering::Relaxed);
                    inner.reached.fetch_add(u64::from(success), Ordering::Relaxed);
                    inner.changes.send_replace(());
                }
                success
            }
        };
        let mut changes = inner.changes.subscribe();
        loop {
            inner.rejoiner.run_async(&join, tokio::time::sleep).await;
            // After a change, a node may be missing again.
            if self.progress().cancelled || changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Waits for the first successful contact, or until no node is missing. That may be the case at once, since nodes
    /// that contact us first are no longer searched for. Returns `None` without nodes, or if the search ends before.
    pub(crate) async fn settled(&self) -> Option<Progress> {
        let mut changes = self.0.had_nodes.then(|| self.0.changes.subscribe())?;
        loop {
            match self.progress() {
                progress if progress.reached > 0 || progress.remaining == 0 => {
                    return Some(progress);
                }
                Progress { cancelled: true, .. } => return None,
                _ => changes.changed().await.ok()?,
            }
        }
    }

    /// Reports the state of a node according to the engine.
    pub(crate) fn member(&self, name: &str, membership: Membership) {
        if membership == Membership::Alive {
            self.0.is_alone.store(false, Ordering::Relaxed);
        }
        self.0.rejoiner.member(name.as_bytes(), membership);
        self.0.changes.send_replace(());
    }

    /// Reports that this node is the only member left.
    ///
    /// The engine is ahead of its events, so each queued loss leads here. Only the first report of an isolation goes to
    /// the rejoiner, which scans all nodes for it.
    pub(crate) fn alone(&self) {
        if !self.0.is_alone.swap(true, Ordering::Relaxed) {
            self.0.rejoiner.alone();
            self.0.changes.send_replace(());
        }
    }

    pub(crate) fn cancel(&self) {
        self.0.cancelled.store(true, Ordering::Relaxed);
        self.0.rejoiner.cancel();
        self.0.changes.send_replace(());
    }

    pub(crate) fn progress(&self) -> Progress {
        Progress {
            remaining: self.0.rejoiner.wanted(),
            tried: self.0.tried.load(Ordering::Relaxed),
            reached: self.0.reached.load(Ordering::Relaxed),
            cancelled: self.0.cancelled.load(Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::time::Duration;

    use snapshot_io::Snapshotter;

    use super::*;

    fn search_for(nodes: &[&str]) -> Search {
        let log = Snapshotter::in_memory();
        for name in nodes {
            log.record_alive(name, "127.0.0.1:1").unwrap();
        }
        Search::new(log.rejoin())
    }

    /// Returns the number of missing nodes when the search has settled, after one of them has contacted us.
    async fn missing_after_a_contact(nodes: &[&str]) -> Option<usize> {
        let search = search_for(nodes);
        search.member("a", Membership::Alive);
        search.settled().await.map(|progress| progress.remaining)
    }

    #[tokio::test(start_paused = true)]
    async fn the_own_join_keeps_the_retries_fast_and_a_failure_resumes_them() {
        let search = search_for(&["a"]);
        search.member("own", Membership::Alive);
        let run = tokio::spawn(search.clone().run(|_, _| ready(false)));
        let tried_after = async |seconds| {
            tokio::time::sleep_until(tokio::time::Instant::now() + Duration::from_secs(seconds))
                .await;
            search.progress().tried
        };
        assert!(tried_after(14).await >= 4);
        search.member("a", Membership::Alive);
        let tried = tried_after(100).await;
        assert_eq!(tried_after(100).await, tried);
        search.member("a", Membership::Failed);
        assert!(tried_after(2).await > tried);
        search.cancel();
        run.await.unwrap();
    }

    #[test]
    fn the_rejoiner_learns_of_each_isolation_once() {
        let peers = ["a", "b", "c"];
        let search = search_for(&["a", "b", "c", "marker"]);
        let rejoiner = &search.0.rejoiner;
        // Each call of the rejoiner's `alone` makes the marker a missing node, so `wanted` shows the calls.
        let calls_for = |name, loss| {
            search.member(name, loss);
            rejoiner.member(b"marker", Membership::Alive);
            let wanted = rejoiner.wanted();
            search.alone();
            usize::from(rejoiner.wanted() > wanted)
        };
        for _ in 0..2 {
            for name in peers {
                search.member(name, Membership::Alive);
            }
            assert_eq!(peers.map(|name| calls_for(name, Membership::Failed)), [1, 0, 0]);
            assert_eq!(rejoiner.wanted(), peers.len());
            assert_eq!(peers.map(|name| calls_for(name, Membership::Gone)), [0; 3]);
        }
    }

    #[tokio::test]
    async fn a_node_that_contacts_us_first_ends_its_search() {
        assert_eq!(missing_after_a_contact(&["a"]).await, Some(0));
        assert_eq!(missing_after_a_contact(&[]).await, None);
    }
}
