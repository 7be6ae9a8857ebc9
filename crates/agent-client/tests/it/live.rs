//! Requests to real agents of Serf and Consul on loopback.
//!
//! Each test needs `serf` or `consul` on the PATH. Otherwise it is skipped.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use agent_client::consul::{self, Pool};
use agent_client::gossip::{Cause, Client, Keyring, State};
use agent_client::http::{self, Options};
use agent_client::members::Status;
use agent_client::rpc::{self, Change};
use serde_json::json;
use tempfile::TempDir;
use test_support::{Cluster, Product, serf};

const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const OTHER_KEY: &str = "/////////////////////w==";

const CONSUL_HTTPS_PORT: u16 = 18501;

/// The time limit for answers, which take milliseconds.
const LONG: Duration = Duration::from_secs(60);

#[test]
fn a_request_leaves_no_trace_in_the_members_of_serf() {
    let Some(directory) = serf_directory() else { return };
    let first = start_serf(&directory, "s1", &["-tag=role=web"]);
    let second = start_serf(&directory, "s2", &[&format!("-join={}", first.addresses.bind)]);
    first.daemon.wait_for_log("EventMemberJoin: s2");
    second.daemon.wait_for_log("EventMemberJoin: s1");
    let before = [listed(&first), listed(&second)];
    assert_eq!(before[0].len(), 2, "{before:?}");

    for _ in 0..2 {
        let mut members = Client::new().members(first.addresses.bind.into()).unwrap();
        members.sort_by(|one, other| one.name.cmp(&other.name));
        let [s1, s2] = &members[..] else { panic!("{members:?}") };
        assert_eq!((&s1.name[..], &s2.name[..]), (&b"s1"[..], &b"s2"[..]));
        assert_eq!(SocketAddr::from((s1.addr, s1.port)), first.addresses.bind.into());
        assert_eq!(SocketAddr::from((s2.addr, s2.port)), second.addresses.bind.into());
        assert_eq!([s1.state, s2.state], [State::Alive; 2]);
        assert_eq!((s1.tag("role"), s2.tag("role")), (Some(&b"web"[..]), None));
    }
    let with_key = Client::new().keyring(Keyring::new([KEY]).unwrap());
    let cause = with_key.members(first.addresses.bind.into()).unwrap_err().cause;
    assert!(matches!(cause, Cause::NotEncrypted), "{cause:?}");
    let cause = Client::new().label("blue").members(first.addresses.bind.into()).unwrap_err().cause;
    assert!(matches!(cause, Cause::NoAnswer | Cause::Rejected(_)), "{cause:?}");

    assert_eq!([listed(&first), listed(&second)], before);

    second.serf("leave", &[]).unwrap();
    first.daemon.wait_for_log("EventMemberLeave: s2");
    let members = Client::new().members(first.addresses.bind.into()).unwrap();
    let second = members.iter().find(|member| member.name == b"s2").unwrap();
    assert_eq!(second.state, State::Left);
}

#[test]
fn consul_says_its_settings_and_is_asked_while_encryption_is_switched_on() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 1, 0) else { return };
    let retry_join = format!("{}:1", cluster["s1"].addr);
    cluster.configure(&json!({
        "encrypt": KEY,
        "encrypt_verify_incoming": false,
        "encrypt_verify_outgoing": false,
        "reconnect_timeout": "9h",
        "rejoin_after_leave": true,
        "retry_join": [retry_join],
    }));
    cluster.form();
    let server = &cluster["s1"];
    let agent = consul::Client::new(&Options::new(server.url())).unwrap().agent().unwrap();
    let lan = agent.lan;
    assert!(lan.sends_unencrypted && lan.accepts_unencrypted && lan.rejoin_after_leave, "{lan:?}");
    assert_eq!(lan.reconnect_timeout, Some(Duration::from_secs(9 * 3600)));
    assert_eq!((lan.retry_join, agent.wan.reconnect_timeout), (vec![retry_join], None));
    assert_eq!((lan.counts.members, lan.counts.failed), (Some(1), Some(0)));
    let [voter] = &agent.raft.servers[..] else { panic!("{:?}", agent.raft) };
    assert_eq!((&voter.id, &voter.address), (&server.node_id(), &server.raft_addr().to_string()));
    assert_eq!(agent.raft.has_leader, Some(true));

    let addr = lan.local_addr.unwrap();
    let client = Client::new().keyring(Keyring::new([KEY]).unwrap());
    assert!(matches!(client.ping(addr, b"s1").unwrap_err().cause, Cause::NotEncrypted));
    let client = client.accept_unencrypted(true);
    client.ping(addr, b"s1").unwrap();
    client.ping(addr, b"").unwrap();
    assert!(matches!(client.ping(addr, b"s2").unwrap_err().cause, Cause::NoAnswer));
    assert_eq!(client.send_unencrypted(true).members(addr).unwrap().len(), 1);
}

