//! Outages from which the recipe must bring the servers back.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use test_support::Release::{self, Consul, CurrentNomad, Nomad};
use test_support::{OLD_KEYS, holds_within, wait_until};

use crate::engine::{PRIVATE_RANGE, docker, inspect, local, log, printed};
use crate::server::{PATIENCE, assert_serve, serve};
use crate::stack::Launcher::{self, Compose, OldCompose, Run};
use crate::stack::Storage::{self, Anonymous, Bind, Named};
use crate::stack::{CLIENT, Stack};
use crate::terminal::Terminal;

/// How long servers run at wrong addresses before the operator steps in, unless they serve by themselves.
const IN_VAIN: Duration = Duration::from_secs(15);

macro_rules! outages {
    ($($name:ident: $outage:ident, $count:literal, $release:ident, $launcher:ident, $storage:ident;)*) => {$(
        #[test]
        fn $name() {
            check($outage, $count, $release, $launcher, $storage);
        }
    )*};
}

outages! {
    exchange_consul_run: exchange, 3, Consul, Run, Named;
    exchange_consul_compose: exchange, 3, Consul, Compose, Anonymous;
    exchange_nomad_run: exchange, 3, Nomad, Run, Anonymous;
    exchange_nomad_compose: exchange, 3, CurrentNomad, Compose, Bind;
    ran_exchanged_consul_run: ran_exchanged, 3, Consul, Run, Anonymous;
    ran_exchanged_consul_compose: ran_exchanged, 3, Consul, Compose, Bind;
    ran_exchanged_consul_old_compose: ran_exchanged, 3, Consul, OldCompose, Named;
    ran_exchanged_nomad_run: ran_exchanged, 3, CurrentNomad, Run, Bind;
    ran_exchanged_nomad_compose: ran_exchanged, 3, Nomad, Compose, Named;
    renamed_consul_compose: renamed, 3, Consul, Compose, Named;
    renamed_nomad_compose: renamed, 3, Nomad, Compose, Anonymous;
    redeployed_nomad_compose: redeployed, 3, CurrentNomad, Compose, Named;
    renamed_misread_nomad_compose: renamed_and_misread, 3, Nomad, Compose, Named;
    took_address_consul_run: took_address, 3, Consul, Run, Named;
    took_address_nomad_compose: took_address_and_returns, 3, CurrentNomad, Compose, Named;
    two_lost_consul_run: two_lost, 3, Consul, Run, Bind;
    two_lost_consul_compose: two_lost, 3, Consul, Compose, Named;
    two_lost_nomad_run: two_lost, 3, CurrentNomad, Run, Named;
    two_lost_nomad_compose: two_lost, 3, Nomad, Compose, Anonymous;
    two_came_back_empty_consul_compose: two_came_back_empty, 3, Consul, Compose, Anonymous;
    two_came_back_empty_nomad_run: two_came_back_empty, 3, Nomad, Run, Named;
    only_server_consul_run: only_server, 1, Consul, Run, Anonymous;
    only_server_consul_compose: only_server, 1, Consul, Compose, Named;
    only_server_nomad_run: only_server, 1, Nomad, Run, Bind;
    only_server_nomad_compose: only_server, 1, CurrentNomad, Compose, Anonymous;
    restored_consul_compose: restored, 3, Consul, Compose, Bind;
    restored_nomad_run: restored, 3, Nomad, Run, Bind;
    already_pinned_consul_compose: already_pinned, 3, Consul, Compose, Named;
    volume_dropped_consul_old_compose: volume_dropped, 3, Consul, OldCompose, Anonymous;
    no_subnet_nomad_run: no_subnet, 3, Nomad, Run, Named;
    no_subnet_consul_compose: new_network, 3, Consul, Compose, Anonymous;
    no_subnet_nomad_old_compose: new_network, 3, Nomad, OldCompose, Named;
}

fn check(
    outage: fn(&mut Stack),
    count: usize,
    release: Release,
    launcher: Launcher,
    storage: Storage,
) {
    if let Some(mut stack) = Stack::new(release, launcher, storage, count) {
        outage(&mut stack);
    }
}

