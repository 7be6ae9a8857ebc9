//! The guard in a container of its own, beside a server that is cut off from the others.

use std::time::{Duration, Instant};

use serde_json::json;
use test_support::manual::{block, set_variable};
use test_support::{Product, Release, holds_within, wait_until};

use crate::engine::{docker, inspect, local, log, printed, try_docker};
use crate::images::{self, owner};
use crate::server::{PATIENCE, assert_serve};
use crate::stack::{Launcher, Stack, Storage};
use crate::terminal::Terminal;

/// How long agents go on gossiping to a failed member, which would end the split without a guard.
const LAST_GOSSIP: Duration = Duration::from_secs(32);

#[test]
fn a_sidecar_heals_a_split_of_consul() {
    check(Release::Consul, Storage::Anonymous);
}

#[test]
fn a_sidecar_heals_a_split_of_nomad() {
    check(Release::CurrentNomad, Storage::Named);
}

/// Disconnects the last server until the others have removed it, and connects it again.
///
/// An agent that keeps running would look for the others for 72 hours, so it also crashes while it is cut off.
fn check(release: Release, storage: Storage) {
    let Some(mut stack) = Stack::new(release, Launcher::Run, storage, 3) else { return };
    stack.pins = stack.high_addresses(11);
    // It must be able to start without a network, and then stops its `retry_join` at itself.
    let (own, list, config) =
        (&stack.pins[2], json!(["servers", "127.0.0.1"]), &mut stack.configs[2]);
    if release.product() == Product::Consul {
        (config["advertise_addr"], config["retry_join"]) = (json!(own), list);
    } else {
        config["advertise"] = json!({ "http": own, "rpc": own, "serf": own });
        config["server"]["server_join"]["retry_join"] = list;
    }
    stack.form();
    let (sidecar, first, network) = (Sidecar::start(&stack), stack.server(0), stack.network_name());
    for network in [&network, &stack.scope.name("other")] {
        docker(&["network", "disconnect", network, &sidecar.agent]);
    }
    assert!(holds_within(PATIENCE, || first.voters().len() == 2), "the others keep the server");
    let removed = Instant::now();
    sidecar.crash_agent();
    wait_until("no side gossips with the other", || removed.elapsed() > LAST_GOSSIP);
    assert_eq!(sidecar.metric("attempts_total"), Some(0));
    docker(&["network", "connect", "--ip", &stack.pins[2], &network, &sidecar.agent]);
    assert_serve(&stack.servers());
    wait_until("the guard has joined", || sidecar.metric("attempts_total") > Some(0));
    sidecar.check();

    // Docker does not start a sidecar whose agent is down.
    docker(&["kill", &sidecar.agent, &sidecar.guard]);
    assert!(try_docker(&["start", &sidecar.guard]).unwrap_err().contains("non running container"));
    docker(&["start", &sidecar.agent]);
    docker(&["start", &sidecar.guard]);
    assert_serve(&stack.servers());
    sidecar.check();
}

/// The guard of the last server.
struct Sidecar {
    agent: String,
    guard: String,
    /// It has the variables of the page's block.
    terminal: Terminal,
}

impl Sidecar {
    /// Pastes the blocks of the page, with one interruption.
    fn start(stack: &Stack) -> Self {
        let (agent, mut start) = (stack.names[2].clone(), block("sidecar-docker"));
        set_variable(&mut start, "AGENT", &agent);
        set_variable(&mut start, "IMAGE", images::busybox());
        if stack.product() == Product::Nomad {
            set_variable(&mut start, "OWNER", owner(Product::Nomad));
            let files = "--keyring /nomad/data/server/serf.keyring --seed-from /nomad/data/server/serf/snapshot";
            set_variable(&mut start, "GUARD", &format!("--nomad {files}"));
        }
        let mut terminal = Terminal::new(stack);
        let (variables, commands) = start.split_once("\n\n").unwrap();
        terminal.definitions = format!("{variables}\n");
        terminal.interrupt_once("run -d");
        assert_eq!(terminal.paste(commands).code, None);
        docker(&["rm", "--force", &format!("{agent}-guard")]);
        terminal.paste(commands).assert_ok();
        let sidecar = Self { guard: format!("{agent}-guard"), agent, terminal };
        wait_until("the guard knows all servers", || sidecar.metric("known") == Some(3));
        sidecar.check();
        sidecar
    }

    #[track_caller]
    fn check(&self) {
        let pasted = self.terminal.paste(&block("sidecar-check"));
        pasted.assert_ok();
        assert!(pasted.screen.contains("peers and index"), "{pasted:?}");
    }

    /// Kills the agent's process, which Docker starts again in a new network namespace. The guard must follow it.
    fn crash_agent(&self) {
        let process = inspect(&self.agent)["State"]["Pid"].to_string();
        printed(local("sh").args(["-c", "kill -KILL $0", &process])).unwrap();
        wait_until("the guard starts again", || inspect(&self.guard)["RestartCount"] == 1);
        assert!(log(&self.guard).contains("the guard's network is gone"));
        let namespace = |name| try_docker(&["exec", name, "readlink", "/proc/self/ns/net"]);
        wait_until("both have one network", || {
            namespace(&self.agent).is_ok_and(|own| namespace(&self.guard) == Ok(own))
        });
    }

    fn metric(&self, name: &str) -> Option<u64> {
        let all = try_docker(&["exec", &self.guard, "sh", "-c", "cat /state/*.prom"]).ok()?;
        let line =
            all.lines().find(|line| line.starts_with(&format!("serfsnap_guard_{name}{{")))?;
        line.rsplit(' ').next()?.parse().ok()
    }
}
