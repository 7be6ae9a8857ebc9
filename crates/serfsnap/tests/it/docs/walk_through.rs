//! Follows docs/RECOVERY.md on three machines with systemd: it pastes the blocks of the page, and expects its output.

mod cloned;
mod deleted;
mod directories;
mod next_boot;
mod notify;
mod restore;
mod unnamed_move;

use std::path::Path;

use serde_json::json;
use test_support::manual::block;
use test_support::{
    Agent, Cluster, Machine, Namespace, Pool, Product, Release, find_program, has_programs, skip,
    wait_until,
};

use crate::common::stdout;
use crate::guard::service::site::{SERVERS, configure_agent, install_agent};

/// The products of each machine, in the order in which the page recovers them.
const PRODUCTS: [Product; 2] = [Product::Consul, Product::Nomad];
/// The versions of these products that most tests run.
const RELEASES: [Release; 2] = [Release::Consul, Release::Nomad];
/// The blocks that the page has once for each product.
const OF_EACH_PRODUCT: [&str; 14] = [
    "variables",
    "verify",
    "compare",
    "backup",
    "restore",
    "retry-join",
    "reset",
    "join",
    "drill-start",
    "drill-verify",
    "choose",
    "save-memory",
    "hold",
    "snapshot-again",
];

#[test]
fn the_walk_through_brings_back_both_products_after_a_move() {
    check_move(&RELEASES);
}

#[test]
fn the_walk_through_brings_back_the_current_nomad_after_a_move() {
    check_move(&[Release::CurrentNomad]);
}

/// Follows the nine steps, boots the machines, and restores the backup of step 8 into a new cluster.
fn check_move(releases: &[Release]) {
    let Some(mut site) = Site::stopped_with(releases) else { return };
    site.move_servers();
    let [first, second, third] = &site.machines[..] else { unreachable!() };
    for cluster in &site.clusters {
        let product = cluster["s1"].product;
        let page = Page::of(product);
        site.machines.iter().for_each(|machine| page.follow(machine, "copy"));
        share_facts(product, &site.machines);
        assert!(!page.expect(first, "doctor", 1).contains("its machine has"));
        let done = [
            page.expect(first, "recover", 0),
            page.printed(second, "recover", 0),
            page.printed(third, "recover", 0),
        ];
        let plans = done.each_ref().map(|text| &text.rsplit_once("(plan ").expect(text).1[..8]);
        assert!(plans.iter().all(|plan| *plan == plans[0]), "{plans:?}");
        let again = page.printed(first, "doctor", 2);
        assert!(again.contains("serfsnap facts"), "{again}");
        share_facts(product, &site.machines);
        page.expect(first, "ready", 0);

        site.start(cluster, 0..3);
        cluster.assert_serves(&SERVERS);
        // Consul has three voters once before its leader removes its own old address, and so steps down.
        wait_until("all servers vote at their new addresses", || {
            cluster.agents.iter().all(|server| server.voters() == raft_addresses(cluster))
        });
        wait_until("a leader takes a user's key", || cluster["s1"].put("after", "of a user"));
        page.expect(first, "verify", 0);
        if product == Product::Nomad {
            // The backup must have the keys, and not only a link to them.
            first.run("cd /opt/nomad/data/server; mv keystore keys; ln -s keys keystore");
        }
        page.expect(first, "backup", 0);
        let backup = format!("$(find . -name {}.snap)", product.program());
        assert_eq!(first.run(&format!("stat -c %a {backup} $(dirname {backup})")), "600\n700\n");
        page.check_second_paste(first, &cluster["s1"]);
        for machine in &site.machines {
            page.follow(machine, "clean");
            assert_eq!(machine.run("find . /opt -name '*recover*'"), "");
        }
        cluster.assert_serves(&SERVERS);
    }
    site.compare_copies();
    for setting in ["retry_join", "start_join"] {
        site.list_new_addresses(setting);
        site.boot_one_by_one();
    }
    site.restore_into_new_clusters();
    site.boot_one_by_one();
    site.compare_copies();
}

