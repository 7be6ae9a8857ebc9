//! Follows docs/RECOVERY.md on three machines with systemd: it types the commands of the page, and expects its output.

use std::fs;
use std::path::Path;

use serde_json::json;
use test_support::{
    Agent, Cluster, Machine, Namespace, Product, find_program, has_programs, skip, wait_until,
};

use crate::guard::service::block;
use crate::guard::service::site::{SERVERS, configure_agent, install_agent};

#[test]
fn the_walk_through_brings_back_nomad() {
    check(Product::Nomad);
}

#[test]
fn the_walk_through_brings_back_consul() {
    check(Product::Consul);
}

fn check(product: Product) {
    let Some(mut site) = Site::new(product) else { return };
    let page = Page::of(product);
    let [first, second, third] = &site.machines[..] else { unreachable!() };
    first.run(product.choose("consul kv put before old", "nomad var put before value=old"));
    wait_until("all logs are equally long", || {
        site.cluster.agents.iter().all(|agent| agent.raft().1 == site.cluster["s1"].raft().1)
    });

    // The old network ends for all at once. Otherwise two servers could elect a leader, and the plan would differ.
    site.switch.run("ip", &["link", "set", "switch", "down"]).unwrap();
    page.follow(first, "stop");
    page.follow(second, "stop");
    // This server would leave at SIGTERM.
    page.follow(third, "kill");
    site.switch.run("ip", &["link", "set", "switch", "up"]).unwrap();
    for (at, (machine, agent)) in site.machines.iter().zip(&mut site.cluster.agents).enumerate() {
        let old = format!("{}/24", agent.addr);
        machine.network.run("ip", &["addr", "del", &old, "dev", "eth0"]).unwrap();
        add_address(machine, agent, &format!("10.0.2.1{}", at + 1));
        configure_agent(machine, agent);
        page.follow(machine, "copy");
        page.follow(machine, "facts");
    }
    for (from, name) in site.machines.iter().zip(SERVERS) {
        let facts = from.run(&format!("cat recovery/{name}.json"));
        for to in &site.machines {
            to.write("/tmp/copied", &facts);
            to.run(&format!("mv /tmp/copied recovery/{name}.json"));
        }
    }
    page.expect(first, "doctor", 1);
    let done = [
        page.expect(first, "recover", 0),
        page.printed(second, "recover", 0),
        page.printed(third, "recover", 0),
    ];
    let plans = done.each_ref().map(|text| &text.rsplit_once("(plan ").expect(text).1[..8]);
    assert!(plans.iter().all(|plan| *plan == plans[0]), "{plans:?}");

    site.machines.iter().for_each(|machine| page.follow(machine, "start"));
    site.cluster.assert_serves(&SERVERS);
    wait_until("all servers vote", || site.cluster["s1"].voters().len() == 3);
    assert!(page.expect(first, "verify", 0).contains("\nold\n"));
    page.expect(first, "backup", 0);
    for machine in &site.machines {
        page.follow(machine, "clean");
        assert_eq!(machine.run("find . /opt -name '*recover*'"), "");
    }
    site.cluster.assert_serves(&SERVERS);
}

/// Three servers in the network 10.0.1.0/24, with default settings but for the last one.
struct Site {
    machines: Vec<Machine>,
    cluster: Cluster,
    switch: Namespace,
}

impl Site {
    fn new(product: Product) -> Option<Self> {
        if !has_programs(&["curl", "systemd-sysusers"]) {
            return None;
        }
        let (mut cluster, name) = (Cluster::new(product, SERVERS.len(), 0)?, product.program());
        let created = Machine::switch().and_then(|switch| {
            let machines = (1..=3).map(|number| Machine::new(&switch, number));
            Ok((machines.collect::<Result<Vec<_>, _>>()?, switch))
        });
        let (mut machines, switch) =
            created.map_err(|why| skip(format!("no machines with systemd: {why}"))).ok()?;
        for (at, (machine, agent)) in machines.iter_mut().zip(&mut cluster.agents).enumerate() {
            machine.add_program(Path::new(env!("CARGO_BIN_EXE_serfsnap")));
            machine.add_program(&find_program(name).unwrap());
            machine.boot();
            machine.run(&format!("hostname {}", agent.node_name));
            add_address(machine, agent, &format!("10.0.1.1{}", at + 1));
            agent.configure(&json!({ "leave_on_terminate": (at == 2).then_some(true) }));
            let url = format!("http://127.0.0.1:{}", product.choose(8500, 4646));
            agent.curl = Some([machine.network.prefix(), vec!["curl".to_owned(), url]].concat());
            install_agent(machine, agent, name);
            machine.run(&format!("systemctl start {name}"));
        }
        cluster.connect(&SERVERS);
        Some(Self { machines, cluster, switch })
    }
}

fn add_address(machine: &Machine, agent: &mut Agent, addr: &str) {
    machine.network.run("ip", &["addr", "add", &format!("{addr}/24"), "dev", "eth0"]).unwrap();
    addr.clone_into(&mut agent.addr);
}

/// The page as the operator of one product reads it.
struct Page {
    /// The words to replace in commands. With any, the output is not that of the page.
    differences: Vec<(String, String)>,
}

impl Page {
    fn of(product: Product) -> Self {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/RECOVERY.md");
        let text = fs::read_to_string(path).unwrap();
        let title = product.choose("For Consul\n", "For Nomad\n");
        let section = text.split("\n## ").find(|section| section.starts_with(title));
        let rows = section.unwrap_or_default().lines().filter_map(|row| {
            let (old, new) = row.strip_prefix("| `")?.strip_suffix("` |")?.split_once("` | `")?;
            Some((old.to_owned(), new.to_owned()))
        });
        Self { differences: rows.collect() }
    }

    /// Runs the commands of a block, and returns what they have printed.
    #[track_caller]
    fn printed(&self, machine: &Machine, name: &str, code: i32) -> String {
        let block =
            self.differences.iter().fold(block(name), |block, (old, new)| block.replace(old, new));
        let mut session = String::new();
        for command in block.lines().filter_map(|line| line.strip_prefix("# ")) {
            let output = machine.output(&format!("exec 2>&1\n{command}"));
            let text = String::from_utf8(output.stdout).unwrap();
            assert_eq!(output.status.code(), Some(code), "{command}\n{text}");
            session.extend([text.trim_end(), "\n"]);
        }
        session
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
        if self.differences.is_empty() {
            check_output(name, &output);
        }
        output
    }
}

/// Checks that the output has the lines that a block shows. There, `…` stands for lines that are left out.
#[track_caller]
fn check_output(name: &str, output: &str) {
    let (page, lines) = (block(name), lasting(output.lines()));
    let shown = lasting(page.lines().filter(|line| !line.starts_with("# ") && line.trim() != "…"));
    let missing: Vec<_> = shown.iter().filter(|line| !lines.contains(line)).collect();
    let is_complete = page.contains('…') || shown.len() == lines.len();
    assert!(missing.is_empty() && is_complete, "{name} lacks {missing:?}:\n{output}");
}

/// Returns the words of each line without those that differ from run to run.
fn lasting<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let varies = |word: &str| {
        let word = word.trim_matches(['(', ')', ',', '.']);
        let is_id =
            word.len() >= 8 && word.chars().all(|c| c.is_ascii_hexdigit() || "-:TZ".contains(c));
        is_id || word.contains("/serfsnap-recover/001-") || ["leader", "follower"].contains(&word)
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
