//! Undoes recoveries of real clusters after their agents have run.

use test_support::{Cluster, Product, command, quoted, wait_until};

use crate::common::{assert_code, stderr, stdout};

const ALL: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn consul_returns_to_its_old_history() {
    check(Product::Consul);
}

#[test]
fn nomad_returns_to_its_old_history() {
    check(Product::Nomad);
}

/// s1 has its log behind a link, s2 is believed lost and comes back, and s3 was wiped.
fn check(product: Product) {
    let Some(mut cluster) = Cluster::running(product, 3, 0) else { return };
    cluster.stop(&ALL);
    let raft = cluster["s1"].raft_dir();
    shell(&cluster, &format!("mv {0} disk && ln -s \"$PWD/disk\" {0}", quoted(&raft)), 0);
    shell(&cluster, "rm -r s3 && mkdir s3 && cp -RL s1 old", 0);
    let config = cluster.write("s3-config.json", &cluster["s3"].configuration().to_string());
    let recover = format!("serfsnap recover --yes --assume-stopped --config s3={}", quoted(config));
    shell(&cluster, &format!("{recover} --lost s2,s3 s1 s3"), 0);
    start(&mut cluster, &["s1"]);
    cluster.assert_serves(&["s1", "s3"]);
    wait_until("the new history has a key", || cluster["s1"].put("undone", "yes"));
    wait_until("s3 has it", || cluster["s3"].own_copy("undone").is_some());

    let said = shell(&cluster, &undo("s1"), 2);
    assert!(said.contains("an agent still runs"), "{said}");
    cluster.assert_serves(&["s1", "s3"]);

    cluster.stop(&["s1", "s3"]);
    for name in ["s1", "s3"] {
        let said = shell(&cluster, &undo(name), 2);
        assert!(said.contains("To give up all writes since the recovery: entries "), "{said}");
        shell(&cluster, said.lines().last().unwrap(), 0);
    }
    assert!(raft.is_symlink() && !cluster["s3"].raft_dir().exists());
    shell(&cluster, "diff -r -x serfsnap-recover old s1", 0);

    // s1 and s2 are a majority, so this plan copies no log. The configuration of a test is in the directory.
    shell(&cluster, &format!("rm -r s3/etc && {recover} s1 s2 s3"), 0);
    start(&mut cluster, &["s1", "s2"]);
    cluster.assert_serves(&ALL);
    for name in ALL {
        assert_eq!(cluster[name].own_copy("undone"), None, "{name}");
    }
    cluster.stop(&ALL);
    for name in ALL {
        let said = shell(&cluster, &undo(name), 2);
        assert!(said.contains("this server has run since"), "{said}");
    }
}

/// Returns the command that undoes the last recovery of a server.
fn undo(name: &str) -> String {
    format!(
        "serfsnap recover --yes --assume-stopped --undo $(ls -d {name}/serfsnap-recover/0* | tail -n 1)"
    )
}

/// Starts these servers, and s3 once they have a leader.
fn start(cluster: &mut Cluster, first: &[&str]) {
    cluster.start(first);
    cluster.leader(first);
    cluster.start(&["s3"]);
}

#[track_caller]
fn shell(cluster: &Cluster, line: &str, code: i32) -> String {
    let line = format!("serfsnap() {{ \"$0\" \"$@\"; }}; {line}");
    let mut shell = command("sh");
    shell.args(["-c", &line, env!("CARGO_BIN_EXE_serfsnap")]).current_dir(cluster.root());
    let output = shell.output().unwrap();
    assert_code(&output, code);
    stdout(&output) + &stderr(&output)
}