#[test]
fn the_walk_through_leads_from_one_survivor_to_three_voters() {
    let Some(site) = Site::stopped() else { return };
    let [first, returning, new] = &site.machines[..] else { unreachable!() };
    new.run("rm -r /opt/consul/* /opt/nomad/*");
    for (product, cluster) in PRODUCTS.into_iter().zip(&site.clusters) {
        let page = Page::of(product);
        first.run(&format!(
            "raft=$(find /opt/{0} -name raft); mkdir -p /srv; mv $raft /srv/{0}-raft; ln -s /srv/{0}-raft $raft",
            product.program()
        ));
        page.follow(first, "copy");
        first.run(&format!("tar -tf {}-recovery/*.tar.gz | grep raft/raft.db", product.program()));
        page.follow(first, "facts");
        // A second shell lacks the variables.
        let name = product.program();
        let files = format!("find {name}-recovery /opt/{name} -type f -exec cksum {{}} + | sort");
        let before = first.run(&files);
        for step in ["stop", "copy", "facts", "lost", "reset", "start", "clean"] {
            for command in commands_in(&page.block(step)) {
                assert!(!first.succeeds(&command), "{command}");
            }
        }
        assert_eq!(first.run(&files), before);
        site.recover_first(cluster);
        // An earlier attempt has left a log, in a folder that everyone can read.
        let folder = format!("{name}-recovery");
        returning.run(&format!("mkdir -p {folder}/raft/earlier; chmod 755 {folder}"));
        page.follow(returning, "copy");
        page.follow(returning, "reset");
        assert_eq!(returning.run(&format!("stat -c %a {folder}")).trim(), "700");
        assert!(returning.succeeds(&format!("test -d {folder}/*/earlier")));
        site.add_server(cluster, 1);
        site.add_server(cluster, 2);
    }
    site.compare_copies();
}

#[test]
fn the_walk_through_finds_and_replaces_a_copy_that_differs() {
    let Some(site) = Site::stopped() else { return };
    let (wrong, chosen) = site.machines.split_last().unwrap();
    // The log has no checksums, so this server takes the write for one of another key.
    wrong.run("LC_ALL=C sed -i s/before/befork/g $(find /opt -name raft.db)");
    for (product, cluster) in PRODUCTS.into_iter().zip(&site.clusters) {
        let page = Page::of(product);
        site.machines.iter().for_each(|machine| page.follow(machine, "copy"));
        site.start(cluster, 0..3);
        cluster.connect(&SERVERS);
        cluster.assert_serves(&SERVERS);
        page.printed(&chosen[0], "verify", 0);
        let sum = |machine: &Machine| page.checksum(machine);
        wait_until("only the third copy differs", || {
            let sums: Vec<_> = site.machines.iter().map(sum).collect();
            sums.iter().all(Option::is_some) && sums[0] == sums[1] && sums[1] != sums[2]
        });

        for step in ["stop", "copy"] {
            site.machines.iter().for_each(|machine| page.follow(machine, step));
        }
        share_facts(product, chosen);
        // In the example of the page, s2 is lost, too.
        let recover = page.commands("lost")[0].replace("--lost s2 ", "");
        for machine in chosen {
            machine.run(&recover);
        }
        site.start(cluster, 0..2);
        cluster.assert_serves(&SERVERS[..2]);
        page.follow(wrong, "reset");
        site.add_server(cluster, 2);
    }
    site.compare_copies();
}

