//! Damaged files, files of other clusters, and full disks.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use test_support::Namespace;

use crate::agent::health;
use crate::cluster::Cluster;
use crate::fixture::{Fixture, skip};

#[test]
fn a_damaged_snapshot_is_used_and_its_findings_are_logged() {
    let mut fixture = Fixture::new("corrupted", 3);
    fixture.found();
    fixture.send_from_all();
    fixture.cluster.kill_all().unwrap();
    // Most of one node's file is replaced by zeros, and its end is torn.
    let path = fixture.cluster.nodes[1].snapshot.clone();
    let mut bytes = fs::read(&path).unwrap();
    let node = b"alive: n";
    let lost = bytes.windows(node.len()).position(|part| part == node).unwrap() + node.len();
    bytes[lost..][..16].fill(0);
    bytes.extend(b"alive: n0 127.0.0.1:1\nalive: n");
    fs::write(&path, bytes).unwrap();
    fixture.start_all(&[1, 0, 2], &[]);
    let log = fs::read_to_string(path.with_extension("log")).unwrap();
    for finding in ["damaged", "missing-address", "seal-mismatch"] {
        assert!(log.contains(finding), "{log}");
    }
    fixture.close("");
}

#[test]
fn the_snapshot_of_another_cluster_is_set_aside_on_request() {
    let mut fixture = Fixture::new("foreign", 4);
    for (node, cluster) in ["red", "red", "red", "blue"].into_iter().enumerate() {
        fixture.cluster.nodes[node].options =
            ["--cluster", cluster, "--on-foreign-cluster=set-aside"].map(str::to_owned).into();
    }
    // The last agent is not started yet.
    fixture.cluster.start(0, &[]).unwrap();
    let seed = fixture.cluster.nodes[0].bind;
    fixture.start_all(&[1, 2], &[seed]);
    fixture.cluster.wait_for_silence(std::time::Duration::from_secs(1)).unwrap();
    let [theirs, ours] = [2, 3].map(|node| fixture.cluster.nodes[node].snapshot.clone());
    let theirs = fs::read(theirs).unwrap();
    fs::write(&ours, &theirs).unwrap();
    fixture.cluster.start(3, &[]).unwrap();
    let health_of_ours = health(fixture.cluster.nodes[3].http.unwrap()).unwrap();
    assert_eq!(health_of_ours["rejoin"]["remaining"], 0, "{health_of_ours}");
    let others = fs::read_dir(fixture.dir.path()).unwrap().map(|entry| entry.unwrap().path());
    let kept: Vec<PathBuf> = others
        .filter(|path| *path != ours && is_beside(path, &ours))
        .filter(|path| fs::read(path).unwrap() == theirs)
        .collect();
    assert_eq!(kept.len(), 1, "{kept:?}");
    // It starts alone, and joins only with the name of the cluster.
    let is_alone = |cluster: &Cluster| cluster.nodes[3].knows.keys().eq(["n3"]);
    fixture.cluster.wait("it knows itself alone", is_alone).unwrap();
    fixture.cluster.kill(3).unwrap();
    "red".clone_into(&mut fixture.cluster.nodes[3].options[1]);
    fixture.start_all(&[3], &[seed]);
    fixture.close("");
}

/// Puts the snapshot of the third agent on a small disk. Returns `None` if the case is skipped.
fn small_disk(fixture: &mut Fixture, case: &str) -> Option<Disk> {
    let disk = Disk::new(fixture.dir.path(), "64k").inspect_err(|why| skip(case, why)).ok()?;
    fixture.cluster.nodes[2].prefix = disk.namespace.prefix();
    fixture.cluster.nodes[2].snapshot = disk.at.join("n2.snap");
    Some(disk)
}

#[test]
fn a_full_disk_affects_neither_the_agent_nor_its_cluster() {
    let mut fixture = Fixture::new("full", 3);
    let Some(disk) = small_disk(&mut fixture, "full") else { return };
    fixture.found();
    fixture.send_from_all();
    let http = fixture.cluster.nodes[2].http.unwrap();
    let is_stale = || health(http).unwrap()["status"] != "ok";
    assert!(!is_stale());
    disk.fill();
    while !is_stale() {
        fixture.send_from_all();
    }
    fixture.send_from_all();
    disk.free();
    fixture.cluster.wait("the log has healed", |_| !is_stale()).unwrap();
    fixture.cluster.kill_all().unwrap();
    fixture.start_all(&[2, 1, 0], &[]);
    fixture.close("");
}

#[test]
fn an_agent_starts_for_the_first_time_on_a_full_disk() {
    let mut fixture = Fixture::new("full-start", 3);
    let Some(disk) = small_disk(&mut fixture, "full-start") else { return };
    disk.fill();
    fixture.found();
    fixture.send_from_all();
    let http = fixture.cluster.nodes[2].http.unwrap();
    let is_stale = || health(http).unwrap()["status"] != "ok";
    assert!(is_stale());
    disk.free();
    fixture.cluster.wait("the log is written", |_| !is_stale()).unwrap();
    fixture.cluster.kill_all().unwrap();
    fixture.start_all(&[2, 1, 0], &[]);
    fixture.close("");
}

fn is_beside(path: &Path, of: &Path) -> bool {
    let name = |path: &Path| path.file_name().unwrap().to_string_lossy().into_owned();
    name(path).starts_with(&name(of)) && path.is_file()
}

/// A small file system that is mounted only for selected agents.
pub(crate) struct Disk {
    pub(crate) namespace: Namespace,
    pub(crate) at: PathBuf,
}

impl Disk {
    /// Mounts a disk of this size, such as `64k`.
    ///
    /// # Errors
    /// The reason why it cannot be mounted here.
    pub(crate) fn new(directory: &Path, size: &str) -> Result<Self, String> {
        let at = directory.join("disk");
        fs::create_dir(&at).unwrap();
        let mount = format!("mount -t tmpfs -o size={size} tmpfs \"$0\"");
        Ok(Self { namespace: Namespace::with_mounts(&mount, at.to_str().unwrap())?, at })
    }

    fn other_file(&self) -> PathBuf {
        self.namespace.path(self.at.join("other").to_str().unwrap())
    }

    /// Fills the disk as another program would.
    pub(crate) fn fill(&self) {
        let mut other = fs::File::create(self.other_file()).unwrap();
        while other.write_all(&[1; 4096]).is_ok() {}
    }

    pub(crate) fn free(&self) {
        fs::remove_file(self.other_file()).unwrap();
    }
}
