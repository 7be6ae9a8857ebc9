//! The recipe for Nomad, with the RPM package.

use test_support::manual::block;
use test_support::{Machine, Product, TIMEOUT, has_programs, holds_within, wait_until};

use super::package::Package;
use super::site::{Site, check_exporter, check_failure_writes_nothing, wait_for_metrics};

#[test]
fn the_recipe_for_nomad_survives_an_outage() {
    if !has_programs(&["rpm", "rpmbuild"]) {
        return;
    }
    // The first two machines have no user `nomad`.
    let Some(mut site) = Site::new(Product::Nomad, ["root", "root", "nomad"]) else { return };
    site.machines.iter().for_each(|machine| site.open_shell(machine, "nomad-shell"));
    site.machines[0].run(&block("nomad-policy"));
    for machine in &site.machines {
        Package::Rpm.install(machine, 1);
        machine.run(&block("nomad-enable"));
    }
    for machine in &site.machines {
        wait_for_metrics(machine, "nomad", &[("known", 3)]);
    }
    check_failure_writes_nothing(&site.machines[0], "nomad-enable", "nomad");
    // This request needs `agent:write`, as a join does from Nomad 2.1.
    site.machines[0]
        .run("NOMAD_TOKEN=$(cat /etc/serfsnap/nomad.token) nomad operator gossip keyring list");
    site.check_outage();
    for machine in &site.machines {
        wait_for_metrics(machine, "nomad", &[("members", 3), ("able_to_join", 1)]);
    }

    let [first, second, third] = &site.machines[..] else { unreachable!() };
    check_exporter(third, &["nomad"]);
    check_new_token(first);
    // A guard that ends without an error is started again.
    second.run("systemctl kill --signal TERM serfsnap-guard@nomad");
    wait_until("systemd starts the guard again", || {
        second.run("systemctl show --value --property NRestarts serfsnap-guard@nomad") == "1\n"
    });
    second.run("systemctl start serfsnap-guard@nomad");
    wait_until("the guard can act", || second.succeeds("systemctl reload serfsnap-guard@nomad"));

    site.check_retiring_beside_a_dead_voter();
    assert!(!first.succeeds(&block("nomad-prune")), "a server that runs is pruned");
    third.run(&block("nomad-retire"));
    // The server may have been the leader.
    site.cluster.leader(&["s1", "s2"]);
    // Nomad needs 40 seconds on an idle machine to notice the failure.
    assert!(holds_within(3 * TIMEOUT, || first.succeeds(&block("nomad-prune"))));
    site.check_retired(&["nomad"]);
    Package::Rpm.check_upgrade_and_removal(first, &["nomad"]);
}

/// Checks that the reload fails without a valid token, and that the same process then follows the file.
fn check_new_token(machine: &Machine) {
    let process = || machine.run("systemctl show --value --property MainPID serfsnap-guard@nomad");
    let before = process();
    machine.run("mv /etc/serfsnap/nomad.token .; cat /proc/sys/kernel/random/uuid >/etc/serfsnap/nomad.token");
    assert!(!machine.succeeds("systemctl reload serfsnap-guard@nomad"));
    machine.run("mv nomad.token /etc/serfsnap; systemctl reload serfsnap-guard@nomad");
    wait_for_metrics(machine, "nomad", &[("able_to_join", 1)]);
    assert_eq!(process(), before);
}
