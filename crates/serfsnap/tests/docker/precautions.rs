//! What the recipe and the tool must not do: lose data in a stop, log keys, or touch a server that runs.

use std::fs;
use std::net::UdpSocket;

use test_support::{Release, TIMEOUT, quoted, wait_until};

use crate::engine::{docker, inspect};
use crate::images::{self, data_path, owner};
use crate::server::assert_serve;
use crate::stack::{Launcher, Stack, Storage};
use crate::terminal::Terminal;

/// Returns servers of Consul that serve, and were created with these options and settings.
fn consul(count: usize, options: &[&str], data_dir: &str) -> Option<Stack> {
    let mut stack = Stack::new(Release::Consul, Launcher::Run, Storage::Anonymous, count)?;
    stack.options = options.iter().map(|option| (*option).to_owned()).collect();
    stack.configs.iter_mut().for_each(|config| config["data_dir"] = data_dir.into());
    stack.form();
    Some(stack)
}

/// Asserts that step 1 refuses for this reason, and that the servers go on as before.
#[track_caller]
fn assert_nothing_stops(stack: &Stack, terminal: &Terminal, why: &str) {
    let settings = stack.settings();
    let pasted = terminal.step("stop");
    pasted.assert_refused("Nothing was stopped");
    pasted.assert_refused(why);
    assert!(stack.states().iter().all(|state| state == "running"));
    assert_eq!(stack.settings(), settings);
    assert!(!terminal.directory.join("recovery").exists());
}

/// Saves the data as the page says, with one interruption, and recovers it in new containers.
fn save_and_recover(mut stack: Stack, mut terminal: Terminal) {
    let addresses = stack.addresses();
    terminal.interrupt_once("run");
    assert_eq!(terminal.step("save").code, None);
    terminal.set_aside("saved");
    terminal.step("save").assert_refused("was not empty");
    terminal.set_aside("saved");
    docker(&["volume", "rm", &format!("{}-saved", stack.names[0])]);
    let pasted = terminal.step("save");
    assert!(
        pasted.code == Some(0) && pasted.screen.contains("All servers are saved"),
        "{pasted:?}"
    );

    stack.keep_hostnames();
    for container in stack.containers() {
        docker(&["rm", "--force", "--volumes", &container]);
    }
    let data = stack.configs[0]["data_dir"].as_str().unwrap();
    stack.options = vec![format!("--volume=SERVER-saved:{data}")];
    stack.create(&stack.all());
    terminal.recover();
    stack.assert_serve_at(&addresses);
}

#[test]
fn servers_with_rm_are_saved_before_they_stop() {
    let Some(stack) = consul(3, &["--rm"], "/consul/data") else { return };
    let terminal = Terminal::new(&stack);
    assert_nothing_stops(&stack, &terminal, "runs with --rm");
    save_and_recover(stack, terminal);
}

#[test]
fn data_outside_a_volume_is_saved() {
    let Some(stack) = consul(1, &[], "/tmp/data") else { return };
    let mut terminal = Terminal::new(&stack);
    assert_nothing_stops(&stack, &terminal, "has no Raft log on a volume");
    terminal.set("DATA", "/tmp/data");
    assert_nothing_stops(&stack, &terminal, "cannot read and write /tmp/data");
    save_and_recover(stack, terminal);
}

#[test]
fn a_volume_in_memory_is_saved() {
    let volume = "--mount=dst=/consul/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs";
    let Some(stack) = consul(1, &[volume], "/consul/data") else { return };
    let terminal = Terminal::new(&stack);
    assert_nothing_stops(&stack, &terminal, "only in memory");
    save_and_recover(stack, terminal);
}