/// Pastes the steps, after which the servers must serve at these addresses, with the settings that they had.
#[track_caller]
fn recover_at(stack: &mut Stack, terminal: &mut Terminal, addresses: &[String]) {
    let settings = stack.settings();
    stack.prepare_pins(addresses);
    terminal.recover();
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(addresses);
    terminal.set_aside("recovery");
}

/// Moves running servers to high addresses.
#[track_caller]
fn move_to(stack: &mut Stack, terminal: &mut Terminal, first: usize) {
    let new = stack.high_addresses(first);
    terminal.map(&stack.addresses(), &new);
    recover_at(stack, terminal, &new);
}

/// Lets the servers run in vain, and prints whether they serve without a recovery.
fn run_in_vain(stack: &Stack) {
    let servers = stack.servers();
    let is_healed = holds_within(IN_VAIN, || serve(&servers, "control").is_ok());
    println!("serves without a recovery: {is_healed}");
}

/// All servers are down, and will return with each other's addresses.
fn exchange(stack: &mut Stack) {
    stack.form();
    let (old, mut new) = (stack.addresses(), stack.addresses());
    new.rotate_left(1);
    stack.kill();
    let mut terminal = Terminal::new(stack);
    terminal.map(&old, &new);
    recover_at(stack, &mut terminal, &new);
}

/// All servers have started in another order, and still run. A second recovery follows.
fn ran_exchanged(stack: &mut Stack) {
    stack.form();
    let old = stack.addresses();
    stack.kill();
    stack.start(&[1, 2, 0]);
    let exchanged = stack.addresses();
    assert_eq!(exchanged, [2, 0, 1].map(|at| old[at].clone()));
    run_in_vain(stack);
    let mut terminal = Terminal::new(stack);
    recover_at(stack, &mut terminal, &exchanged);
    move_to(stack, &mut terminal, 11);
}

/// Compose has replaced all containers, so the servers have new names, and have also run at each other's addresses.
fn renamed(stack: &mut Stack) {
    stack.form();
    rename(stack);
    recover_as_planned(stack);
}

/// The servers have new names and unused addresses, and have started twice like that. They stay there.
fn redeployed(stack: &mut Stack) {
    stack.form();
    stack.kill();
    stack.pins = stack.high_addresses(11);
    stack.create(&stack.all());
    stack.start(&stack.all());
    run_in_vain(stack);
    stack.kill();
    stack.start(&stack.all());
    let addresses = stack.addresses();
    assert_eq!(addresses, stack.pins);
    recover_at(stack, &mut Terminal::new(stack), &addresses);
}

/// What a killed agent has flushed is a matter of chance. With these lines of Nomad, two snapshots seem to have one owner.
///
/// The host names of the containers show the true ones.
fn renamed_and_misread(stack: &mut Stack) {
    stack.form();
    let lines = |stack: &Stack| {
        let line = |at| {
            format!("alive: {}.global {}:4648\n", stack.container(at), stack.server(at).address)
        };
        [0, 1, 2].map(line)
    };
    let [old1, old2, old3] = &lines(stack);
    rename(stack);
    let [new1, new2, new3] = &lines(stack);
    stack.kill();
    for (at, lines) in
        [(0, vec![old1, old2, old3, new1, new3, new2]), (2, vec![old3, new3, new2, new1])]
    {
        let volume = PathBuf::from(stack.data_mount(at)["Source"].as_str().unwrap());
        let snapshot = volume.join("server/serf/snapshot");
        fs::write(snapshot, lines.into_iter().map(String::as_str).collect::<String>()).unwrap();
    }
    recover_as_planned(stack);
}

fn rename(stack: &Stack) {
    stack.kill();
    stack.compose(&["up", "--no-start", "--force-recreate"]);
    stack.start(&[1, 2, 0]);
    run_in_vain(stack);
}

/// Recovers without choosing addresses: the servers get those of the plan.
#[track_caller]
fn recover_as_planned(stack: &mut Stack) {
    let (settings, mut terminal) = (stack.settings(), Terminal::new(stack));
    terminal.step("stop").assert_ok();
    let addresses = terminal.read_plan();
    stack.prepare_pins(&addresses);
    terminal.step("recover").assert_ok();
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(&addresses);
}

