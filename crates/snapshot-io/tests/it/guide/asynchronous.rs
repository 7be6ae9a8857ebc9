use std::error::Error;
use std::time::Duration;

use snapshot_io::Snapshotter;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// Contacts the nodes of the file and the seeds in a task, which ends at the latest with the snapshot.
pub fn rejoin<F>(log: &Snapshotter, seeds: &[String], contact: fn(String) -> F) -> JoinHandle<()>
where
    F: Future<Output = bool> + Send + 'static,
{
    let rejoiner = log.rejoin().with_seeds(seeds);
    tokio::spawn(async move { rejoiner.run_async(|_name, addr| contact(addr), sleep).await })
}

pub async fn shut_down(log: Snapshotter) -> Result<(), Box<dyn Error>> {
    Ok(timeout(Duration::from_secs(5), log.close()).await??)
}
