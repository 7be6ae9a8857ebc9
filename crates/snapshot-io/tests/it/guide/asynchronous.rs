use std::sync::Arc;

use snapshot_io::Snapshotter;
use tokio::task::JoinHandle;
use tokio::time::sleep;

pub trait Engine: Send + Sync + 'static {
    fn contact(&self, addr: &str) -> impl Future<Output = bool> + Send;
}

/// Dials in a task, which ends with the snapshot.
pub fn rejoin(log: &Snapshotter, seeds: &[String], engine: Arc<impl Engine>) -> JoinHandle<()> {
    let rejoiner = log.rejoin().with_seeds(seeds);
    let contact = move |_name, addr: String| {
        let engine = Arc::clone(&engine);
        async move { engine.contact(&addr).await }
    };
    tokio::spawn(async move { rejoiner.run_async(contact, sleep).await })
}
