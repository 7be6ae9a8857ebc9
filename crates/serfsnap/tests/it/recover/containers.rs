//! Containers without a runtime, and the recovery of servers from them.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use test_support::{Cluster, Namespace, Product};
use test_support::{command, has_programs, skip, unused_host, wait_with_output};

use crate::common::{assert_code, stdout};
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
        let run_all =
            |cluster: &Cluster, name| SERVERS.map(|server| run(cluster, server, &moves, name));

        run_all(&cluster, "container-facts");
        // The data of a running server changes, so its own facts could be refused as outdated instead.
        fs::remove_file(cluster.root().join("shared/s1.json")).unwrap();
        let refused = run(&cluster, "s1", &moves, "container-recover");
        assert_code(&refused, 2);
        assert!(stdout(&refused).contains("still runs"), "{refused:?}");

        cluster.stop(&SERVERS);
        for output in run_all(&cluster, "container-facts") {
            assert_code(&output, 0);
        }
        assert_code(&run(&cluster, "s1", &moves, "container-doctor"), 1);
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

/// Returns whether containers can run here; if not, the test is skipped.
pub(crate) fn has_containers() -> bool {
    has_programs(&["chroot", "setpriv"])
        && Namespace::with_mounts("true", "")
            .map_err(|why| skip(format!("no containers: {why}")))
            .is_ok()
}

/// Returns a command that runs a code block in a container, which shares only its network with the test.
pub(crate) fn container(data: &Path, access: &str, volume: &Path, name: &str) -> Command {
    let mut container = command("setpriv");
    container.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    container.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--uts", "--fork"]);
    container.args(["--kill-child", "sh", "-c", CONTAINER]).args([data, volume]);
    container.args([env!("CARGO_BIN_EXE_serfsnap"), &block(name), access]);
    container
}

/// Runs a code block in a new container with the data directory of a server.
fn run(cluster: &Cluster, server: &str, moves: &[String], name: &str) -> Output {
    let mut container = container(&cluster[server].dir, "rw", &cluster.root().join("shared"), name);
    container.env("NAME", server).env("MOVES", moves.join(" "));
    wait_with_output(container.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
}