#[test]
fn a_drill_leaves_the_running_original_its_keys_and_members() {
    let Some(mut site) = Site::stopped() else { return };
    let mut spare = Machine::new(&site.switch, 4).unwrap();
    boot(&mut spare, &RELEASES, "s1", &address(1, 3));
    for (at, product) in PRODUCTS.into_iter().enumerate() {
        let (page, name, first) = (Page::of(product), product.program(), &site.machines[0]);
        page.follow(first, "copy");
        let backup = first.output(&format!("cat {name}-recovery/*.tar.gz")).stdout;
        spare.write("/tmp/s1.tar.gz", backup);
        spare.run("mv /tmp/s1.tar.gz .");
        // No plan changes this setting, so only the network keeps the copy apart.
        site.clusters[at].agents[0].configure_retry_join(&json!([address(1, 1)]));
        let cluster = &site.clusters[at];
        // Many configurations take their address from an interface.
        let mut copy = cluster["s1"].remote();
        let own = "{{ GetInterfaceIP \"eth0\" }}";
        let advertised = json!({ "advertise": { "http": own, "rpc": own, "serf": own } });
        copy.configure(&product.choose(json!({ "bind_addr": own }), advertised));
        configure_agent(&spare, &copy);
        site.start(cluster, 0..3);
        cluster.connect(&SERVERS);
        wait_until("the original takes a write", || cluster["s1"].put("newer", "value"));
        let seed = cluster["s2"].gossip_addr();
        spare.run(&format!("serfsnap members {seed}"));

        let plan = page.printed(&spare, "drill", 0);
        assert!(plan.contains(&format!("from the configurations: {seed}")), "{plan}");
        assert!(!plan.contains("its machine has"), "{plan}");
        page.printed(&spare, "drill-start", 0);
        let write = &page.commands("drill-verify")[0];
        wait_until("the copy has a leader", || spare.succeeds(write));
        let values = page.printed(&spare, "drill-verify", 0);
        assert!(values.contains(product.choose("old\n", ":\"old\"")), "{values}");

        cluster.assert_serves(&SERVERS);
        for server in &cluster.agents {
            assert_eq!(server.members(Pool::Lan), SERVERS.map(|name| (name.to_owned(), "alive")));
            assert_eq!(server.voters(), raft_addresses(cluster));
            assert_eq!(server.own_copy("newer").as_deref(), Some("value"));
            assert_eq!(server.own_keys("serfsnap-check"), Some(Vec::new()));
        }
        let members = product.choose("consul members", "nomad server members");
        assert!(!spare.run(&format!("ip netns exec drill {members}")).contains("s2"));
        page.follow(&spare, "drill-end");
    }
}

/// Three machines in the network 10.0.1.0/24, each with a server of both products.
struct Site {
    machines: Vec<Machine>,
    clusters: Vec<Cluster>,
    switch: Namespace,
}

impl Site {
    /// Returns servers that have served, after step 1. They have default settings but for the last one.
    fn stopped() -> Option<Self> {
        Self::stopped_with(&RELEASES)
    }

    /// Returns stopped servers of only these versions.
    fn stopped_with(releases: &[Release]) -> Option<Self> {
        if !has_programs(&["curl", "systemd-sysusers"]) {
            return None;
        }
        let clusters = releases.iter().map(|release| Cluster::of(*release, SERVERS.len(), 0));
        let mut clusters: Vec<_> = clusters.collect::<Option<_>>()?;
        let created = Machine::switch().and_then(|switch| {
            let machines = (1..=3).map(|number| Machine::new(&switch, number));
            Ok((machines.collect::<Result<Vec<_>, _>>()?, switch))
        });
        let (mut machines, switch) = created.map_err(skip).ok()?;
        for (at, machine) in machines.iter_mut().enumerate() {
            boot(machine, releases, SERVERS[at], &address(1, at));
            for agent in clusters.iter_mut().map(|cluster| &mut cluster.agents[at]) {
                let name = agent.product.program();
                agent.addr = address(1, at);
                agent.configure(&json!({ "leave_on_terminate": (at == 2).then_some(true) }));
                install(machine, agent);
                machine.run(&format!("systemctl start {name}"));
            }
        }
        for cluster in &clusters {
            cluster.connect(&SERVERS);
        }
        for cluster in &clusters {
            let write = cluster["s1"]
                .product
                .choose("consul kv put before old", "nomad var put -force before value=old");
            wait_until("a leader takes the write", || machines[0].succeeds(write));
            wait_until("every server has it", || {
                cluster
                    .agents
                    .iter()
                    .all(|agent| agent.own_keys("before").is_some_and(|keys| !keys.is_empty()))
            });
            wait_until("all servers have the same term", || {
                cluster.agents.iter().all(|agent| agent.raft().1 == cluster["s1"].raft().1)
            });
        }
        let site = Self { machines, clusters, switch };
        wait_until("the old network ends with equal logs", || site.end_network());
        for page in site.products().into_iter().map(Page::of) {
            // The last server would leave at SIGTERM.
            for (machine, step) in site.machines.iter().zip(["stop", "stop", "kill"]) {
                page.follow(machine, step);
            }
        }
        site.set_network("up");
        Some(site)
    }

