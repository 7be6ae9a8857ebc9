//! Follows the steps of docs/DELETED.md for running servers, whose memory has the only copy of the new writes.

use std::path::PathBuf;
use std::process::Stdio;

use serde_json::json;
use test_support::manual::block;
use test_support::raft_db::set_term;
use test_support::{
    Cluster, Machine, Product, Release, TIMEOUT, command, has_programs, holds_within, names_in,
    token, wait_until, wait_with_output, write_file,
};

use super::{Page, Site, address, check_output, commands_in, raft_addresses};
use crate::common::stdout;
use crate::docs::messages::{OF_A_DROPPED_SNAPSHOT, OF_NO_SNAPSHOTS};
use crate::guard::service::site::{SERVERS, configure_agent};

/// The number of entries that a snapshot leaves in the log, and the larger number of writes between two snapshots.
const TRAILING_ENTRIES: usize = 5;
const WRITES: usize = 20;
/// The number of writes by which a later old snapshot is ahead. It ends among the new entries.
const GAP: usize = 30;
/// An old term that no test reaches by elections, and one that a few elections reach.
const HIGH_TERM: u64 = 50;
const NEAR_TERM: u64 = 8;

/// Three servers of one product, and the keys that they have confirmed.
struct Run {
    site: Site,
    page: Page,
    keys: Vec<String>,
}

#[test]
fn nomad_keeps_its_new_writes_with_short_logs_and_a_later_old_snapshot() {
    let Some(mut run) = Run::with_old_snapshots(Release::CurrentNomad, HIGH_TERM) else { return };
    // Only this snapshot has these keys, so the deletion of the logs loses them.
    let kept = run.keys.len();
    run.write(GAP);
    run.keys.truncate(kept);
    run.save(2);
    run.delete_logs();
    // With its later snapshot, s3 would win any election that it begins.
    run.configure(2, &json!({ "raft_multiplier": 10 }));
    run.site.start(run.cluster(), 0..3);
    wait_until("s3 gets the snapshot of the leader", || {
        run.site.machines[2].read("/var/log/nomad.log").contains("Installed remote snapshot")
    });
    run.configure(2, &json!({ "raft_multiplier": null }));
    run.write_around_a_failed_backup();

    let chosen = run.leader();
    run.check_slips(chosen);
    run.save_memory(chosen);
    let chosen = run.crash_and_choose_again(chosen);
    run.finish(chosen);
}

#[test]
fn consul_keeps_its_new_writes_with_short_logs_and_a_term_that_has_risen() {
    let Some(mut run) = Run::with_old_snapshots(Release::Consul, NEAR_TERM) else { return };
    let old_term = run.cluster()["s1"].raft().1;
    run.delete_logs();
    run.site.start(run.cluster(), 0..3);
    run.write_around_a_failed_backup();
    while run.cluster().agents.iter().any(|server| server.raft().1 < old_term) {
        run.depose_leader();
    }

    let chosen = run.leader();
    run.save_memory(chosen);
    // The operator has closed the shell, and begins again.
    run.site.machines[chosen].run("rm .profile; mv consul-backup earlier");
    assert!(run.paste(chosen, "keep-new").contains("null or not set"));
    run.save_memory(chosen);
    let chosen = run.crash_and_choose_again(chosen);
    run.finish(chosen);
}

#[test]
fn consul_keeps_the_writes_of_a_leader_without_snapshots() {
    check_deleted_snapshots(Release::Consul);
}

#[test]
fn nomad_keeps_the_writes_of_a_leader_without_snapshots() {
    check_deleted_snapshots(Release::CurrentNomad);
}

