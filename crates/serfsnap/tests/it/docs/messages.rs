//! Makes real agents print the messages in the table of docs/RUNBOOK.md.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::Path;

use serde_json::json;
use test_support::Release::{self, Consul, CurrentNomad, Nomad};
use test_support::{
    Agent, Cluster, KillOnDrop, Machine, Namespace, Pool, command, gossip_key, has_programs,
    in_parallel, paths_in, skip, token, unused_host, wait_until, write_file, write_old_keys,
};

use crate::common::nobody::NOBODY;
use crate::common::{append, check_in, copy_directory, run_with_input, serfsnap, start, stdout};

/// The agents, what happens to a server `s1` and a client `c1`, and what one of them then prints.
type Case = (&'static [Release], fn(&mut Cluster), &'static [&'static str]);

const EACH: &[Release] = &[Consul, Nomad, CurrentNomad];

#[rustfmt::skip]
const CASES: &[Case] = &[
    (&[Consul], lose_majority, &[
        "No cluster leader", "Election timeout reached", "failed to sync remote state", "failed to make requestVote RPC",
        "Could not find address for server", "Failed to re-join any previously known node", "Unrecognized snapshot line",
    ]),
    (&[Consul], start_alone, &["no known peers, aborting election", "No known Consul servers", "Join cluster failed"]),
    (&[Consul], split_voters, &["failed to heartbeat to", "rejecting vote request"]),
    (&[Consul], list_other_voter, &["not part of stable configuration"]),
    (&[Consul], join_with_other_key, &["No installed keys could decrypt"]),
    (&[Consul], join_without_key, &[
        "Remote state is encrypted and encryption is not configured",
        "Encryption is configured but remote state is not encrypted",
    ]),
    (&[Consul], confuse_ids, &["conflicting node ID", "Error while renaming Node ID"]),
    (&[Nomad, CurrentNomad], share_id, &["found duplicate ID in configuration"]),
    (&[Consul], share_name, &["Node name conflicts"]),
    (&[Consul], damage_keyring, &["Failed to configure keyring"]),
    (&[Consul], ask_other_area, &["No path to datacenter"]),
    (&[Nomad, CurrentNomad], ask_other_area, &["No path to region"]),
    (&[Consul], bootstrap_twice, &["Two nodes are in bootstrap mode"]),
    (&[Nomad, CurrentNomad], bootstrap_twice, &["peer is in bootstrap mode"]),
    (&[Consul], send_unknown_token, &["ACL not found"]),
    (EACH, |it| change_certificate(it, "0", true), &["x509: certificate has expired", "tls: bad certificate"]),
    (&[Consul, CurrentNomad], |it| change_certificate(it, "1", false), &["x509: certificate is valid for"]),
    (&[Consul, CurrentNomad], change_authority, &["x509: certificate signed by unknown authority"]),
    (&[Consul, Nomad], join_closed_port, &["Failed to join"]),
    (&[Consul], join_closed_wan_port, &["Failed to join"]),
    (&[CurrentNomad], join_closed_port, &["failed to join"]),
    (&[Nomad, CurrentNomad], move_only_server, &[OF_A_MOVE]),
    (&[Nomad, CurrentNomad], save_after_new_peer, &["cannot take snapshot now"]),
    (&[Nomad], restore_without_keys, &["no such key"]),
    (&[Consul], register_in_both_cases, &["does not match node"]),
    (&[Consul], join_other_datacenter, &["part of wrong datacenter"]),
    (&[Consul], take_port, &["address already in use"]),
    (EACH, |it| overwrite(it, "raft.db", &[1; 16384]), &["Failed to start Raft", "invalid database"]),
    (EACH, |it| overwrite(it, "peers.json", b"[{"), &["failed to parse peers.json"]),
    (&[Consul], |it| overwrite(it, "../node-id", b"1234"), &["uuid string is wrong length"]),
    (&[Consul], |it| damage_snapshots(it, |path| fs::remove_dir_all(path).unwrap()), &["log not found"]),
    (&[Consul], |it| damage_snapshots(it, |path| append(&path.join("state.bin"), "x")), &[
        "failed to load any existing snapshots", "failed to open snapshot", "CRC mismatch",
    ]),
];
/// These need the right to mount a disk.
const OF_DISKS: [&str; 4] = [
    "Failed to update snapshot",
    "no space left on device",
    "mmap too large",
    "read-only file system",
];
/// The only server of Nomad prints this at a new address.
const OF_A_MOVE: &str = "error removing server with duplicate ID";
/// These need the right to change an owner.
const OF_OWNERS: [&str; 2] = ["Please correct permissions", "node-id: permission denied"];
/// These parts of one message need a machine with systemd, so a test of the walk-through provokes them.
pub(super) const OF_NO_DIRECTORY: [&str; 2] = ["mkdir", "permission denied"];
/// These parts of one message need a deleted `raft.db`, so a test of the walk-through provokes them.
pub(super) const OF_A_DROPPED_SNAPSHOT: [&str; 2] = ["failed to open snapshot", "no such file"];
/// This needs a leader with a short log and a server that is behind, so a test of the walk-through provokes it.
pub(super) const OF_NO_SNAPSHOTS: &str = "failed to list snapshots";
/// These need the right to make a network.
const OF_ADDRESSES: [&str; 2] =
    ["cannot assign requested address", "Multiple private IPv4 addresses found"];
/// This needs both versions of Nomad.
const OF_VERSIONS: &str = "Unrecognized snapshot type";

#[test]
fn every_message_is_provoked_or_marked_as_read() {
    let page = include_str!("../../../../../docs/RUNBOOK.md");
    let table = page.split("\n## ").find(|section| section.starts_with("Messages")).unwrap();
    let cells = table.lines().filter_map(|row| row.split('|').nth(1));
    let claimed = cells.filter(|cell| !cell.contains("*read*"));
    let claimed: BTreeSet<_> =
        claimed.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    assert_eq!(
        claimed,
        CASES
            .iter()
            .flat_map(|(.., messages)| messages.iter().copied())
            .chain(OF_DISKS)
            .chain(OF_OWNERS)
            .chain(OF_NO_DIRECTORY)
            .chain(OF_A_DROPPED_SNAPSHOT)
            .chain(OF_ADDRESSES)
            .chain([OF_VERSIONS, OF_NO_SNAPSHOTS])
            .collect()
    );
}

#[test]
fn the_agents_print_the_messages() {
    if !has_programs(&["openssl"]) {
        return;
    }
    let runs = CASES.iter().flat_map(|case| case.0.iter().map(move |release| (*release, case)));
    in_parallel(runs.collect::<Vec<_>>(), 4, |(release, (_, provoke, messages))| {
        let mut cluster = Cluster::of(release, 1, usize::from(release == Consul))?;
        provoke(&mut cluster);
        for message in *messages {
            wait_for_message(&cluster, message);
        }
        Some(())
    });
}

/// Starts the server with its snapshot or its log on a full disk, then with a huge log, then on a read-only disk.
#[test]
fn an_agent_prints_the_messages_of_a_bad_disk() {
    let Some(mut cluster) = Cluster::of(Consul, 1, 0) else { return };
    let Ok(mounts) = Namespace::with_mounts("true", "").map_err(skip) else { return };
    let server = stopped(&mut cluster);
    let (log, disk) = (server.raft_dir().join("raft.db"), server.dir.join("disk"));
    fs::create_dir(&disk).unwrap();
    let disk = disk.to_str().unwrap();
    let mount = |options| mounts.run("mount", &["-t", "tmpfs", "-o", options, "tmpfs", disk]);
    mount("size=4k").unwrap();
    fs::write(mounts.path(&format!("{disk}/filler")), [0; 4096]).unwrap();
    let snapshot = server.snapshot(Pool::Lan);
    fs::remove_file(&snapshot).unwrap();
    symlink(mounts.path(&format!("{disk}/snapshot")), &snapshot).unwrap();
    server.start();
    server.daemon().wait_for_log(OF_DISKS[0]);
    server.stop();
    server.remove_snapshots();
    let bytes = fs::read(&log).unwrap();
    fs::remove_file(&log).unwrap();
    symlink(mounts.path(&format!("{disk}/raft.db")), &log).unwrap();
    assert_exits(server);
    mount("remount,size=64m").unwrap();
    fs::write(&log, bytes).unwrap();
    File::options().write(true).open(&log).unwrap().set_len(1 << 49).unwrap();
    assert_exits(server);
    assert_doctor_names(server, "truncate");
    mount("ro").unwrap();
    assert_exits(server);
    for message in OF_DISKS {
        wait_for_message(&cluster, message);
    }
}

#[test]
fn consul_starts_only_with_one_address_of_its_machine() {
    let Some(mut cluster) = Cluster::of(Consul, 1, 0) else { return };
    let Ok(network) = Machine::switch().map_err(skip) else { return };
    for address in ["10.0.1.11/24", "10.0.2.11/24"] {
        network.run("ip", &["address", "add", address, "dev", "switch"]).unwrap();
    }
    network.inside(|| {
        for (address, message) in ["10.0.1.12", "0.0.0.0"].into_iter().zip(OF_ADDRESSES) {
            cluster["s1"].configure(&json!({ "bind_addr": address }));
            assert_exits(&mut cluster["s1"]);
            wait_for_message(&cluster, message);
        }
        cluster["s1"].configure(&json!({ "bind_addr": "10.0.1.11" }));
        stopped(&mut cluster);
    });
}

#[test]
fn consul_starts_only_when_its_directory_is_its_own_again() {
    check_foreign_directory(true, 0o700, OF_OWNERS[0]);
}

#[test]
fn consul_starts_only_when_a_new_directory_is_its_own() {
    check_foreign_directory(false, 0o755, OF_OWNERS[1]);
}

/// Checks that Consul exits with this message while another user owns its directory, and serves after a `chown`.
fn check_foreign_directory(has_data: bool, mode: u32, message: &str) {
    let Some(mut cluster) = Cluster::of(Consul, 1, 0).filter(|_| has_programs(&["setpriv"])) else {
        return;
    };
    if !rustix::process::geteuid().is_root() {
        return skip("root");
    }
    if has_data {
        stopped(&mut cluster);
    }
    let config = cluster["s1"].configuration().to_string();
    let config = cluster.write("consul.json", &config);
    let server = &mut cluster["s1"];
    fs::set_permissions(&server.dir, Permissions::from_mode(mode)).unwrap();
    chown(&server.dir, Some(NOBODY), None).unwrap();
    // Without its capabilities, root is a user like any other.
    let mut consul = command("setpriv");
    consul.args([
        "--bounding-set=-all",
        "--inh-caps=-all",
        "consul",
        "agent",
        "-config-file",
        &config,
    ]);
    let output = run_with_input(&mut consul, b"");
    assert!(!output.status.success() && format!("{output:?}").contains(message), "{output:?}");

    chown(&server.dir, Some(0), None).unwrap();
    let _consul = KillOnDrop(start(&mut consul));
    if has_data {
        wait_until("the server has its data", || {
            server.own_copy("key").as_deref() == Some("value")
        });
    }
    wait_until("a leader accepts a write", || server.put("after", "value"));
}

#[test]
fn an_older_nomad_gets_the_data_only_after_its_upgrade() {
    let Some(mut cluster) = Cluster::of(CurrentNomad, 2, 0).filter(|_| Nomad.can_run()) else {
        return;
    };
    cluster.form();
    cluster.stop(&["s1", "s2"]);
    fs::remove_dir_all(cluster["s2"].raft_dir()).unwrap();
    let recover = "recover --yes --assume-stopped --any-order --lost s2 s1 s2";
    check_in(
        cluster.root(),
        recover,
        0,
        &["s2.global may not load the data with an older version"],
    );
    cluster.start(&["s1"]);
    cluster["s2"].release = Nomad;
    cluster.start(&["s2"]);
    wait_for_message(&cluster, OF_VERSIONS);
    cluster.kill(&["s2"]);
    cluster["s2"].release = CurrentNomad;
    cluster.start(&["s2"]);
    cluster.assert_serves(&["s1", "s2"]);
}

#[test]
fn a_server_with_a_damaged_id_returns_while_the_others_serve() {
    let Some(mut cluster) = Cluster::running(Consul.product(), 3, 0) else { return };
    cluster.kill(&["s3"]);
    fs::write(cluster["s3"].node_id_file(), "1234").unwrap();
    assert_exits(&mut cluster["s3"]);
    cluster.assert_serves(&["s1", "s2"]);
    add_as_returning(&mut cluster, "s3", "s1");
    cluster.assert_serves(&["s1", "s2", "s3"]);
    wait_until("the server votes with its new id", || {
        let peers = cluster["s1"].run(&["operator", "raft", "list-peers"]);
        peers.lines().any(|row| row.contains(&cluster["s3"].node_id()) && row.contains("true"))
    });
}

fn wait_for_message(cluster: &Cluster, message: &str) {
    wait_until(&format!("an agent prints {message:?}"), || {
        let mut logs =
            paths_in(cluster.root()).into_iter().filter_map(|path| fs::read_to_string(path).ok());
        logs.any(|log| log.contains(message))
    });
}

fn serve(server: &mut Agent) {
    server.start();
    wait_until("a leader accepts a write", || server.put("key", "value"));
}

/// Returns the server, stopped after a write.
fn stopped(cluster: &mut Cluster) -> &mut Agent {
    let server = &mut cluster["s1"];
    serve(server);
    server.stop();
    server
}

fn assert_exits(server: &mut Agent) {
    server.spawn();
    assert!(!server.becomes_ready(), "the agent starts");
}

/// Checks that the next step of the table leads on: `doctor` objects, and names this.
fn assert_doctor_names(server: &Agent, words: &str) {
    let output = serfsnap().arg("doctor").arg(&server.dir).output().unwrap();
    assert!(!output.status.success() && stdout(&output).contains(words), "{output:?}");
}

fn overwrite(cluster: &mut Cluster, file: &str, bytes: &[u8]) {
    let server = stopped(cluster);
    fs::write(server.raft_dir().join(file), bytes).unwrap();
    assert_exits(server);
    assert_doctor_names(server, file.trim_start_matches("../"));
}

fn damage_snapshots(cluster: &mut Cluster, damage: fn(&Path)) {
    stopped(cluster);
    // That moves all entries of the log into a snapshot.
    cluster.write_peers(&["s1"]);
    let server = stopped(cluster);
    for snapshot in paths_in(server.raft_dir().join("snapshots")) {
        damage(&snapshot);
    }
    assert_exits(server);
    assert_doctor_names(server, "snapshot");
}

fn join_closed_port(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    let setting = json!({ "start_join": [format!("{}:1", server.addr)] });
    server.configure_server(server.product.choose(&setting, &json!({ "server_join": setting })));
    server.spawn();
    server.wait_for_exit();
}

/// The server exits with `start_join_wan`, and serves with `retry_join_wan`.
fn join_closed_wan_port(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    let closed = [format!("{}:1", server.addr)];
    server.configure(&json!({ "start_join_wan": closed }));
    assert_exits(server);
    wait_for_message(cluster, "Failed to join");
    cluster["s1"].configure(&json!({ "start_join_wan": null, "retry_join_wan": closed }));
    serve(&mut cluster["s1"]);
}

fn join_other_datacenter(cluster: &mut Cluster) {
    cluster.start(&["s1"]);
    let settings = json!({ "datacenter": "other", "start_join": [cluster["s1"].addr] });
    cluster["c1"].configure(&settings);
    cluster["c1"].spawn();
    cluster["c1"].wait_for_exit();
    cluster["c1"].configure(&json!({ "datacenter": null }));
    serve(&mut cluster["c1"]);
}

fn move_only_server(cluster: &mut Cluster) {
    let server = stopped(cluster);
    server.addr = unused_host().to_string();
    server.start();
    server.daemon().wait_for_log(OF_A_MOVE);
    server.stop();
    assert_doctor_names(server, "--map");
}

fn take_port(cluster: &mut Cluster) {
    let _other = TcpListener::bind(cluster["s1"].raft_addr()).unwrap();
    assert_exits(&mut cluster["s1"]);
}

/// Gives the stopped server these voters, of which `c1` never runs.
fn set_voters(cluster: &mut Cluster, voters: &[&str]) {
    stopped(cluster);
    fs::write(cluster["c1"].node_id_file(), token(1)).unwrap();
    cluster["s1"].write_peers(&voters.iter().map(|name| &cluster[name]).collect::<Vec<_>>());
}

fn lose_majority(cluster: &mut Cluster) {
    set_voters(cluster, &["s1", "c1"]);
    let lines = format!("odd\nalive: c1 {}\n", cluster["c1"].gossip_addr());
    append(&cluster["s1"].snapshot(Pool::Lan), &lines);
    cluster.start(&["s1"]);
}

fn list_other_voter(cluster: &mut Cluster) {
    set_voters(cluster, &["c1"]);
    cluster.start(&["s1"]);
}

fn start_alone(cluster: &mut Cluster) {
    cluster["s1"].configure(&json!({ "bootstrap_expect": 3 }));
    let closed_port = format!("{}:1", cluster["s1"].addr);
    cluster["c1"].configure_retry_join(&json!([closed_port]));
    cluster.start(&["s1", "c1"]);
}

/// A second server fails, and returns after a `peers.json` has left it out.
fn split_voters(cluster: &mut Cluster) {
    cluster["c1"].configure(&json!({ "server": true }));
    serve(&mut cluster["s1"]);
    cluster.start(&["c1"]);
    cluster["c1"].wait_join(&cluster["s1"]);
    wait_until("both vote", || cluster["c1"].voters().len() == 2);
    let leader = cluster.leader(&["s1", "c1"]);
    cluster.kill(&[if leader == "s1" { "c1" } else { "s1" }]);
    wait_for_message(cluster, "failed to heartbeat to");
    cluster.kill(&[leader]);
    cluster.write_peers(&["s1"]);
    for agent in &cluster.agents {
        fs::remove_dir_all(agent.dir.join("serf")).unwrap();
    }
    serve(&mut cluster["s1"]);
    cluster.start(&["c1"]);
}

fn join_with_other_key(cluster: &mut Cluster) {
    cluster["s1"].configure(&json!({ "encrypt": gossip_key() }));
    cluster["c1"].configure(&json!({ "encrypt": gossip_key() }));
    cluster.start(&["s1", "c1"]);
    assert!(!cluster["c1"].join(&cluster["s1"]));
}

fn join_without_key(cluster: &mut Cluster) {
    cluster["s1"].configure(&json!({ "encrypt": gossip_key() }));
    cluster.start(&["s1", "c1"]);
    assert!(!cluster["c1"].join(&cluster["s1"]));
    assert!(!cluster["s1"].join(&cluster["c1"]));
}

/// The client has the id of the server, and a node with another id registers under the server's name.
fn confuse_ids(cluster: &mut Cluster) {
    serve(&mut cluster["s1"]);
    fs::copy(cluster["s1"].node_id_file(), cluster["c1"].node_id_file()).unwrap();
    cluster.start(&["c1"]);
    let server = &cluster["s1"];
    assert!(!cluster["c1"].join(server));
    wait_until("the catalog has the server", || {
        server
            .ask("GET", "/v1/health/node/s1")
            .is_some_and(|checks| checks[0]["Status"] == "passing")
    });
    let node = json!({ "Node": "s1", "ID": token(1), "Address": cluster["c1"].addr });
    server.request("PUT", "/v1/catalog/register", &node.to_string()).unwrap();
}

/// Two new servers with one id try to begin a cluster.
fn share_id(cluster: &mut Cluster) {
    let mut second = Agent::new(cluster["s1"].product, "s2", cluster.root().join("s2"), Some(2));
    second.release = cluster["s1"].release;
    cluster.agents.push(second);
    cluster["s1"].configure_server(&json!({ "bootstrap_expect": 2 }));
    for server in &cluster.agents {
        write_file(server.node_id_file(), token(1));
    }
    cluster.start(&["s1", "s2"]);
    cluster["s2"].wait_join(&cluster["s1"]);
}

fn share_name(cluster: &mut Cluster) {
    "s1".clone_into(&mut cluster["c1"].node_name);
    cluster.start(&["s1", "c1"]);
    cluster["c1"].join(&cluster["s1"]);
}

fn damage_keyring(cluster: &mut Cluster) {
    cluster["s1"].configure(&json!({ "encrypt": gossip_key() }));
    overwrite(cluster, "../serf/local.keyring", b"[");
}

fn ask_other_area(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    server.start();
    let path = server.product.choose("/v1/kv/key?dc=other", "/v1/jobs?region=other");
    assert_eq!(server.ask("GET", path), None);
}

/// A second server with `bootstrap_expect = 1` joins the leader. Also checks the runbook's remedy through a restart.
fn bootstrap_twice(cluster: &mut Cluster) {
    const BOTH: [&str; 2] = ["s1", "s2"];
    join_second_server(cluster, 1);
    wait_for_message(cluster, "in bootstrap mode");
    write_old_keys(&[&cluster["s1"]]);
    cluster.stop(&["s2"]);
    for name in BOTH {
        cluster[name].configure_server(&json!({ "bootstrap_expect": 0 }));
    }
    add_as_returning(cluster, "s2", "s1");
    cluster.assert_serves(&BOTH);
    wait_until("both servers vote", || cluster["s2"].voters().len() == 2);
    cluster.stop(&BOTH);
    cluster.start(&BOTH);
    cluster["s2"].wait_join(&cluster["s1"]);
    cluster.assert_serves(&BOTH);
}

/// Sets the log and the id of a stopped server aside, starts it, and lets it join another one.
fn add_as_returning(cluster: &mut Cluster, name: &str, other: &str) {
    let server = &mut cluster[name];
    for path in [server.raft_dir(), server.node_id_file()] {
        fs::rename(&path, path.with_extension("old")).unwrap();
    }
    server.start();
    cluster[name].wait_join(&cluster[other]);
}

/// Also checks the runbook's remedy, which is a write.
fn save_after_new_peer(cluster: &mut Cluster) {
    join_second_server(cluster, 0);
    let server = &cluster["s1"];
    let save = || server.run(&["operator", "snapshot", "save", "-stale", "own.snap"]);
    wait_until("the server refuses a backup", || save().is_empty());
    wait_until("both servers vote", || server.voters().len() == 2);
    wait_until("a leader accepts a write", || server.put("after", "value"));
    wait_until("the server has that write", || server.own_copy("after").is_some());
    assert!(save().contains("State file written"));
}

/// Also checks the runbook's remedy, which is the old `keystore`.
fn restore_without_keys(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    serve(server);
    server.run(&["operator", "snapshot", "save", "backup.snap"]);
    server.stop();
    fs::rename(server.dir.join("server"), server.dir.join("old")).unwrap();
    serve(server);
    server.run(&["operator", "snapshot", "restore", "backup.snap"]);
    assert_eq!(server.own_copy("key"), None);
    server.stop();
    copy_directory(&server.dir.join("old/keystore"), &server.dir.join("server"));
    server.start();
    wait_until("the server has its data", || server.own_copy("key").as_deref() == Some("value"));
}

/// A node has a check under its name in upper case, and is then registered in lower case.
fn register_in_both_cases(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    serve(server);
    for node in [
        json!({ "Node": "DB", "Address": server.addr, "Check": { "Node": "DB", "Name": "up" } }),
        json!({ "Node": "db", "Address": server.addr, "Service": { "Service": "report" } }),
    ] {
        server.create("PUT", "/v1/catalog/register", &node);
    }
    server.run(&["snapshot", "save", "backup.snap"]);
    server.stop();
    assert_exits(server);
}

fn join_second_server(cluster: &mut Cluster, bootstrap_expect: usize) {
    let (product, directory) = (cluster["s1"].product, cluster.root().join("s2"));
    let mut second = Agent::new(product, "s2", directory, Some(bootstrap_expect));
    second.release = cluster["s1"].release;
    second.start();
    serve(&mut cluster["s1"]);
    second.wait_join(&cluster["s1"]);
    cluster.agents.push(second);
}

fn send_unknown_token(cluster: &mut Cluster) {
    let server = &mut cluster["s1"];
    server.configure(&json!({ "primary_datacenter": "dc1", "acl": { "enabled": true } }));
    serve(server);
    server.token = Some(token(1));
    assert!(!server.put("key", "value"));
}

/// Lets a second server meet the first one over TLS, after `change` has replaced certificates.
fn meet_with_tls(cluster: &mut Cluster, change: impl FnOnce(&Cluster)) {
    let mut second = Agent::new(cluster["s1"].product, "s2", cluster.root().join("s2"), Some(2));
    second.release = cluster["s1"].release;
    cluster.agents.push(second);
    cluster["s1"].configure_server(&json!({ "bootstrap_expect": 2 }));
    cluster.secure();
    change(cluster);
    let first = cluster["s1"].gossip_addr();
    cluster["s2"].configure_retry_join(&json!([first]));
    cluster.start(&["s1", "s2"]);
}

/// Replaces the certificate of the servers by one that lasts so many days, and that has their own name or another.
fn change_certificate(cluster: &mut Cluster, days: &str, has_own_name: bool) {
    meet_with_tls(cluster, |cluster| {
        let product = cluster["s1"].product;
        let ca = format!("{}-agent-ca", product.program());
        let own = product.choose("dc1-server-consul-0", "global-server-nomad");
        let name = product.choose("server.dc1.consul", "server.global.nomad");
        let name = if has_own_name { name } else { "other" };
        cluster.write("names", &format!("subjectAltName=DNS:{name}\n"));
        for line in [
            format!("-in {own}.pem -noout -pubkey -out public"),
            format!(
                "-new -subj /CN=server -force_pubkey public -CA {ca}.pem -CAkey {ca}-key.pem -days {days} -extfile names -out {own}.pem"
            ),
        ] {
            let mut openssl = command("openssl");
            let output = openssl
                .arg("x509")
                .args(line.split(' '))
                .current_dir(cluster.root())
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
        }
    });
}

fn change_authority(cluster: &mut Cluster) {
    meet_with_tls(cluster, |cluster| {
        for end in ["", "-key"] {
            let name = format!("{}-agent-ca{end}.pem", cluster["s1"].product.program());
            fs::remove_file(cluster.root().join(name)).unwrap();
        }
        cluster.tls(&["ca", "create"]);
    });
}
