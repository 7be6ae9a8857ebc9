//! Containers that have the name of Docker's host, as with host networking, and a data path that the host has, too.

use std::{fs, iter};

use serde_json::{Value, json};
use test_support::Release::{self, Consul, CurrentNomad};

use crate::engine::{local, printed};
use crate::stack::{Launcher, Stack, Storage};
use crate::terminal::Terminal;

#[test]
fn the_only_server_is_named_after_the_host() {
    check(Consul, &[&host()], &[]);
}

#[test]
fn one_of_three_servers_is_named_after_the_host() {
    check(CurrentNomad, &["first", &host(), "third"], &[]);
}

#[test]
fn servers_with_names_of_their_own_share_the_name_of_the_host() {
    check(Consul, &[host().as_str(); 3], &["n1", "n2", "n3"]);
}

/// Moves servers with these host names, and with these configured names of Consul, if any.
fn check(release: Release, hostnames: &[&str], configured: &[&str]) {
    let Some(mut stack) = Stack::new(release, Launcher::Run, Storage::Named, hostnames.len())
    else {
        return;
    };
    // Each container also has its volume at this path, which is empty on the host.
    let folder = tempfile::tempdir_in("/tmp").unwrap();
    let data = folder.path().to_str().unwrap();
    stack.options = vec![format!("--volume=SERVER-data:{data}")];
    stack.hostnames = hostnames.iter().map(ToString::to_string).collect();
    for (config, name) in iter::zip(&mut stack.configs, configured) {
        config["node_name"] = json!(name);
    }
    stack.form();

    let (mut terminal, new) = (Terminal::new(&stack), stack.high_addresses(11));
    terminal.set("DATA", data);
    terminal.map(&stack.addresses(), &new);
    terminal.step("stop").assert_ok();
    assert_eq!(terminal.read_plan(), new);
    terminal.step("recover").assert_ok();
    stack.assert_serve_at(&new);

    let plan = fs::read(terminal.directory.join("recovery/plan.json")).unwrap();
    let plan: Value = serde_json::from_slice(&plan).unwrap();
    for (at, hostname) in hostnames.iter().enumerate() {
        let (name, region) =
            (configured.get(at).unwrap_or(hostname), stack.product().choose("", ".global"));
        assert_eq!(plan["agents"][at]["agent"], stack.names[at]);
        assert_eq!(plan["agents"][at]["name"], format!("{name}{region}"));
    }
    assert_eq!(fs::read_dir(data).unwrap().count(), 0);
}

fn host() -> String {
    printed(local("uname").arg("-n")).unwrap()
}