#[test]
fn an_encrypted_serf_answers_with_its_key() {
    let Some(directory) = serf_directory() else { return };
    let agent = start_serf(&directory, "s1", &[&format!("-encrypt={KEY}")]);
    let before = listed(&agent);
    let ask = |keys: &[&str]| {
        Client::new().keyring(Keyring::new(keys).unwrap()).members(agent.addresses.bind.into())
    };
    assert_eq!(ask(&[KEY]).unwrap().len(), 1);
    assert_eq!(ask(&[OTHER_KEY, KEY]).unwrap().len(), 1);
    let cause = ask(&[OTHER_KEY]).unwrap_err().cause;
    assert!(matches!(cause, Cause::WrongKey), "{cause:?}");
    let cause = Client::new().members(agent.addresses.bind.into()).unwrap_err().cause;
    assert!(matches!(cause, Cause::KeyNeeded), "{cause:?}");
    assert_eq!(listed(&agent), before);
}

#[test]
fn the_rpc_of_serf_joins_agents_and_reports_changes() {
    let Some(directory) = serf_directory() else { return };
    let first = start_serf(&directory, "s1", &["-tag=role=web"]);
    let second = start_serf(&directory, "s2", &[]);
    let mut client = rpc::Client::connect(&first.rpc(), None, LONG).unwrap();
    client.subscribe().unwrap();
    let stats = client.stats().unwrap();
    assert_eq!((&stats.node[..], stats.is_encrypted), (&b"s1"[..], false));

    // Nothing listens at this port of the agent's own address.
    let closed = format!("{}:1", first.addresses.bind.ip());
    let error = client.join(&[&closed]).unwrap_err();
    assert!(matches!(error, rpc::Error::NotJoined(_)), "{error}");
    assert_eq!(client.join(&[&second.addresses.bind.to_string()]), Ok(1));
    let mut wait_for = |name: &[u8], change| {
        loop {
            let (next, members) = client.next_change(LONG).unwrap().unwrap();
            if next == change && members.iter().any(|member| member.name == name) {
                return;
            }
        }
    };
    wait_for(b"s2", Change::Join);
    second.serf("leave", &[]).unwrap();
    wait_for(b"s2", Change::Leave);
    let mut members = client.members().unwrap();
    members.sort_by(|one, other| one.name.cmp(&other.name));
    let [s1, s2] = &members[..] else { panic!("{members:?}") };
    assert_eq!((&s1.status, &s2.status), (&Status::Alive, &Status::Left));
    assert_eq!(
        (s1.socket_addr(), s1.tags.get("role")),
        (Some(first.addresses.bind.into()), Some("web"))
    );
}

#[test]
fn the_rpc_of_serf_needs_its_key() {
    let Some(directory) = serf_directory() else { return };
    let file = directory.path().join("serf.json");
    fs::write(&file, r#"{"rpc_auth": "secret"}"#).unwrap();
    let file = format!("-config-file={}", file.display());
    let agent = start_serf(&directory, "s1", &[&file, &format!("-encrypt={KEY}")]);
    let connect =
        |key: Option<&str>| rpc::Client::connect(&agent.rpc(), key.map(str::to_owned), LONG);
    assert!(connect(Some("secret")).unwrap().stats().unwrap().is_encrypted);
    for error in [
        connect(Some("wrong")).unwrap_err(),
        connect(None).unwrap().members().unwrap_err(),
        connect(None).unwrap().join(&[&agent.addresses.bind.to_string()]).unwrap_err(),
    ] {
        assert!(matches!(error, rpc::Error::Refused { .. }), "{error}");
    }
}

#[test]
fn consul_answers_with_the_key_in_its_data_directory() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 0, 1) else { return };
    let agent = &mut cluster["c1"];
    agent.configure(&json!({ "encrypt": KEY }));
    agent.start();
    let listed = || agent.ask("GET", "/v1/agent/members").unwrap();
    let before = listed();

    let keyring = Keyring::read_file(agent.dir.join("serf/local.keyring")).unwrap();
    let members = Client::new().keyring(keyring).members(agent.gossip_addr()).unwrap();
    let [member] = &members[..] else { panic!("{members:?}") };
    assert_eq!(member.name, b"c1");
    assert_eq!(member.tag("dc"), Some(&b"dc1"[..]));
    assert_eq!(member.tag("role"), Some(&b"node"[..]));
    let id = fs::read(agent.dir.join("node-id")).unwrap();
    assert_eq!(member.tag("id"), Some(id.trim_ascii()));

    let cause = Client::new().members(agent.http_addr()).unwrap_err().cause;
    assert!(matches!(cause, Cause::NotGossip), "{cause:?}");
    assert_eq!(listed(), before);
}