/// One server is far behind, and another is lost, so only the memory of the leader has the newest keys.
fn check_deleted_snapshots(release: Release) {
    let Some(mut run) = Run::with_old_snapshots(release, NEAR_TERM) else { return };
    let (leader, name) = (run.leader(), release.product().program());
    let [behind, lost] = [1, 2].map(|step| (leader + step) % 3);
    run.put("first");
    run.put("latest");
    run.page.follow(&run.site.machines[behind], "kill");
    run.write_through(&[leader, lost], WRITES);
    run.save(leader);
    let machines = &run.site.machines;
    machines[leader].run(&format!("rm -r $(find /opt/{name} -name snapshots)"));
    run.site.start(run.cluster(), [behind]);
    wait_until("the leader cannot send a snapshot", || {
        machines[leader].read(&format!("/var/log/{name}.log")).contains(OF_NO_SNAPSHOTS)
    });
    run.page.follow(&machines[lost], "kill");

    // `tar` exits with 1 if the agent writes meanwhile.
    machines[leader].output(&run.page.commands("copy").join("\n"));
    run.page.expect(&machines[leader], "snapshot-again", 0);
    for at in [behind, leader] {
        run.page.follow(&machines[at], "kill");
    }
    run.recover_alone(leader, [behind, lost]);
    run.site.boot_one_by_one();
    run.check_keys();
}

#[test]
fn consul_saves_its_memory_with_acls_and_tls() {
    check_acls_and_tls(Release::Consul);
}

#[test]
fn nomad_saves_its_memory_with_acls_and_tls() {
    check_acls_and_tls(Release::CurrentNomad);
}

