//! The limit for the number of servers in one plan.

use std::fs;

use crate::common::{check_in, copy_directory, corpus};

#[test]
fn more_than_128_servers_are_refused() {
    let root = tempfile::tempdir().unwrap();
    let root = &root.path().join("all");
    copy_directory(&corpus("nomad-servers"), root);
    let wiped: Vec<_> = (4..=129).map(|number| format!("s{number}")).collect();
    for name in &wiped {
        fs::create_dir(root.join(name)).unwrap();
    }
    let doctor = |wiped: &[String]| format!("doctor s1 s2 s3 {}", wiped.join(" "));
    check_in(root, &doctor(&wiped), 2, &["s129: more than 128 servers are given"]);
    check_in(root, &doctor(&wiped[1..]), 1, &["s129"]);
}