    /// Ends the network for all servers at once, so that no two can elect a leader. Returns whether their logs are equal.
    ///
    /// A leader writes entries of its own, also just after it was cut off. The plan would then differ from the page.
    fn end_network(&self) -> bool {
        self.set_network("up");
        self.clusters.iter().for_each(|cluster| _ = cluster.leader(&SERVERS));
        self.set_network("down");
        self.clusters.iter().all(|cluster| {
            wait_until("the leader steps down", || {
                cluster.agents.iter().all(|server| server.raft().0 != "Leader")
            });
            let ends = SERVERS.map(|name| cluster[name].last_index());
            ends.iter().all(|end| end.is_some() && *end == ends[0])
        })
    }

    /// Adds a fourth machine to a site with one cluster. Its agent has not run, and is a client without `servers`.
    fn add_machine(&mut self, name: &str, servers: Option<usize>) {
        let cluster = &mut self.clusters[0];
        let release = cluster["s1"].release;
        let mut agent = Agent::new(release.product(), name, cluster.root().join(name), servers);
        (agent.release, agent.addr) = (release, address(1, 3));
        let mut machine = Machine::new(&self.switch, 4).unwrap();
        boot(&mut machine, &[release], name, &agent.addr);
        install(&machine, &mut agent);
        cluster.agents.push(agent);
        self.machines.push(machine);
    }

    /// Moves the three stopped servers to the network 10.0.2.0/24.
    fn move_servers(&mut self) {
        for (at, machine) in self.machines[..3].iter().enumerate() {
            let [old, new] = [1, 2].map(|network| address(network, at));
            change_address(machine, "del", &old);
            change_address(machine, "add", &new);
            for cluster in &mut self.clusters {
                cluster.agents[at].addr.clone_from(&new);
                configure_agent(machine, &cluster.agents[at]);
            }
        }
    }

    /// Does step 6. Servers that start at the same moment can miss each other in gossip.
    fn start(&self, cluster: &Cluster, servers: impl IntoIterator<Item = usize>) {
        for at in servers {
            let agent = &cluster.agents[at];
            Page::of(agent.product).follow(&self.machines[at], "start");
            wait_until("the agent answers", || !agent.alive(Pool::Lan).is_empty());
        }
    }

    /// Brings back the first server without the others.
    fn recover_first(&self, cluster: &Cluster) {
        let (page, first) = (Page::of(cluster["s1"].product), &self.machines[0]);
        page.printed(first, "lost", 0);
        page.follow(first, "start");
        cluster.assert_serves(&SERVERS[..1]);
        page.printed(first, "verify", 0);
    }

    /// Starts a server, lets it join those before it, and repeats the write of step 7.
    fn add_server(&self, cluster: &Cluster, at: usize) {
        let (page, machine) = (Page::of(cluster["s1"].product), &self.machines[at]);
        self.start(cluster, [at]);
        page.printed(machine, "join", 0);
        // Until the leader has replaced it, the old id of a server can still be a voter.
        cluster.assert_serves(&SERVERS[..=at]);
        wait_until("the server votes", || cluster["s1"].voters().len() == at + 1);
        page.printed(&self.machines[0], "verify", 0);
        cluster.assert_serves(&SERVERS[..=at]);
    }