#[test]
fn the_http_api_of_consul_describes_and_joins_agents() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 1, 2) else { return };
    cluster["c1"].configure(&json!({ "encrypt": KEY }));
    cluster.start(&["s1", "c1", "c2"]);
    let (server, client) = (&cluster["s1"], &cluster["c1"]);
    // The other agent has no key, so it cannot be joined.
    let from_client = consul::Client::new(&Options::new(client.http_addr().to_string())).unwrap();
    let error = from_client.join(&server.gossip_addr().to_string(), Pool::Lan).unwrap_err();
    assert!(matches!(error.cause, http::Cause::NotJoined(_)), "{error}");
    let agent = from_client.agent().unwrap();
    assert_eq!((agent.is_server, agent.is_encrypted), (false, Some(true)));

    let consul = consul::Client::new(&Options::new(server.http_addr().to_string())).unwrap();
    consul.join(&cluster["c2"].gossip_addr().to_string(), Pool::Lan).unwrap();
    let names = |pool| {
        let members = consul.members(pool).unwrap().members;
        let mut names: Vec<_> = members.into_iter().map(|member| member.name).collect();
        names.sort();
        names
    };
    assert_eq!(names(Pool::Lan), [b"c2", b"s1"]);
    assert_eq!(names(Pool::Wan), [b"s1.dc1"]);
    let agent = consul.agent().unwrap();
    assert_eq!((&*agent.name, &*agent.datacenter), ("s1", "dc1"));
    assert_eq!((agent.is_server, agent.is_encrypted), (true, Some(false)));
    assert_eq!((agent.segment, agent.partition), (None, None));
    assert_eq!(agent.data_dir, Some(server.dir.clone()));
    assert_eq!(agent.id, server.node_id());
    server.daemon().wait_for_log("Synced node info");
    let nodes = consul.nodes().unwrap();
    assert!(nodes.iter().any(|node| node.name == "s1" && node.id == agent.id), "{nodes:?}");
}

#[test]
fn the_http_api_of_consul_checks_certificates_and_tokens() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 0, 1) else { return };
    let agent = &mut cluster["c1"];
    let directory = agent.dir.clone();
    let file = |name: &str| directory.join(name);
    agent.run(&["tls", "ca", "create"]);
    agent.run(&["tls", "cert", "create", "-server"]);
    agent.run(&["tls", "cert", "create", "-client"]);
    let ca = "consul-agent-ca.pem";
    agent.configure(&json!({
        "ca_file": file(ca),
        "cert_file": file("dc1-server-consul-0.pem"),
        "key_file": file("dc1-server-consul-0-key.pem"),
        "verify_incoming_https": true,
        "ports": { "https": CONSUL_HTTPS_PORT },
        "acl": { "enabled": true, "default_policy": "deny", "tokens": { "agent_master": "recovery" } },
    }));
    agent.start();
    let host = &agent.addr;
    let cause =
        |options: &Options| consul::Client::new(options).unwrap().agent().unwrap_err().cause;

    let unnamed = Options::new(format!("https://{host}:{CONSUL_HTTPS_PORT}"))
        .ca_file(file(ca))
        .token("recovery");
    let is_tls = |cause: http::Cause| assert!(matches!(cause, http::Cause::Tls(_)), "{cause:?}");
    is_tls(cause(&unnamed));
    let anonymous = unnamed.server_name("server.dc1.consul");
    is_tls(cause(&anonymous));
    let (cert, key) = (file("dc1-client-consul-0.pem"), file("dc1-client-consul-0-key.pem"));
    let options = anonymous.client_cert(&cert, &key);
    assert_eq!(consul::Client::new(&options).unwrap().agent().unwrap().name, "c1");
    let wrong_key = options.clone().client_cert(&cert, file("dc1-server-consul-0-key.pem"));
    assert!(consul::Client::new(&wrong_key).is_err());
    let any = Options::new(format!("https://{host}:{CONSUL_HTTPS_PORT}")).skip_verify(true);
    let consul = consul::Client::new(&any.client_cert(&cert, &key).token("recovery")).unwrap();
    assert_eq!(consul.members(Pool::Lan).unwrap().members.len(), 1);

    let needs_https = cause(&Options::new(format!("{host}:{CONSUL_HTTPS_PORT}")));
    assert!(matches!(needs_https, http::Cause::HttpsNeeded), "{needs_https:?}");
    let forbidden = cause(&Options::new(agent.http_addr().to_string()));
    assert!(
        matches!(forbidden, http::Cause::Forbidden { right: "agent:read", .. }),
        "{forbidden:?}"
    );
}

/// Returns a directory for agents of Serf, or `None` if the test is skipped.
fn serf_directory() -> Option<TempDir> {
    serf::can_run().then(|| tempfile::tempdir().unwrap())
}

#[track_caller]
fn start_serf(directory: &TempDir, name: &str, flags: &[&str]) -> serf::Agent {
    let snapshot = directory.path().join(name);
    let flags: Vec<_> = flags.iter().map(|&flag| flag.to_owned()).collect();
    let log = snapshot.with_extension("log");
    serf::Agent::start(&[], name, &snapshot, serf::Addresses::unused(), &flags, &log)
}

/// Returns the members in the agent's own list, one a line, with addresses, states and tags.
#[track_caller]
fn listed(agent: &serf::Agent) -> Vec<String> {
    let lines = agent.serf("members", &["-detailed"]).unwrap();
    let mut members: Vec<_> =
        lines.lines().filter(|line| line.contains("127.")).map(str::to_owned).collect();
    members.sort();
    assert!(!members.is_empty(), "{lines}");
    members
}
