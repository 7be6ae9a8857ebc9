//! Servers that require TLS and tokens, and so tell less about their Raft group.

use agent_client::http::Options;
use agent_client::raft::{Client, Group};
use serde_json::json;
use test_support::{Cluster, Pool, Product, Release};

use super::{api, assert_refuses, guards, hide_http, on_each_nomad};
use crate::common::guard::Guard;

const BOTH: [&str; 2] = ["s1", "s2"];

/// Lets the product make a CA and two certificates, and returns a function from their names to their paths.
fn certificates(cluster: &Cluster) -> impl Fn(&str) -> String + use<> {
    cluster.create_certificates();
    cluster.tls(&["cert", "create", "-cli"]);
    let directory = cluster.root().to_owned();
    move |name| directory.join(format!("{name}.pem")).display().to_string()
}

#[test]
fn consul_with_tls_and_acls_is_joined_only_with_a_certificate() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 2, 0) else { return };
    let pem = certificates(&cluster);
    let [ca, cert, key] = ["consul-agent-ca", "dc1-cli-consul-0", "dc1-cli-consul-0-key"].map(&pem);
    let [master, recovery] = [1, 2].map(test_support::token);
    hide_http(&mut cluster);
    cluster.configure(&json!({
        "ca_file": ca,
        "cert_file": pem("dc1-server-consul-0"),
        "key_file": pem("dc1-server-consul-0-key"),
        "verify_incoming": true,
        "verify_outgoing": true,
        "verify_server_hostname": true,
        "ports": { "https": 8501 },
        "primary_datacenter": "dc1",
        "retry_join": [cluster["s1"].addr],
        "acl": { "enabled": true, "default_policy": "deny", "tokens": { "master": master, "agent_master": recovery } },
    }));
    cluster.agents.iter_mut().for_each(|agent| agent.token = Some(master.clone()));
    cluster.form();
    cluster.configure(&json!({ "retry_join": null }));
    let token = cluster.write("token", &recovery);
    let options =
        ["--token-file", &token, "--ca-file", &ca, "--client-cert", &cert, "--client-key", &key];
    guards(&cluster, &options).into_iter().for_each(Guard::stop);
    cluster.restart_alone(&BOTH);

    assert_refuses(&cluster["s1"], &options[..2], "give the CA file and a client certificate");
    let _guard = Guard::start(&cluster["s1"].dir, &[&api(&cluster["s1"])], &options);
    cluster["s2"].wait_alive(Pool::Lan, &BOTH);
    cluster.assert_serves(&BOTH);

    let https = Options::new(format!("https://{}:8501", cluster["s1"].addr))
        .ca_file(&ca)
        .client_cert(&cert, &key);
    let status = Client::new(&https).ask_http(cluster["s2"].raft_addr().ip(), Group::Consul("dc1"));
    assert_eq!(status.unwrap().peers.len(), 2);
}

#[test]
fn nomad_with_tls_for_rpc_is_asked_over_http() {
    on_each_nomad(check_tls_for_rpc);
}

fn check_tls_for_rpc(release: Release) {
    let Some(mut cluster) = Cluster::of(release, 2, 0) else { return };
    let pem = certificates(&cluster);
    cluster.configure(&json!({ "tls": {
        "rpc": true,
        "verify_server_hostname": true,
        "ca_file": pem("nomad-agent-ca"),
        "cert_file": pem("global-server-nomad"),
        "key_file": pem("global-server-nomad-key"),
    }}));
    // One region is one Raft group, whatever the datacenters.
    cluster["s2"].configure(&json!({ "datacenter": "dc2" }));
    cluster.form();
    let guards = guards(&cluster, &[]);
    cluster.restart_alone(&BOTH);
    cluster["s2"].wait_alive(Pool::Lan, &BOTH);
    cluster.assert_serves(&BOTH);

    cluster.write_peers(&["s1"]);
    cluster.write_peers(&["s2"]);
    cluster.restart_alone(&BOTH);
    guards[0].wait_for("split: ");

    // The status needs no token.
    cluster["s2"].kill();
    cluster["s2"].configure(&json!({ "acl": { "enabled": true } }));
    cluster["s2"].start();
    let (addr, group) = (cluster["s2"].raft_addr(), Group::Nomad("global"));
    let client = |name: &str| {
        let options = Options::new(cluster["s1"].url()).ca_file(pem("nomad-agent-ca"));
        Client::new(&options.client_cert(pem(name), pem(&format!("{name}-key"))))
    };
    assert_eq!(
        client("global-server-nomad").ask_rpc(addr, group).unwrap().peers,
        [addr.to_string()]
    );
    client("global-cli-nomad").ask_rpc(addr, group).unwrap_err();
    assert_eq!(
        client("global-cli-nomad").ask_http(addr.ip(), group).unwrap().peers,
        [addr.to_string()]
    );
}