    /// Compares the old value and the checksum of each server. Without a network, only its own copy can answer.
    fn compare_copies(&self) {
        let agree = |page: &Page| {
            let sums: Vec<_> = self.machines.iter().map(|machine| page.checksum(machine)).collect();
            sums.iter().all(|sum| sum.is_some() && *sum == sums[0])
        };
        let pages: Vec<_> = self.products().into_iter().map(Page::of).collect();
        wait_until("each server has the last write", || pages.iter().all(agree));
        self.set_network("down");
        for page in &pages {
            assert!(agree(page));
            for machine in &self.machines {
                let values = page.printed(machine, "compare", 0);
                assert!(values.contains(page.product.choose("old\n", ":\"old\"")), "{values}");
            }
        }
        self.set_network("up");
    }

    fn products(&self) -> Vec<Product> {
        self.clusters.iter().map(|cluster| cluster["s1"].product).collect()
    }

    fn set_network(&self, state: &str) {
        self.switch.run("ip", &["link", "set", "switch", state]).unwrap();
    }
}

/// Boots a machine that has the tool and these versions, each under the name of its product.
fn boot(machine: &mut Machine, releases: &[Release], name: &str, addr: &str) {
    machine.add_program(Path::new(env!("CARGO_BIN_EXE_serfsnap")));
    for release in releases {
        machine.add_program(&find_program(release.program()).unwrap());
    }
    machine.boot();
    if releases.contains(&Release::CurrentNomad) {
        machine.run(&format!("ln -sf {} /usr/bin/nomad", Release::CurrentNomad.program()));
    }
    machine.run(&format!("hostname {name}"));
    change_address(machine, "add", addr);
}

/// Installs an agent on a machine, to which the test then sends that agent's requests.
fn install(machine: &Machine, agent: &mut Agent) {
    let url = format!("http://127.0.0.1:{}", agent.product.choose(8500, 4646));
    agent.curl = Some([machine.network.prefix(), vec!["curl".to_owned(), url]].concat());
    install_agent(machine, agent, agent.product.program());
}

/// Does step 3 on the first machines of a site.
fn share_facts(product: Product, machines: &[Machine]) {
    for (from, number) in machines.iter().zip(1..) {
        Page::of(product).follow(from, "facts");
        let path = format!("{}-recovery/s{number}.json", product.program());
        let facts = from.run(&format!("cat {path}"));
        for to in machines {
            to.write("/tmp/copied", &facts);
            to.run(&format!("mv /tmp/copied {path}"));
        }
    }
}

fn raft_addresses(cluster: &Cluster) -> Vec<String> {
    cluster
        .agents
        .iter()
        .filter(|agent| agent.is_server())
        .map(|server| server.raft_addr().to_string())
        .collect()
}

fn address(network: u8, at: usize) -> String {
    format!("10.0.{network}.1{}", at + 1)
}

fn change_address(machine: &Machine, change: &str, addr: &str) {
    machine.network.run("ip", &["addr", change, &format!("{addr}/24"), "dev", "eth0"]).unwrap();
}

/// The page as the operator of one product reads it.
struct Page {
    product: Product,
}

impl Page {
    const fn of(product: Product) -> Self {
        Self { product }
    }

    /// Returns the block of this name that is for the product, or else the one for both.
    fn block(&self, name: &str) -> String {
        if OF_EACH_PRODUCT.contains(&name) {
            block(&format!("{name}-{}", self.product.program()))
        } else {
            block(name)
        }
    }

