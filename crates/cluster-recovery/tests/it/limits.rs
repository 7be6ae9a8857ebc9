//! Files and folders beyond the limits of the readers.

use std::fs::{self, File};
use std::path::Path;

use cluster_recovery::read::{self, Settings};

use crate::raft_db::{Files, db, file, snapshot, write};
use crate::{details, wal};

#[test]
fn a_file_beyond_its_limit_is_refused_by_name() {
    let bolt = [db(&details::log(40)), snapshot(30, 1), file("peers.json", "[]")];
    check(&bolt, "state.bin", 64 << 30, "64 GiB");
    check(&bolt, "meta.json", 128 << 10, "128 KiB");
    check(&bolt, "peers.json", 1 << 20, "1 MiB");
    check(&[wal::files("torn")], ".wal", 4 << 30, "4 GiB");
}

#[test]
fn a_folder_of_configurations_has_a_limit() {
    let dir = tempfile::tempdir().unwrap();
    let add = |number| {
        let comment = format!("#{}", " ".repeat((1 << 20) - 1));
        fs::write(dir.path().join(format!("{number}.hcl")), comment).unwrap();
    };
    (0..16).for_each(add);
    assert!(Settings::read(&[dir.path().into()]).unwrap().is_empty());
    add(16);
    let error = Settings::read(&[dir.path().into()]).unwrap_err();
    assert!(error.to_string().contains("more than 16 MiB") && !error.stops_agent(), "{error}");
}

/// Makes the file whose name has this end one byte larger than its limit.
fn check(files: &[Files], end: &str, max_bytes: u64, limit: &str) {
    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("raft");
    write(&raft, files);
    read::directory(dir.path(), None).unwrap();
    let name = files.iter().flatten().map(|(name, _)| Path::new(name));
    let name = name.filter(|name| name.to_string_lossy().ends_with(end)).max().unwrap();
    File::options().write(true).open(raft.join(name)).unwrap().set_len(max_bytes + 1).unwrap();
    let error = read::directory(dir.path(), None).unwrap_err().to_string();
    let expect = format!("{end}: it has {} bytes, and the limit is {limit};", max_bytes + 1);
    assert!(error.contains(&expect), "{error}");
}