/// Pastes steps 2 and 4, which ask the agent, into the shell of GUARD. The server has the settings of that page.
fn check_acls_and_tls(release: Release) {
    if !has_programs(&["bash", "curl"]) {
        return;
    }
    let Some(mut cluster) = Cluster::of(release, 1, 0) else { return };
    let (product, token) = (release.product(), token(1));
    let (name, root) = (product.program(), cluster.root().display().to_string());
    let (etc, addr) = (format!("/etc/{name}.d"), cluster["s1"].addr.clone());
    let url = format!("https://{addr}:{}", product.choose(8501, 4646));
    cluster.tls(&["ca", "create"]);
    cluster.tls(&["cert", "create", "-server", "-additional-ipaddress", &addr]);
    let cert = format!("{root}/{}", product.choose("dc1-server-consul-0", "global-server-nomad"));
    let ca = format!("{root}/{name}-agent-ca.pem");
    let (key, cert) = (format!("{cert}-key.pem"), format!("{cert}.pem"));
    let curl: [&str; 8] = ["curl", "--cacert", &ca, "--cert", &cert, "--key", &key, &url];
    let server = &mut cluster.agents[0];
    server.curl = Some(curl.map(str::to_owned).to_vec());
    server.token = Some(token.clone());
    let settings = block(&format!("{name}-settings")).replace(&etc, &root);
    write_file(server.dir.join("etc/security.hcl"), settings);
    if product == Product::Consul {
        let acl = json!({ "tokens": { "master": token, "agent": token } });
        server.configure(&json!({ "primary_datacenter": "dc1", "acl": acl }));
    }
    cluster.form();
    for key in ["first", "latest"] {
        wait_until("a write succeeds", || cluster["s1"].put(key, "confirmed"));
    }

    let shell = block(&format!("{name}-shell")).replace(&etc, ".").replace("127.0.0.1", &addr);
    let steps = ["choose", "save-memory"].map(|it| commands_in(&Page::of(product).block(it)));
    let usual_url = format!("http://127.0.0.1:{}", product.choose(8500, 4646));
    let steps = steps.concat().join("\n");
    assert!(steps.contains(&usual_url), "{steps}");
    let steps = steps.replace(&usual_url, &url);
    // This agent is no service of systemd.
    let program = release.program();
    let setup = format!("DATA=s1; systemctl() {{ :; }}; {name}() {{ command {program} \"$@\"; }}");
    cluster.write("token", &format!("{token}\n"));
    let script = format!("{setup}\n{{\n{shell}}} <token\n{steps}");
    let mut bash = command("bash");
    bash.args(["-ec", &script]).env("CHECKPOINT_DISABLE", "1").current_dir(&root);
    let output =
        wait_with_output(bash.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    assert!(output.status.success(), "{output:?}");
    assert_eq!(stdout(&output).matches(r#""value":"confirmed""#).count(), 2, "{output:?}");
    assert!(cluster.root().join(format!("{name}-backup/{name}.snap")).exists());
}

impl Run {
    /// Returns running servers that each have two snapshots of a term above this one.
    fn with_old_snapshots(release: Release, term: u64) -> Option<Self> {
        let site = Site::stopped_with(&[release])?;
        let mut run = Self { site, page: Page::of(release.product()), keys: Vec::new() };
        let seeds = json!([0, 1, 2].map(|at| address(1, at)));
        for at in 0..3 {
            run.site.clusters[0].agents[at].configure_retry_join(&seeds);
            run.configure(at, &json!({ "raft_trailing_logs": TRAILING_ENTRIES }));
            set_term(&run.raft(at).join("raft.db"), term);
        }
        run.site.start(run.cluster(), 0..3);
        // The tests pause servers, which must stay voters meanwhile.
        let keep = "operator autopilot set-config -cleanup-dead-servers=false";
        let keep = format!("{} {keep}", release.product().program());
        wait_until("autopilot keeps failed servers", || run.site.machines[0].succeeds(&keep));
        run.replace_snapshots();
        Some(run)
    }

    fn delete_logs(&mut self) {
        self.site.machines.iter_mut().for_each(Machine::power_off);
        for machine in &mut self.site.machines {
            machine.boot();
            machine.run("rm $(find /opt -name raft.db); truncate -s 0 /var/log/*.log");
        }
    }

    /// Writes keys, lets a backup drop them from every log, and writes further keys.
    fn write_around_a_failed_backup(&mut self) {
        self.put("first");
        self.write(WRITES);
        for at in 0..3 {
            let (old, printed) = (self.snapshots(at), self.try_save(at));
            assert!(OF_A_DROPPED_SNAPSHOT.iter().all(|it| printed.contains(it)), "{printed}");
            assert_eq!(self.snapshots(at), old);
        }
        self.put("latest");
        self.write(WRITES);
    }

    /// Pauses the leader until the other servers have elected another one.
    fn depose_leader(&self) {
        let (at, name) = (self.leader(), self.page.product.program());
        let others: Vec<_> = SERVERS.into_iter().filter(|other| *other != SERVERS[at]).collect();
        self.site.machines[at].run(&format!("systemctl kill -s STOP {name}"));
        self.cluster().leader(&others);
        self.site.machines[at].run(&format!("systemctl kill -s CONT {name}"));
        self.cluster().leader(&SERVERS);
    }

    /// Checks that step 4 replaces no earlier backup, and that step 5 then moves nothing.
    fn check_slips(&self, chosen: usize) {
        let (machine, name) = (&self.site.machines[chosen], self.page.product.program());
        self.page.follow(machine, "copy");
        self.paste(chosen, "choose");
        let kept = self.paste(chosen, "keep-one");
        machine.run(&format!("mkdir {name}-backup"));
        assert!(self.paste(chosen, "save-memory").contains("File exists"));
        assert_eq!(self.paste(chosen, "keep-new"), "No new snapshot\n");
        assert_eq!(self.snapshots(chosen), [kept.trim()]);
        machine.run(&format!("rmdir {name}-backup"));
    }

    /// Does steps 2 to 5.
    fn save_memory(&self, chosen: usize) {
        let (machine, name) = (&self.site.machines[chosen], self.page.product.program());
        // `tar` exits with 1 if the agent writes meanwhile.
        for machine in &self.site.machines {
            let copied = machine.output(&self.page.commands("copy").join("\n"));
            assert!(matches!(copied.status.code(), Some(0 | 1)), "{copied:?}");
        }
        let values = self.paste(chosen, "choose");
        assert_eq!(values.matches(r#""value":"confirmed""#).count(), 2, "{values}");

        let entry = |folder: &String| folder.split('-').nth(1).unwrap().parse::<u64>().unwrap();
        let highest = self.snapshots(chosen).iter().map(entry).max();
        let kept = self.paste(chosen, "keep-one").trim().to_owned();
        assert_eq!((self.snapshots(chosen), Some(entry(&kept))), (vec![kept.clone()], highest));

        check_output(&self.page.block("save-memory"), &self.paste(chosen, "save-memory"));
        assert_eq!(machine.run(&format!("stat -c %a {name}-backup")), "700\n");

        let new = self.paste(chosen, "keep-new");
        assert!(self.snapshots(chosen) == [new.trim()] && new.trim() != kept, "{new}");
        machine.run(&format!("test -s {name}-recovery/{kept}/state.bin"));
    }

    /// Restarts the chosen server after step 5, as systemd does after a crash. Returns the server for the next attempt.
    fn crash_and_choose_again(&mut self, crashed: usize) -> usize {
        let (machine, name) = (&self.site.machines[crashed], self.page.product.program());
        self.page.follow(machine, "kill");
        self.write_through(&[1, 2].map(|step| (crashed + step) % 3), 1);
        self.site.machines[crashed].run(&format!("systemctl start {name}"));
        assert_eq!(self.paste(crashed, "same-process"), "Begin again\n");
        let chosen = (0..3).find(|at| *at != crashed).unwrap();
        self.save_memory(chosen);
        chosen
    }

    /// Does steps 6 to 8, and checks the keys after a crash that follows each of the last two.
    fn finish(mut self, chosen: usize) {
        let saved = self.keys.len();
        self.write(WRITES);
        let others = [1, 2].map(|step| (chosen + step) % 3);
        check_output(&self.page.block("same-process"), &self.paste(chosen, "same-process"));
        assert_eq!(self.paste(chosen, "hold"), "");
        for at in others.into_iter().chain([chosen]) {
            // The last server would leave at SIGTERM.
            if at == 2 {
                self.page.follow(&self.site.machines[at], "kill");
            }
            let block = if at == chosen { "stop-chosen-last" } else { "hold" };
            check_output(&self.page.block(block), &self.paste(at, block));
        }
        // A boot starts the agents of the held servers, which must exit.
        let name = self.page.product.program();
        for at in others {
            let machine = &mut self.site.machines[at];
            machine.power_off();
            machine.boot();
            machine.run(&format!("systemctl start {name}"));
            wait_until("the agent exits", || {
                machine.succeeds(&format!("systemctl is-failed {name}"))
            });
        }
        self.recover_alone(chosen, others);
        self.check_keys();
        self.replace_snapshots();
        self.site.boot_one_by_one();
        self.check_keys();

        self.restore(chosen);
        self.keys.truncate(saved);
        self.site.boot_one_by_one();
        self.check_keys();
    }

    /// Recovers the chosen server, and adds the others as returning servers.
    fn recover_alone(&self, chosen: usize, others: [usize; 2]) {
        let (page, cluster, machine) = (&self.page, self.cluster(), &self.site.machines[chosen]);
        page.follow(machine, "copy");
        page.follow(machine, "facts");
        let lost = others.map(|at| format!("--lost {}", SERVERS[at])).join(" ");
        machine.run(&page.commands("recover-chosen")[0].replace("--lost s2 --lost s3", &lost));
        self.site.start(cluster, [chosen]);
        let mut running = vec![SERVERS[chosen]];
        cluster.assert_serves(&running);
        for at in others {
            let returning = &self.site.machines[at];
            page.follow(returning, "copy");
            page.follow(returning, "reset");
            self.site.start(cluster, [at]);
            returning.run(&page.commands("join")[0].replace(&address(1, 0), &address(1, chosen)));
            running.push(SERVERS[at]);
            cluster.assert_serves(&running);
            wait_until("the server votes", || cluster.agents[at].voters().len() == running.len());
        }
    }

    /// Restores the backup of the chosen server in a new cluster.
    fn restore(&self, chosen: usize) {
        let (cluster, first) = (self.cluster(), &self.site.machines[0]);
        let folder = format!("{}-backup", self.page.product.program());
        let backup = self.site.machines[chosen].output(&format!("tar -c {folder}")).stdout;
        first.write("/tmp/chosen.tar", backup);
        first.run("tar -xf /tmp/chosen.tar");
        self.site.keep_only_backup(self.page.product);
        self.site.start(cluster, 0..3);
        wait_until("all servers vote", || cluster["s1"].voters() == raft_addresses(cluster));
        self.put("probe");
        assert_eq!(cluster["s1"].own_keys("key/"), Some(Vec::new()));
        self.page.expect(first, "restore", 0);
        cluster.assert_serves(&SERVERS);
    }

    /// Checks that the cluster serves, and that the own copy of each server has exactly the confirmed keys.
    #[track_caller]
    fn check_keys(&self) {
        self.cluster().assert_serves(&SERVERS);
        for server in &self.cluster().agents {
            let own = || server.own_keys("key/");
            let has_keys = holds_within(TIMEOUT, || own().as_ref() == Some(&self.keys));
            assert!(has_keys, "{} has {:?}, not {:?}", server.node_name, own(), self.keys);
            assert!(["first", "latest"].iter().all(|key| server.own_copy(key).is_some()));
        }
    }

    /// Pastes a block into a shell that keeps its variables and goes on after a failure. Returns what it prints.
    fn paste(&self, at: usize, name: &str) -> String {
        let keep = "{ declare -p URL SNAPSHOTS KEPT CHOSEN; declare -f; } > .profile 2> /dev/null";
        let lines = ["variables", name].map(|it| commands_in(&self.page.block(it)).join("\n"));
        let script = format!("set +e +o pipefail; exec 2>&1\n{}\n{keep}", lines.join("\n"));
        stdout(&self.site.machines[at].output(&script))
    }

    /// Gives each server two new snapshots, so that no earlier one is left.
    fn replace_snapshots(&mut self) {
        for _ in 0..2 {
            self.write(WRITES);
            (0..3).for_each(|at| self.save(at));
        }
    }

    /// Writes new keys, and waits until all servers have applied them.
    fn write(&mut self, count: usize) {
        self.leader();
        self.write_through(&[0, 1, 2], count);
    }

    /// Writes new keys, and waits until these servers have applied them.
    fn write_through(&mut self, servers: &[usize], count: usize) {
        let agents = &self.site.clusters[0].agents;
        let servers: Vec<_> = servers.iter().map(|at| &agents[*at]).collect();
        // With the term in their names, the keys of the old and the new history differ.
        let term = servers[0].raft().1;
        for _ in 0..count {
            let key = format!("key/{:03}-{term}", self.keys.len());
            wait_until("a write succeeds", || servers[0].put(&key, "confirmed"));
            self.keys.push(key);
        }
        // Consul forwards even a stale read until it has heard from a leader, so the key alone proves nothing.
        let (end, key) =
            (servers.iter().map(|it| it.last_index()).max(), self.keys.last().unwrap());
        wait_until("each server has applied the keys", || {
            servers.iter().all(|it| Some(it.last_index()) >= end && it.own_copy(key).is_some())
        });
    }

    fn put(&self, key: &str) {
        wait_until("a write succeeds", || self.cluster()["s1"].put(key, "confirmed"));
    }

    /// Lets a server take a snapshot that stays.
    fn save(&self, at: usize) {
        let before = self.snapshots(at);
        wait_until("the server has a new snapshot", || {
            self.try_save(at);
            self.snapshots(at) != before
        });
    }

    /// Asks a server for a backup, and returns what the command prints.
    fn try_save(&self, at: usize) -> String {
        let command = self.page.product.choose("consul", "nomad operator");
        let line = format!("{command} snapshot save -stale $(mktemp -d)/backup.snap 2>&1");
        stdout(&self.site.machines[at].output(&line))
    }

    fn configure(&mut self, at: usize, settings: &serde_json::Value) {
        let server = &mut self.site.clusters[0].agents[at];
        server.configure_server(settings);
        configure_agent(&self.site.machines[at], server);
    }

    fn leader(&self) -> usize {
        let leader = self.cluster().leader(&SERVERS);
        SERVERS.iter().position(|name| *name == leader).unwrap()
    }

    fn snapshots(&self, at: usize) -> Vec<String> {
        names_in(self.raft(at).join("snapshots"))
    }

    fn raft(&self, at: usize) -> PathBuf {
        let folder = self.page.product.choose("/opt/consul/raft", "/opt/nomad/data/server/raft");
        self.site.machines[at].path(folder)
    }

    fn cluster(&self) -> &Cluster {
        &self.site.clusters[0]
    }
}