    /// Returns the commands of a block. Each runs in a new shell, so the variables come before it.
    fn commands(&self, name: &str) -> Vec<String> {
        let variables = commands_in(&self.block("variables")).join("\n");
        let commands = commands_in(&self.block(name));
        commands.iter().map(|command| format!("{variables}\n{command}")).collect()
    }

    /// Runs the commands of a block, and returns what they have printed.
    #[track_caller]
    fn printed(&self, machine: &Machine, name: &str, code: i32) -> String {
        let mut session = String::new();
        for command in self.commands(name) {
            let output = machine.output(&format!("exec 2>&1\n{command}"));
            let text = String::from_utf8(output.stdout).unwrap();
            println!("# {command}\n{text}");
            assert_eq!(output.status.code(), Some(code), "{command}\n{text}");
            session.extend([text.trim_end(), "\n"]);
        }
        session
    }

    /// Returns the checksum of a server's own copy, as step 7 prints it.
    fn checksum(&self, machine: &Machine) -> Option<String> {
        let printed = stdout(&machine.output(&self.commands("compare")[1]));
        printed.strip_suffix("  -\n").map(str::to_owned)
    }

    /// Checks that steps 7 and 8, if they are pasted again, replace neither the backup nor the key `after`.
    fn check_second_paste(&self, machine: &Machine, server: &Agent) {
        let files =
            format!("find {}-backup -type f -exec cksum {{}} + | sort", self.product.program());
        let before = machine.run(&files);
        self.printed(machine, "verify", 0);
        let refused = machine.output(&self.commands("backup").join("\n"));
        assert!(format!("{refused:?}").contains("File exists"), "{refused:?}");
        assert_eq!(machine.run(&files), before);
        assert_eq!(server.own_copy("after").as_deref(), Some("of a user"));
    }

    /// Runs a block whose commands succeed without a word.
    #[track_caller]
    fn follow(&self, machine: &Machine, name: &str) {
        assert_eq!(self.printed(machine, name, 0).trim(), "", "{name}");
    }

    /// Runs a block that shows its output.
    #[track_caller]
    fn expect(&self, machine: &Machine, name: &str, code: i32) -> String {
        let output = self.printed(machine, name, code);
        // A block for both products shows the output for Nomad.
        if self.product == Product::Nomad || OF_EACH_PRODUCT.contains(&name) {
            check_output(&self.block(name), &output);
        }
        output
    }
}

fn commands_in(block: &str) -> Vec<String> {
    block.lines().filter_map(|line| line.strip_prefix("# ")).map(str::to_owned).collect()
}

/// Checks that the output has the lines that a block shows. There, `…` stands for lines that are left out.
#[track_caller]
fn check_output(page: &str, output: &str) {
    let lines = lasting(output.lines());
    let shown = lasting(page.lines().filter(|line| !line.starts_with("# ") && line.trim() != "…"));
    let missing: Vec<_> = shown.iter().filter(|line| !lines.contains(line)).collect();
    let is_complete = page.contains('…') || shown.len() == lines.len();
    assert!(missing.is_empty() && is_complete, "{page}\nThe output lacks {missing:?}:\n{output}");
}

/// Returns the words of each line without those that differ from run to run.
fn lasting<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let varies = |word: &str| {
        let word = word.trim_matches(['(', ')', ',', '.']);
        let is_id =
            word.len() >= 8 && word.chars().all(|c| c.is_ascii_hexdigit() || "-:TZ".contains(c));
        let has_time = word.contains("/serfsnap-recover/001-") || word.contains("serfsnap-check/");
        is_id || has_time || ["leader", "follower"].contains(&word)
    };
    let line = |line: &str| {
        let has_index = line.contains(" voter ") || line.contains(" index ");
        let words = line.split_whitespace().filter(|word| !varies(word));
        // These numbers are terms and entries of Raft.
        words
            .filter(|word| !has_index || word.parse::<u64>().is_err())
            .collect::<Vec<_>>()
            .join(" ")
    };
    lines.map(line).filter(|line| !line.is_empty()).collect()
}
