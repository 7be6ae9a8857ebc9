//! What `doctor` and `recover` make of gossip snapshots: in UTF-16, after a rename, and in a large fleet.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::fleet::Fleet;

use crate::common::{append, assert_code, inspect, nodes, program, serfsnap, stderr, stdout};

const SERVERS: Fleet = Fleet { servers: 3, directories: 3, nodes: 3 };
/// Its clients have more entries than the plan gets in full.
const LARGE: Fleet = Fleet { servers: 3, directories: 110, nodes: 1000 };
const MOVE_ALL: &str = "--map 10.1.0.0/16=10.2.0.0/16";

struct Site {
    root: TempDir,
    /// The arguments for the agents.
    agents: Vec<String>,
}

impl Site {
    fn new(fleet: Fleet) -> Self {
        let root = tempfile::tempdir().unwrap();
        fleet.write(root.path()).unwrap();
        Self { root, agents: (0..fleet.directories).map(|node| format!("node-{node}")).collect() }
    }

    fn snapshot(&self, node: usize) -> PathBuf {
        self.root.path().join(format!("node-{node}/serf/local.snapshot"))
    }

    fn append(&self, node: usize, text: &str) {
        append(&self.snapshot(node), text);
    }

    /// Returns the nodes that an agent reads from its snapshot.
    fn alive(&self, node: usize) -> Vec<String> {
        nodes(&inspect(&self.snapshot(node), &["--as", "consul"]).unwrap(), "alive")
    }

    fn run(&self, words: &str) -> Output {
        let mut command = serfsnap();
        command.args(words.split_whitespace()).args(&self.agents);
        command.current_dir(&self.root).output().unwrap()
    }

    fn plan(&self, flags: &str) -> Value {
        let output = self.run(&format!("doctor --json {flags}"));
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)))
    }

    /// Replaces the argument for an agent with a file of its facts.
    fn use_facts(&mut self, node: usize) {
        let mut facts = serfsnap();
        let facts = facts.args(["facts", &format!("node-{node}")]).current_dir(&self.root);
        self.agents[node] = format!("node-{node}.json");
        fs::write(self.root.path().join(&self.agents[node]), facts.output().unwrap().stdout)
            .unwrap();
    }

    /// Moves an agent's directory to another machine.
    fn take_away(&self, node: usize) {
        fs::remove_dir_all(self.root.path().join(format!("node-{node}"))).unwrap();
    }
}

fn says(plan: &Value, field: &str, part: &str) -> bool {
    plan[field].to_string().contains(part)
}

#[cfg(target_os = "linux")]
#[test]
fn snapshots_in_utf_16_are_converted_without_a_loss() {
    type Encode = fn(u16) -> [u8; 2];
    let late = "alive: node-1 10.1.0.2:8301\nalive: late 10.1.9.9:8301\n";
    let forms: [(&str, &str, Encode, &str); 3] = [
        ("\u{feff}", "\n", u16::to_le_bytes, ""),
        ("\u{feff}", "\r\n", u16::to_be_bytes, ""),
        // The agent has run on the file, and appended lines of its own.
        ("\u{feff}", "\r\n", u16::to_le_bytes, late),
    ];
    for (mark, newline, encode, appended) in forms {
        let site = Site::new(Fleet { nodes: 5, ..SERVERS });
        let text = fs::read_to_string(site.snapshot(1)).unwrap();
        site.append(1, appended);
        let mut expected = site.alive(1);
        expected.retain(|node| !node.contains("node-1"));
        let text = format!("{mark}{}", text.replace('\n', newline));
        fs::write(site.snapshot(1), text.encode_utf16().flat_map(encode).collect::<Vec<_>>())
            .unwrap();
        site.append(1, appended);
        let plan = site.plan("");
        assert!(plan["verdict"] == "steps" && says(&plan, "causes", "UTF-16"), "{plan}");
        assert_code(&site.run("recover --yes"), 0);
        assert_eq!(site.alive(1), expected);
        assert!(fs::read_to_string(site.snapshot(1)).unwrap().contains("\nclock: 7\n"));
        assert_code(&site.run("doctor"), 0);
    }
}