/// Only the last server has started again, with the address of the first. So both last ran at the same address.
fn took_address(stack: &mut Stack) {
    stack.form();
    let old = stack.addresses();
    stack.kill();
    stack.start(&[2]);
    let taker = stack.server(2);
    assert_eq!(taker.address, old[0]);
    run_until_recorded(stack, 2);
    let mut terminal = Terminal::new(stack);
    let new = stack.high_addresses(11);
    terminal.map(&old, &new);
    recover_at(stack, &mut terminal, &new);
}

/// The second server has run alone at the address of the first. The operator lets both return to those in Raft.
fn took_address_and_returns(stack: &mut Stack) {
    stack.form();
    let old = stack.addresses();
    stack.kill();
    stack.start(&[1]);
    run_until_recorded(stack, 1);
    recover_as_planned(stack);
    assert_eq!(stack.addresses(), old);
}

/// Waits until the snapshot of a server has its present address.
fn run_until_recorded(stack: &Stack, at: usize) {
    let (line, volume) = (
        format!("^alive: {}.* {}:", stack.container(at), stack.server(at).address),
        stack.data_mount(at),
    );
    let mut grep = local("grep");
    grep.args([
        "-rq",
        "--include=*snapshot",
        "--exclude=remote.*",
        &line,
        volume["Source"].as_str().unwrap(),
    ]);
    wait_until("the server has recorded its address", || printed(&mut grep).is_ok());
}

/// Two servers are lost with their volumes. New ones join after the recovery.
fn two_lost(stack: &mut Stack) {
    stack.form();
    let addresses = stack.addresses();
    stack.destroy(1);
    stack.destroy(2);
    let lost = stack.names.split_off(1);
    let mut terminal = Terminal::new(stack);
    terminal.set("FLAGS", &format!("--lost {} --lost {}", addresses[1], addresses[2]));
    recover_at(stack, &mut terminal, &addresses[..1]);

    stack.names.extend(lost);
    stack.create(&[1, 2]);
    stack.start(&[1, 2]);
    assert_serve(&stack.servers());
}

/// Two servers are lost with their volumes, and new ones already run at their addresses.
fn two_came_back_empty(stack: &mut Stack) {
    stack.form();
    stack.destroy(1);
    stack.destroy(2);
    stack.create(&[1, 2]);
    stack.start(&[1, 2]);
    run_in_vain(stack);
    let addresses = stack.addresses();
    recover_at(stack, &mut Terminal::new(stack), &addresses);
}

/// The only server gets a new address, twice.
fn only_server(stack: &mut Stack) {
    stack.form();
    let mut terminal = Terminal::new(stack);
    move_to(stack, &mut terminal, 11);
    move_to(stack, &mut terminal, 21);
}