#[test]
fn memory_is_noticed_after_a_warning_and_below_the_data_directory() {
    for path in ["/consul/data", "/consul/data/raft"] {
        let volume = format!("--mount=dst={path},volume-opt=type=tmpfs,volume-opt=device=tmpfs");
        let Some(stack) = consul(1, &[&volume], "/consul/data") else { return };
        let terminal = Terminal::new(&stack);
        // Docker passes on the two output streams of a container in any order.
        terminal.wrap("docker", r#"[ "$1" != run ] || echo A warning. >&2; exec "$REAL" "$@""#);
        assert_nothing_stops(&stack, &terminal, "only in memory");
        save_and_recover(stack, terminal);
    }
}

#[test]
fn a_tmpfs_is_neither_stopped_nor_called_saved() {
    let Some(stack) = consul(1, &["--tmpfs=/consul/data/raft:uid=100"], "/consul/data") else {
        return;
    };
    let terminal = Terminal::new(&stack);
    assert_nothing_stops(&stack, &terminal, "has no Raft log on a volume");
    terminal.step("save").assert_refused("Not saved");
    docker(&["unpause", &stack.names[0]]);

    let mut mistaken = Terminal::new(&stack);
    let servers = [format!("{}x", stack.names[0]), stack.names[0].clone()];
    mistaken.set("SERVERS", &servers.join(" "));
    mistaken.step("tmpfs").assert_refused(&servers[0]);
    let has_copy = |name| mistaken.directory.join(format!("in-memory/{name}.tar")).exists();
    assert_eq!(servers.map(has_copy), [false, true]);
    mistaken.set_aside("in-memory");

    terminal.step("tmpfs").assert_ok();
    terminal.paste("tar -tf in-memory/*.tar ./raft/raft.db").assert_ok();
    assert_serve(&stack.servers());
}

#[test]
fn slips_stop_nothing() {
    let Some(stack) = consul(1, &[], "/consul/data") else { return };
    let servers = format!("{0} {0}x", stack.names[0]);
    for (name, value, why) in [
        ("SERVERS", &*servers, "has no container"),
        ("OWNER", "101:101", "101:101 cannot"),
        ("DATA", "/data", "/data"),
    ] {
        let mut terminal = Terminal::new(&stack);
        terminal.set(name, value);
        assert_nothing_stops(&stack, &terminal, why);
    }
    let mut terminal = Terminal::new(&stack);
    let (tool, moved) = (terminal.directory.join("serfsnap"), stack.root().join("serfsnap"));
    fs::rename(&tool, &moved).unwrap();
    assert_nothing_stops(&stack, &terminal, "serfsnap");
    fs::rename(&moved, &tool).unwrap();

    // A wrong network is noticed later. The operator gives up, and starts the server by hand.
    let settings = stack.settings();
    terminal.set("NETWORK", "elsewhere");
    terminal.step("stop").assert_ok();
    assert_eq!(inspect(&stack.names[0])["HostConfig"]["RestartPolicy"]["Name"], "no");
    terminal.step("recover").assert_refused("is not on the network elsewhere");
    terminal.paste("restore_policies").assert_ok();
    stack.start(&[0]);
    terminal.step("recover").assert_refused("is not stopped");
    assert_eq!(stack.settings(), settings);
    assert_serve(&stack.servers());
}

#[test]
fn the_copy_is_made_and_reaches_no_log() {
    let Some(stack) = consul(1, &[], "/consul/data") else { return };
    let syslog = UdpSocket::bind("127.0.0.1:0").unwrap();
    syslog.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut terminal = Terminal::new(&stack);
    // The root of a disk has this folder, which the agent's user cannot read.
    docker(&["exec", &stack.names[0], "mkdir", "-m", "700", "/consul/data/lost+found"]);
    // This is what a default in the daemon's configuration does.
    let default = format!(
        "--log-driver syslog --log-opt syslog-address=udp://{}",
        syslog.local_addr().unwrap()
    );
    let script = r#"case "$*" in *--log-driver*) ;; run*) shift; set -- run DEFAULT "$@" ;; esac; exec "$REAL" "$@""#;
    terminal.wrap("docker", &script.replace("DEFAULT", &default));
    terminal.step("save").assert_ok();
    terminal.recover();
    terminal
        .paste(&format!("docker run --rm --network none {} echo the first line", images::busybox()))
        .assert_ok();
    let mut first = [0; 4096];
    let length = syslog.recv(&mut first).unwrap();
    let first = String::from_utf8_lossy(&first[..length]);
    assert!(first.contains("the first line"), "{first}");
}

#[test]
fn a_link_without_a_target_stops_the_copy_until_it_is_removed() {
    let Some(stack) = consul(1, &[], "/consul/data") else { return };
    let (addresses, name) = (stack.addresses(), &stack.names[0]);
    docker(&["exec", name, "ln", "-s", "gone", "/consul/data/old-link"]);
    let mut terminal = Terminal::new(&stack);
    terminal.step("stop").assert_refused("old-link");
    terminal.paste(&format!("helper {name} rm \"$DATA/old-link\"")).assert_ok();
    terminal.set_aside("recovery");
    terminal.recover();
    stack.assert_serve_at(&addresses);
}

#[test]
fn a_running_consul_is_refused() {
    check_running(Release::Consul, Storage::Named);
}

#[test]
fn a_running_nomad_is_refused() {
    check_running(Release::CurrentNomad, Storage::Bind);
}

/// Gives a running and a paused server to the tool: in a helper, in one that is root, and on the host.
fn check_running(release: Release, storage: Storage) {
    let Some(stack) = Stack::new(release, Launcher::Run, storage, 1) else { return };
    stack.form();
    let (mut terminal, name) = (Terminal::new(&stack), &stack.names[0]);
    let map = format!("--map {}={}", stack.addresses()[0], stack.high_addresses(11)[0]);
    let (data, source) =
        (data_path(stack.product()), quoted(stack.data_mount(0)["Source"].as_str().unwrap()));
    let in_helper = format!("helper {name} /tmp/serfsnap");
    let places = [
        (owner(stack.product()), &*in_helper, data),
        ("0:0", &in_helper, data),
        ("", "serfsnap", &source),
    ];
    for change in ["pause", "unpause"] {
        for (user, tool, data) in places {
            terminal.set("OWNER", user);
            let pasted = terminal.paste(&format!("{tool} facts {data} </dev/null >facts.json"));
            assert!(pasted.screen.contains("an agent runs here"), "{pasted:?}");
            for line in [
                format!("{tool} doctor {map} {data} </dev/null"),
                format!("{tool} recover --yes --assume-stopped {map} {data} </dev/null"),
                format!("serfsnap doctor {map} facts.json"),
            ] {
                terminal.paste(&line).assert_refused("an agent still runs");
            }
        }
        docker(&[change, name]);
    }
    assert_serve(&stack.servers());
}

/// The tool cannot see a container between two starts. The steps can, and they stop it.
#[test]
fn a_server_that_restarts_in_a_loop_is_stopped() {
    let Some(stack) = Stack::new(Release::Consul, Launcher::Run, Storage::Bind, 1) else { return };
    stack.form();
    let (addresses, settings, name) = (stack.addresses(), stack.settings(), &stack.names[0]);
    let broken = stack.root().join(name).join("config/broken.json");
    fs::write(&broken, "{").unwrap();
    docker(&["restart", "-t", "0", name]);
    // The pause doubles with each restart, and is then longer than the checks of step 1.
    wait_until("the server waits for a late restart", || {
        let container = inspect(name);
        container["RestartCount"].as_u64() > Some(8) && container["State"]["Restarting"] == true
    });
    let mut terminal = Terminal::new(&stack);
    let pasted = terminal.paste("helper $SERVERS /tmp/serfsnap facts $DATA </dev/null");
    assert!(pasted.screen.contains(r#""is_running":false"#), "{pasted:?}");
    terminal.paste("(set -eu; set_addresses)").assert_refused("is not stopped");
    terminal.step("stop").assert_ok();
    assert_eq!(stack.states(), ["exited"]);

    fs::remove_file(broken).unwrap();
    terminal.set_aside("recovery");
    terminal.recover();
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(&addresses);
}