#[test]
fn a_snapshot_in_utf_16_without_a_mark_gets_no_verdict() {
    for encode in [u16::to_le_bytes, u16::to_be_bytes] {
        let site = Site::new(SERVERS);
        let text = fs::read_to_string(site.snapshot(1)).unwrap();
        let saved: Vec<_> = text.encode_utf16().flat_map(encode).collect();
        fs::write(site.snapshot(1), &saved).unwrap();
        for command in ["doctor", "recover --yes", "check", "fleet"] {
            let output = site.run(command);
            assert_code(&output, 2);
            let text = stdout(&output) + &stderr(&output);
            assert!(text.contains("UTF-16 text without a byte-order mark"), "{command}: {text}");
        }
        assert_eq!(fs::read(site.snapshot(1)).unwrap(), saved);
    }
}

#[test]
fn recreated_servers_get_their_present_names_on_every_machine() {
    let mut site = Site::new(SERVERS);
    // The last join of the old run need not raise the clock.
    site.append(1, "not-alive: node-0\nalive: node-0 10.1.0.1:8301\n");
    for node in 0..3 {
        site.append(node, &format!("alive: task-{node} 10.2.0.{}:8301\n", node + 1));
    }
    let plan = site.plan("");
    let names: Vec<_> = plan["agents"].as_array().unwrap().iter().map(|it| &it["name"]).collect();
    assert_eq!(names, ["task-0", "task-1", "task-2"]);
    let task = |node| json!({ "name": format!("task-{node}"), "address": format!("10.2.0.{}:8301", node + 1) });
    assert_eq!(plan["steps"][0]["set"], json!([task(1), task(2)]), "{plan}");
    (0..3).for_each(|node| site.use_facts(node));
    site.take_away(1);
    site.take_away(2);
    assert_eq!(site.plan("")["plan"], plan["plan"]);
    assert_code(&site.run("recover --yes"), 0);
    assert!(site.alive(0).iter().any(|node| node.contains("task-2")));
}

#[test]
fn a_report_judges_the_clients_too() {
    let mut site = Site::new(Fleet { servers: 3, directories: 5, nodes: 5 });
    let check = |site: &Site, code| {
        let (doctor, page) = (site.run("doctor"), stdout(&site.run("report -o -")));
        assert_code(&doctor, code);
        let headline = stdout(&doctor).lines().next().unwrap().to_owned();
        assert!(page.contains(&format!(">{headline}</h1>")), "{headline}\n{page}");
        assert_eq!(page.contains("On node-4"), code == 1);
    };
    check(&site, 0);
    site.append(4, "leave\n");
    check(&site, 1);
    site.agents = vec![".".to_owned()];
    check(&site, 1);
}

#[test]
fn one_server_that_may_have_a_new_name_gets_a_join() {
    let site = Site::new(SERVERS);
    site.append(0, "alive: task 10.2.0.1:8301\n");
    let plan = site.plan("");
    assert!(says(&plan, "warnings", "node-0 may have started again as task"), "{plan}");
    let steps = plan["steps"].as_array().unwrap().iter();
    let steps: Vec<_> = steps.map(|step| [&step["agent"], &step["action"]]).collect();
    assert_eq!(steps, [["node-0", "join"]]);
    assert_eq!(site.plan("--map 10.1.0.1=10.2.0.1")["agents"][0]["name"], "task");
    // A node that another snapshot has, too, has joined.
    site.append(1, "alive: task 10.2.0.1:8301\n");
    assert!(!says(&site.plan(""), "warnings", "task"));
}