/// The two servers that start first are restored from backups, which lack a confirmed write.
fn restored(stack: &mut Stack) {
    stack.form();
    let on_stale_volumes = |line: &str| {
        for at in [0, 1] {
            let volume = stack.data_mount(at)["Source"].take();
            printed(local("sh").args(["-ec", line, volume.as_str().unwrap()])).unwrap();
        }
    };
    stack.kill();
    on_stale_volumes(r#"cp -a "$0" "$0.backup""#);
    stack.start(&stack.all());
    let (servers, old) = (stack.servers(), stack.addresses());
    wait_until("the last server has the write", || {
        servers[2].put("newest") && servers[2].has("newest")
    });
    stack.kill();
    on_stale_volumes(r#"rm -r "$0"; mv "$0.backup" "$0""#);
    let (mut terminal, new) = (Terminal::new(stack), stack.high_addresses(11));
    terminal.map(&old, &new);
    recover_at(stack, &mut terminal, &new);
    assert!(stack.servers().iter().all(|server| server.has("newest")));
}

/// Compose has no reason to create the containers again, so it does not restore their restart policies.
fn already_pinned(stack: &mut Stack) {
    stack.pins = stack.high_addresses(11);
    stack.form();
    let (containers, addresses) = (stack.containers(), stack.addresses());
    recover_at(stack, &mut Terminal::new(stack), &addresses);
    assert_eq!(stack.containers(), containers);
}

/// Compose 1 gives a new container a new anonymous volume, if only the image declares it.
fn volume_dropped(stack: &mut Stack) {
    stack.form();
    let (settings, addresses, mut terminal) =
        (stack.settings(), stack.addresses(), Terminal::new(stack));
    let volume = |at| stack.data_mount(at)["Name"].as_str().unwrap().to_owned();
    let volumes: Vec<_> = stack.all().into_iter().map(volume).collect();
    stack.prepare_pins(&addresses);
    terminal.step("stop").assert_ok();
    terminal.read_plan();
    terminal.step("recover").assert_refused(&format!("{} at /consul/data", volumes[0]));
    terminal.step("recover").assert_refused("has other volumes");
    terminal.step("recover").assert_refused("has other volumes");
    terminal.step("recover").assert_refused("no longer match");

    let empty = stack.all().into_iter().map(|at| stack.data_mount(at)["Name"].take());
    let empty: Vec<_> = empty.collect();
    stack.external_volumes = volumes;
    stack.create(&stack.all());
    for volume in empty {
        docker(&["volume", "rm", volume.as_str().unwrap()]);
    }
    terminal.step("recover").assert_ok();
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(&addresses);
}

/// Docker cannot fix addresses on this network, so the servers start in the order of their addresses.
fn no_subnet(stack: &mut Stack) {
    stack.subnet = None;
    stack.form();
    stack.kill();
    stack.start(&[1, 2, 0]);
    run_in_vain(stack);
    let (addresses, settings) = (stack.addresses(), stack.settings());
    let mut terminal = Terminal::new(stack);
    terminal.step("stop").assert_ok();
    terminal.read_plan();
    terminal.step("recover").assert_refused("or set PIN=no");

    terminal.set("PIN", "no");
    terminal.set("SERVERS", &[1, 2, 0].map(|at| stack.names[at].clone()).join(" "));
    terminal.step("recover").assert_ok();
    assert_eq!((stack.addresses(), stack.settings()), (addresses, settings));
    assert_serve(&stack.servers());
}

/// The servers of Compose move from a network without a subnet to a new one. The operator forgets both edits at first.
///
/// A client of Consul moves with them.
fn new_network(stack: &mut Stack) {
    let has_client = stack.release == Consul;
    stack.subnet = None;
    stack.form();
    if has_client {
        start_client(stack, &[stack.network]);
        assert_client_works(stack);
    }
    let (old, old_network, settings) = (stack.addresses(), stack.network, stack.settings());
    (stack.network, stack.subnet) = ("fixed", Some(stack.scope.free_subnet(PRIVATE_RANGE)));
    stack.client_networks.fill(stack.network);
    let (new, mut terminal) = (stack.high_addresses(11), Terminal::new(stack));
    terminal.map(&old, &new);
    terminal.step("stop").assert_ok();
    terminal.read_plan();
    terminal.step("recover").assert_refused(&format!("hostname: \"{}\"", stack.container(0)));

    stack.prepare_pins(&[]);
    terminal.step("recover").assert_refused(&format!("give s1 the fixed address {}", new[0]));
    stack.prepare_pins(&new);
    terminal.step("recover").assert_ok();
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(&stack.pins);
    if has_client {
        start_client(stack, &[stack.network]);
        assert_client_works(stack);
        assert_serve(&stack.servers());
        // This is why the page lets no agent keep the old network.
        start_client(stack, &[stack.network, old_network]);
        let (client, message) =
            (stack.container_of(CLIENT), "Multiple private IPv4 addresses found");
        wait_until("the client exits", || inspect(&client)["State"]["Status"] == "exited");
        assert!(log(&client).contains(message), "{}", log(&client));
    }
}

/// Gives the client these networks in the Compose file, and applies the whole file.
fn start_client(stack: &mut Stack, networks: &[&'static str]) {
    let servers = stack.containers();
    stack.client_networks = networks.to_vec();
    stack.write_compose_file();
    stack.compose(&["up", "-d"]);
    assert_eq!(stack.containers(), servers);
}

/// Asserts that the client takes a write and reads the old keys, and that the catalog has it at its present address.
#[track_caller]
fn assert_client_works(stack: &Stack) {
    let client = stack.agent(CLIENT);
    let is_listed = || {
        let nodes = client.ask("GET", "/v1/catalog/nodes", "").unwrap_or_default();
        nodes.as_array().is_some_and(|all| all.iter().any(|node| node["Address"] == client.address))
    };
    let works =
        || client.put("client") && OLD_KEYS.iter().all(|key| client.has(key)) && is_listed();
    assert!(holds_within(PATIENCE, works), "the client does not work");
}
