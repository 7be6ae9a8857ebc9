//! Guards that know only the configuration of their agent, and a token.

use std::fs;

use serde_json::json;
use test_support::{Agent, Cluster, Pool, Product, Release};

use super::{on_each_nomad, run};
use crate::common::guard::Guard;
use crate::common::{assert_code, stderr};

const BOTH: [&str; 2] = ["s1", "s2"];

/// Returns the flags for the product and the configuration of an agent.
fn flags(agent: &Agent) -> [String; 2] {
    let folder = agent.dir.join("etc");
    [format!("--{}", agent.product.program()), format!("--config={}", folder.display())]
}

#[test]
fn consul_with_tls_and_acls_needs_only_its_configuration_and_a_token() {
    check_outage(Release::Consul);
}

#[test]
fn nomad_with_tls_and_acls_needs_only_its_configuration_and_a_token() {
    on_each_nomad(check_outage);
}

fn check_outage(release: Release) {
    let Some(mut cluster) = Cluster::of(release, 2, 0) else { return };
    cluster.secure();
    cluster.form();
    // Consul's configuration has a token that would work.
    let token = cluster.write("token", "");
    let [product, config] = flags(&cluster["s1"]);
    let options = ["--token-file", &token];
    let guard = Guard::start(&cluster["s1"].dir, &[&product, &config], &options);
    guard.wait_for("permission denied");
    fs::write(&token, cluster["s1"].token.as_ref().unwrap()).unwrap();
    guard.wait_for("no node is missing");

    cluster.restart_alone(&BOTH);
    guard.wait_for("joined s2");
    cluster["s2"].wait_alive(Pool::Lan, &BOTH);
    cluster.assert_serves(&BOTH);
}

#[test]
fn an_api_with_tls_is_found_in_the_configuration() {
    for release in [Release::Consul, Release::Nomad, Release::CurrentNomad] {
        let Some(mut cluster) = Cluster::of(release, 1, 0) else { continue };
        let product = release.product();
        cluster.secure();
        cluster.configure(&json!({ "acl": null }));
        cluster.configure(&product.choose(
            json!({ "ports": { "https": 18501 }, "verify_incoming_https": true }),
            json!({ "tls": { "http": true, "verify_https_client": true } }),
        ));
        cluster.start(&["s1"]);
        let agent = &cluster["s1"];
        let [product_flag, config] = flags(agent);
        let check = |more: &[&str], code| {
            let output = run(agent, &[&[&*product_flag, &config, "--once"], more].concat());
            assert_code(&output, code);
            stderr(&output)
        };
        // The guard alone reads this file. It has the newer form of Consul's settings, which beats the older one.
        let later = agent.dir.join("later.json");
        let ca = agent.configuration()["ca_file"].clone();
        let settings = json!({
            "ports": { "http": -1 },
            "ca_file": "older.pem",
            "tls": { "defaults": { "ca_file": "default.pem" }, "https": { "ca_file": ca } },
        });
        fs::write(&later, product.choose(settings, json!({})).to_string()).unwrap();
        let later = format!("--config={}", later.display());
        check(&[&later], 0);
        assert!(check(&[&later, "--ca-file=flag.pem"], 2).contains("flag.pem: there is no such"));
    }
}

#[test]
fn the_usual_place_counts_unless_an_address_is_given() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 1, 0) else { return };
    let folder = cluster["s1"].dir.join("etc");
    let line = r#"mount -t tmpfs none /etc && ln -s "$0" /etc/consul.d"#;
    let Ok(host) = test_support::Namespace::with_mounts(line, folder.to_str().unwrap())
        .map_err(test_support::skip)
    else {
        return;
    };
    cluster.secure();
    cluster.form();
    let (agent, token) = (&cluster["s1"], cluster.root().join("token"));
    fs::write(&token, agent.token.as_ref().unwrap()).unwrap();
    let run = |flag: &str, state: &str| {
        let mut command = test_support::command("env");
        command.arg("-i").arg(format!("SERFSNAP_TOKEN_FILE={}", token.display()));
        command.args(host.prefix()).args([env!("CARGO_BIN_EXE_serfsnap"), "guard", "--once", flag]);
        command.arg("--state").arg(agent.dir.join(state)).output().unwrap()
    };
    assert_code(&run("--consul", "record"), 0);
    let without = cluster.root().join("no-token");
    let mut check = test_support::command("env");
    check.arg("-i").arg(format!("SERFSNAP_TOKEN_FILE={}", without.display())).args(host.prefix());
    check.args([env!("CARGO_BIN_EXE_serfsnap"), "guard", "--check", "--consul", "--state"]);
    let printed = crate::common::stdout(&check.arg(agent.dir.join("record")).output().unwrap());
    assert!(printed.contains("no-token does not exist"), "{printed}");

    fs::write(folder.join("broken.hcl"), "ports {").unwrap();
    let given = run(&format!("--consul={}", agent.url()), "record");
    assert_code(&given, 0);
    assert!(!stderr(&given).contains("broken.hcl"), "{given:?}");
    // The missing directory ends the guard before it asks the default address, which is not that of this test.
    let printed = stderr(&run("--consul", "missing/record"));
    assert_eq!(printed.matches("/etc/consul.d/broken.hcl, line 1").count(), 1, "{printed}");
    assert!(printed.contains("there is no directory"), "{printed}");
}