#[test]
fn the_join_of_a_server_or_in_a_client_is_no_new_name() {
    let mut site = Site::new(Fleet { directories: 4, nodes: 4, ..SERVERS });
    for node in [0, 3] {
        site.append(node, "not-alive: node-2\nalive: node-2 10.1.0.3:8301\n");
        site.agents = vec![format!("node-{node}")];
        assert!(!says(&site.plan(""), "warnings", "started again"));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_large_fleet_is_judged_in_little_memory() {
    if program::lacks("ulimit") {
        return;
    }
    // Its 500,000 entries alone would take 56 MB as nodes.
    let site = Site::new(Fleet { directories: 250, nodes: 2000, ..LARGE });
    let script = format!("ulimit -d 40000 && {} doctor {MOVE_ALL} node-*", program::command_line());
    let mut shell = test_support::command("sh");
    let output = shell.args(["-c", &script]).current_dir(&site.root).output().unwrap();
    assert_code(&output, 1);
    assert!(stdout(&output).contains("would contact old addresses"));
}

#[test]
fn clients_of_a_large_fleet_are_mended_like_those_of_a_small_one() {
    let mut site = Site::new(LARGE);
    site.append(5, "not-alive: node-0\nnot-alive: node-1\nnot-alive: node-2\n");
    let old = fs::read_to_string(site.snapshot(6)).unwrap();
    let renamed = "alive: node-6 10.1.0.7:8301\nclock: 1\nalive: new 10.1.0.7:8301\n";
    fs::write(site.snapshot(6), old.replace(&Fleet::alive(6), renamed)).unwrap();
    let steps = site.plan("")["steps"].clone();
    assert_eq!((&steps[0]["agent"], &steps[1]["remove"]), (&json!("node-5"), &json!(["node-6"])));
    assert_eq!(steps.as_array().unwrap().len(), 2);

    // Only clients move, and only other clients know one of them.
    let map = "--map 10.1.3.0/24=10.2.3.0/24 --map 10.1.9.9=10.2.9.9";
    site.append(7, "alive: far 10.1.9.9:8301\nclock: 8\n");
    let plan = site.plan(map);
    assert!(plan["verdict"] == "steps" && !says(&plan, "warnings", "10.1.9.9"), "{plan}");
    let moved = |node: &String| node.replace("10.1.3.", "10.2.3.").replace("10.1.9.", "10.2.9.");
    let expected = site.alive(7).into_iter().filter(|node| !node.starts_with("node-7 "));
    let expected: Vec<_> = expected.map(|node| moved(&node)).collect();
    (7..9).for_each(|node| site.use_facts(node));
    site.take_away(8);
    site.agents.push("node-7".into());
    assert_eq!(site.plan(map)["plan"], plan["plan"]);

    // The facts are stale even if only a node has changed that the plan does not see.
    let unchanged = fs::read(site.snapshot(7)).unwrap();
    site.append(7, "not-alive: node-500\n");
    assert!(stderr(&site.run("doctor")).contains("no longer match"));
    fs::write(site.snapshot(7), unchanged).unwrap();

    assert_code(&site.run(&format!("recover --yes --assume-stopped {map}")), 0);
    assert_eq!(site.alive(7), expected);
    // The journals have all nodes, so they give the same plan again.
    let again = site.run(&format!("recover --json {map}"));
    assert_eq!(serde_json::from_slice::<Value>(&again.stdout).unwrap()["plan"], plan["plan"]);
}

#[test]
fn servers_that_have_exchanged_addresses_keep_their_names() {
    let mut site = Site::new(SERVERS);
    let (first, second) = ("alive: node-0 10.1.0.2:8301\n", "alive: node-1 10.1.0.1:8301\n");
    let name = |site: &Site, flags| site.plan(flags)["agents"][0]["name"].clone();
    site.append(0, &format!("{first}{second}"));
    site.agents.truncate(1);
    assert!(!says(&site.plan(""), "warnings", "follows Raft"));

    // New snapshots look like those that begin with a peer.
    fs::write(site.snapshot(0), format!("{first}{second}")).unwrap();
    fs::write(site.snapshot(1), format!("{second}{first}")).unwrap();
    assert_eq!(name(&site, "--map 10.1.0.1=10.1.0.2"), "node-0");
    site.agents.push("node-1".into());
    assert_eq!(name(&site, ""), "node-0");
}

#[test]
fn lost_servers_keep_their_names_when_the_snapshots_have_lost_them() {
    let mut site = Site::new(SERVERS);
    site.agents.truncate(1);
    let flags = "--any-order --lost node-1,node-2 --map 10.1.0.1=10.1.0.2";
    assert_code(&site.run(&format!("recover --yes --assume-stopped {flags}")), 0);
    assert_eq!(site.alive(0), [""; 0]);
    // A second recovery must not lose them either.
    fs::remove_file(site.root.path().join("node-0/raft/peers.json")).unwrap();
    assert_code(&site.run(&format!("recover --yes --assume-stopped {flags}")), 0);
    site.use_facts(0);
    site.take_away(0);
    let plan = site.plan(flags);
    assert!(plan["verdict"] == "serves" && !says(&plan, "warnings", "no effect"), "{plan}");
}

#[test]
fn a_long_list_of_other_addresses_is_whole_only_in_json() {
    let mut site = Site::new(LARGE);
    site.agents.drain(1..3);
    site.append(7, "alive: remote 10.9.9.9:8301\nclock: 8\n");
    let flags = "--lost node-1,node-2";
    let plan = site.plan(flags);
    let outside = plan["outside"].as_array().unwrap();
    assert_eq!(outside.len(), LARGE.nodes - LARGE.directories + 1);
    let remote = json!({ "source": "gossip", "address": "10.9.9.9:8301", "name": "remote" });
    assert_eq!(outside.last(), Some(&remote));
    let text = stdout(&site.run(&format!("doctor {flags}")));
    assert!(text.contains("from the gossip snapshots: node-110 at") && text.contains(" 886 more"));
}

#[test]
fn every_seed_of_the_configuration_is_listed_without_secrets() {
    let mut site = Site::new(SERVERS);
    site.agents.truncate(1);
    let seeds = ["10.1.0.2", "consul.example", "provider=aws secret_access_key=hidden"];
    let config = json!({ "server": true, "retry_join": seeds, "retry_join_wan": ["10.7.0.1"] });
    fs::write(site.root.path().join("own.json"), config.to_string()).unwrap();
    let plan = site.plan("--config node-0=own.json --lost node-1,node-2");
    let found: Vec<_> =
        plan["outside"].as_array().unwrap().iter().map(|it| &it["address"]).collect();
    assert_eq!(
        found,
        ["10.1.0.2:8301", "10.7.0.1:8302", "a cloud query or template", "consul.example"]
    );
    assert!(says(&plan, "outside_warning", "keep them from reaching"));
    let facts = stdout(&site.run("facts --config node-0=own.json"));
    assert!(facts.contains("consul.example") && !facts.contains("hidden"), "{facts}");

    // The seeds are part of the facts, so facts without them are of another configuration.
    let mut facts: Value = serde_json::from_str(&facts).unwrap();
    facts["config"]["details"].as_object_mut().unwrap().remove("other_seeds").unwrap();
    fs::write(site.root.path().join("old.json"), facts.to_string()).unwrap();
    let again = site.run("doctor --config node-0=own.json --lost node-1,node-2 old.json");
    assert!(stderr(&again).contains("no longer match"), "{again:?}");
}

#[test]
fn a_server_without_a_log_and_an_id_exchanges_its_address_only_once() {
    for choice in ["", "--any-order"] {
        let site = Site::new(SERVERS);
        fs::write(site.root.path().join("node-0/raft/raft.db"), [1; 16384]).unwrap();
        fs::remove_file(site.root.path().join("node-0/node-id")).unwrap();
        let flags = format!("{choice} --lost node-0 --map @node-0=10.1.0.3 --map @node-2=10.1.0.1");
        assert_code(&site.run(&format!("recover --yes --assume-stopped {flags}")), 0);
        let plan = site.plan(&flags);
        assert_eq!((&plan["refusal"], &plan["steps"]), (&Value::Null, &json!([])), "{choice}");
    }
}
