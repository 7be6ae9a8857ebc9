//! Containers without a runtime, and the recovery of servers from them.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output};

use rustix::process::Signal;
use serde_json::{Value, json};
use test_support::{Agent, Cluster, Namespace, Product};
use test_support::{command, has_programs, skip, unused_host};

use crate::common::{assert_code, run_in, run_with_input, stderr, stdout};
use crate::guard::service::block;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

/// Runs the command `$3` as the first process of a root that has only the program `$2`, its libraries, the data
/// directory `$0` with the access `$4`, and the volume `$1`. It runs as user 100, who owns the data directory as an agent would.
const CONTAINER: &str = r#"
set -e
read -r id _ </proc/self/stat
mkdir -p "$1" "$1.root"
echo "$id" >"$1.pid"
chown -R 100:100 "$0" "$1"
mount -t tmpfs -o mode=755 root "$1.root"
cd "$1.root"
mkdir agent app proc state
for name in bin lib lib64 usr; do
    if [ -e "/$name" ]; then mkdir "$name" && mount --bind -o ro "/$name" "$name"; fi
done
touch app/serfsnap
mount --bind -o ro "$2" app/serfsnap
mount --bind -o "$4" "$0" agent
mount --bind "$1" state
mount -t proc proc proc
[ ! -e usr/bin/perl ] || mount --bind /dev/null usr/bin/perl
echo "${NAME:-container}" >/proc/sys/kernel/hostname
mount -o remount,ro "$1.root"
exec env PATH=/app:/usr/sbin:/usr/bin chroot . setpriv --reuid 100 --regid 100 --clear-groups --bounding-set=-all \
    --no-new-privs --pdeathsig KILL sh -c "exec $3"
"#;

#[test]
fn moved_servers_are_recovered_from_containers() {
    if !has_containers() {
        return;
    }
    for product in [Product::Consul, Product::Nomad] {
        let Some(mut cluster) = Cluster::running(product, SERVERS.len(), 0) else { return };
        let new = SERVERS.map(|_| unused_host().to_string());
        let moves = cluster.agents.iter().zip(&new);
        let moves: Vec<_> =
            moves.map(|(agent, new)| format!("--map {}={new}", agent.addr)).collect();
        let run_all = |cluster: &Cluster, name| {
            SERVERS.map(|server| run(cluster, server, &moves, &block(name), b""))
        };

        for output in run_all(&cluster, "container-facts") {
            assert!(stderr(&output).contains("an agent runs here"), "{output:?}");
        }
        // The data of a running server changes, so its own facts could be refused as outdated instead.
        fs::remove_file(cluster.root().join("shared/s1.json")).unwrap();
        let refused = run(&cluster, "s1", &moves, &block("container-recover"), b"");
        assert_code(&refused, 2);
        assert!(stdout(&refused).contains("still runs"), "{refused:?}");

        cluster.stop(&SERVERS);
        for output in run_all(&cluster, "container-facts") {
            assert_eq!((output.status.code(), stderr(&output).as_str()), (Some(0), ""));
        }
        assert_code(&run(&cluster, "s1", &moves, &block("container-doctor"), b""), 1);
        for output in run_all(&cluster, "container-recover") {
            assert_code(&output, 0);
        }
        for (agent, new) in cluster.agents.iter_mut().zip(new) {
            assert_eq!(fs::metadata(agent.snapshot(test_support::Pool::Lan)).unwrap().uid(), 100);
            agent.addr = new;
        }
        for name in SERVERS {
            cluster.start(&[name]);
        }
        cluster.assert_serves(&SERVERS);
    }
}

/// Like pods of the Helm chart, the servers leave at the same time, and return at unknown addresses with `retry_join`.
#[test]
fn a_stateful_set_is_recovered_after_it_was_scaled_down() {
    if !has_containers() {
        return;
    }
    let Some(mut cluster) = Cluster::running(Product::Consul, SERVERS.len(), 0) else { return };
    cluster.agents.iter().for_each(|agent| agent.daemon().signal(Signal::TERM));
    cluster.agents.iter_mut().for_each(Agent::wait_for_exit);

    let in_helpers = |name, input: &[u8]| {
        let block = block(name);
        let (_, rest) = block.split_once("-- /tmp/").unwrap();
        let line = rest.split(['>', '\n']).next().unwrap();
        SERVERS.map(|server| {
            let output = run(&cluster, server, &[], line, input);
            assert_code(&output, 0);
            output.stdout
        })
    };
    let facts = in_helpers("kubernetes-doctor", b"");
    let copies = tempfile::tempdir().unwrap();
    for (name, facts) in SERVERS.iter().zip(&facts) {
        fs::write(copies.path().join(name), facts).unwrap();
    }
    let plan = run_in(&copies, "doctor --json s1 s2 s3");
    assert_code(&plan, 1);
    let plan: Value = serde_json::from_slice(&plan.stdout).unwrap();
    in_helpers("kubernetes-recover", &facts.concat());

    let new = SERVERS.map(|_| unused_host().to_string());
    for (agent, addr) in cluster.agents.iter_mut().zip(&new) {
        agent.addr.clone_from(addr);
        agent.configure_retry_join(&json!(new));
    }
    for group in ["first", "later"] {
        let names = plan["start"][group].as_array().unwrap().iter();
        let names: Vec<_> = names.map(|name| name.as_str().unwrap()).collect();
        cluster.start(&names);
        cluster.assert_serves(if group == "first" { &names } else { &SERVERS });
    }
}

/// Returns whether containers can run here; if not, the test is skipped.
pub(crate) fn has_containers() -> bool {
    has_programs(&["chroot", "setpriv"])
        && Namespace::with_mounts("true", "")
            .map_err(|why| skip(format!("no containers: {why}")))
            .is_ok()
}

/// Returns a command that runs a line in a container, which shares only its network with the test.
pub(crate) fn container(data: &Path, access: &str, volume: &Path, line: &str) -> Command {
    let mut container = command("setpriv");
    container.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    container.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--uts", "--fork"]);
    container.args(["--kill-child", "sh", "-c", CONTAINER]).args([data, volume]);
    container.args([env!("CARGO_BIN_EXE_serfsnap"), line, access]);
    container
}

/// Runs a line in a new container with the data directory of a server.
fn run(cluster: &Cluster, server: &str, moves: &[String], line: &str, input: &[u8]) -> Output {
    let mut container = container(&cluster[server].dir, "rw", &cluster.root().join("shared"), line);
    run_with_input(container.env("NAME", server).env("MOVES", moves.join(" ")), input)
}
