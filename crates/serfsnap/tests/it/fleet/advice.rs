//! Carries out the advice that `fleet` prints, and judges the files again.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;
use test_support::write_file;

use crate::common::{assert_code, run_with_input, serfsnap, stdout};

/// The data directories of the Consul agents s1, s2 and so on. Agent N is at 10.0.0.N.
struct Agents(TempDir);

impl Agents {
    fn new<Log: AsRef<[u8]>>(logs: impl IntoIterator<Item = Log>) -> Self {
        let agents = Self(tempfile::tempdir().unwrap());
        for (number, log) in (1..).zip(logs) {
            write_file(agents.file(number), log);
        }
        agents
    }

    fn file(&self, agent: u8) -> PathBuf {
        self.0.path().join(format!("all/s{agent}/serf/local.snapshot"))
    }

    fn run(&self, arguments: &str, input: &[u8]) -> Output {
        let mut tool = serfsnap();
        run_with_input(tool.args(arguments.split_whitespace()).current_dir(&self.0), input)
    }

    /// Records an event about a peer in sealed lines, as an agent of this project does.
    fn record(&self, agent: u8, event: &str, peer: u8) {
        let member = format!(r#"{{"name":"s{peer}","addr":"10.0.0.{peer}","port":8301}}"#);
        let event = format!("{{\"event\":\"member-{event}\",\"members\":[{member}]}}\n");
        let record = format!("record all/s{agent}/serf/local.snapshot");
        assert_code(&self.run(&record, event.as_bytes()), 0);
    }

    fn fleet(&self, flags: &str) -> String {
        stdout(&self.run(&format!("fleet {flags} all"), b""))
    }

    fn json(&self, flags: &str) -> Value {
        serde_json::from_str(&self.fleet(&format!("--json {flags}"))).unwrap()
    }

    /// Carries out each printed command, and returns the edits without their paths and `join` for each join.
    fn follow_advice(&self, flags: &str) -> Vec<String> {
        let advice = self.fleet(flags);
        let mut edits: Vec<_> =
            advice.lines().filter_map(|line| line.trim().strip_prefix("serfsnap ")).collect();
        if advice.contains("run revive first") {
            edits.sort_by_key(|edit| !edit.starts_with("revive"));
        }
        let mut done = Vec::new();
        for edit in edits {
            let (command, path) = edit.split_at(edit.find(" all/").unwrap());
            let path = path.trim().replace('\'', "");
            let command = command.replace(" --yes", "");
            let output = self.run(&format!("{command} --yes --assume-stopped {path}"), b"");
            assert_code(&output, 0);
            assert!(!stdout(&output).contains("nothing to revive"), "{advice}{}", stdout(&output));
            done.push(command);
        }
        for line in advice.lines().filter(|line| line.contains(" on it once it runs")) {
            let agent = line.trim()[1..2].parse().unwrap();
            let peer = line.split_once("`consul join 10.0.0.").unwrap().1[..1].parse().unwrap();
            self.record(agent, "join", peer);
            self.record(peer, "join", agent);
            done.push("join".to_owned());
        }
        done
    }

    /// Checks that the advice consists of these steps, and that nothing is left to do after them.
    #[track_caller]
    fn check_advice(&self, flags: &str, steps: &[&str]) {
        let before = self.run(&format!("fleet {flags} all"), b"");
        assert_code(&before, 1);
        assert_eq!(self.follow_advice(flags), steps, "{}", stdout(&before));
        for flags in [flags, "--as consul --rejoin-after-leave"] {
            let after = self.run(&format!("fleet {flags} all"), b"");
            assert_code(&after, 0);
            assert!(stdout(&after).starts_with("Gossip is connected ("), "{}", stdout(&after));
        }
    }
}

/// Returns a log of Consul. `+2` is the join of s2, `+2@7` its join at 10.0.0.7, and `-2` its removal.
fn log(lines: &str) -> String {
    let lines = lines.split(", ").map(|line| match line.split_at(1) {
        ("+", node) => {
            let (name, host) = node.split_once('@').unwrap_or((node, node));
            format!("alive: s{name} 10.0.0.{host}:8301\n")
        }
        ("-", name) => format!("not-alive: s{name}\n"),
        _ => format!("{line}\n"),
    });
    lines.collect()
}

fn kinds(fleet: &Value) -> Vec<&str> {
    let faults = fleet["troubles"].as_array().unwrap().iter();
    faults.map(|fault| fault["kind"].as_str().unwrap()).collect()
}

#[cfg(target_os = "linux")]
#[test]
fn peers_that_left_are_joined_and_those_that_failed_are_revived() {
    for (event, step) in [("leave", "join"), ("failed", "revive")] {
        let agents = Agents::new(["", ""]);
        for (agent, peer) in [(1, 2), (2, 1)] {
            agents.record(agent, "join", agent);
            agents.record(agent, "join", peer);
            agents.record(agent, event, peer);
        }
        agents.check_advice("", &[step, step]);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn revive_is_suggested_only_if_it_restores_the_peer() {
    let check =
        |lines, flags, step| Agents::new([lines, "+2, +1"].map(log)).check_advice(flags, &[step]);
    check("+1, +2, -2", "", "revive");
    check("+1, +2, -2, -2", "", "revive --with-removed");
    check("+1, #@failed: s2 10.0.0.2:8301 5", "", "revive --with-failed");
    // Only an agent that rejoins after a leave reads the nodes before it.
    check("+1, +2, -2, leave, +1", "", "join");
    check("+1, +2, -2, leave, +1", "--rejoin-after-leave", "revive");
    // `revive` gives an address to the node that had it last.
    check("+1, +2, -2, +9@2, -9", "", "join");
}

/// Autopilot has removed s3, and s2 is a voter that stopped before s1.
#[test]
fn the_printed_revive_restores_every_given_agent_whose_lines_it_would_drop() {
    let check = |logs: &[&str], expect: &[&str]| {
        let agents = Agents::new(logs.iter().copied().map(log));
        let command = agents.json("")["hints"][0]["revive"].as_str().unwrap().to_owned();
        assert!(command.contains(" all/s1/") && agents.fleet("").contains(&command), "{command}");
        agents.follow_advice("");
        let file = fs::read_to_string(agents.file(1)).unwrap();
        let alive = file.lines().filter_map(|line| line.strip_prefix("alive: ")?.split(' ').next());
        let mut alive: Vec<_> = alive.collect();
        alive.sort_unstable();
        assert_eq!(alive, expect, "{command}");
    };
    let (all, third) = (["s1", "s2", "s3"], "+3, +1, +2");
    check(&["+1, +2, +3, -3, -3, -2", "+2, +1, +3, -3, -3", third], &all);
    check(&["+1, +2, +3, -3, -2", "+2, +1, +3, -3", third], &all);
    check(&["+1, +2, +3, -3, -2, -2", "+2, +1, +3, -3", third], &all);
    check(&["+1, +2, +3, -3, #@failed: s3 10.0.0.3:8301 5, -2", "+2, +1, +3, -3", third], &all);
    // A node without a file, or at another address, may belong to another cluster.
    check(&["+1, +2, +3, +4, -4, -3, -2", "+2, +1, +3, -3", third], &all);
    check(&["+1, +2@7, +3, -3, -2", "+2, +1, +3, -3", third], &["s1", "s3"]);
}

#[test]
fn revive_comes_before_an_edit_that_removes_the_older_lines() {
    let poisoned = "+1, +2, -2, clock: 7, clock: 18446744073709551615";
    Agents::new([poisoned, "+2, +1"].map(log)).check_advice("", &["revive", "set-clock --clock 7"]);
}

fn crlf(log: &str) -> Vec<u8> {
    log.replace('\n', "\r\n").into()
}

fn utf16(log: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(log.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

#[test]
fn files_that_consul_misreads_are_split_until_they_are_repaired() {
    let check = |save: fn(&str) -> Vec<u8>, kind| {
        for flags in ["", "--as consul"] {
            let agents = Agents::new(["+1, +2, clock: 3", "+2, +1"].map(|lines| save(&log(lines))));
            let fleet = agents.json(flags);
            assert_eq!(
                (&fleet["verdict"], kinds(&fleet)),
                (&"split".into(), vec![kind; 2]),
                "{fleet}"
            );
            let report = stdout(&agents.run(&format!("report {flags} all -o report.html"), b""));
            assert!(report.starts_with("Gossip is split, 2 faults to fix"), "{report}");
            assert_code(&agents.run("check all", b""), 1);
            agents.check_advice(flags, &["repair", "repair"]);
            assert_code(&agents.run("check --as consul all", b""), 0);
        }
    };
    check(crlf, "carriage-return");
    check(utf16, "misread");
    check(|log| utf16(&log.replace('\n', "\r\n")), "misread");
    check(|log| log.replace("\nalive", "\nAlive").into(), "misread");
}

#[test]
fn an_agent_with_a_misread_file_is_still_found_by_its_peers() {
    for flags in ["", "--as consul"] {
        let agents = Agents::new([log("+1, +2").into(), crlf(&log("+2, +1"))]);
        let fleet = agents.json(flags);
        assert_eq!((&fleet["verdict"], &fleet["order"][0]), (&"order".into(), &"s2".into()));
        let piped = agents.run("fleet all/s1 s2=-", &crlf(&log("+2, +1")));
        assert!(
            stdout(&piped).starts_with("Gossip needs a start order, 1 fault"),
            "{}",
            stdout(&piped)
        );
        agents.check_advice(flags, &["repair"]);
    }
}

#[test]
fn the_lost_peers_of_a_misread_file_are_revived_before_its_repair() {
    let logs = [crlf(&log("+1, +2, +3, -3")), log("+2, +1").into(), log("+3, +1").into()];
    Agents::new(logs).check_advice("", &["revive", "repair"]);
}

#[test]
fn damage_that_costs_the_agent_no_peer_is_no_fault() {
    let agents = Agents::new(["+1, odd, +2", "+2, +1"].map(log));
    assert_code(&agents.run("fleet all", b""), 0);
    // An agent of this project corrects the line ends itself.
    let ours = |lines| crlf(&log(lines).replace(":8301", ":7946"));
    fs::write(agents.0.path().join("s1.snap"), ours("#@format: 1, +1, +2")).unwrap();
    fs::write(agents.0.path().join("s2.snap"), ours("#@format: 1, +2, +1")).unwrap();
    assert_code(&agents.run("fleet s1.snap s2.snap", b""), 0);
}

#[test]
fn two_agents_with_one_address_are_told_to_correct_it() {
    let check = |logs: &[&str]| {
        let agents =
            Agents::new(logs.iter().map(|lines| log(lines).replace("10.0.0.9", "172.17.0.1")));
        assert_eq!(kinds(&agents.json("")), ["advertise-address"], "{logs:?}");
        let report = stdout(&agents.run("report all -o -", b""));
        for text in [agents.fleet(""), report] {
            assert!(text.contains("s1 and s2 advertise 172.17.0.1:8301"), "{text}");
            assert!(text.contains("set advertise_addr"), "{text}");
            assert!(!text.contains("consul join") && !text.contains("serfsnap prune"), "{text}");
        }
    };
    check(&["+1@9", "+2@9"]);
    check(&["+1@9, +2@9", "+2@9, +1@9"]);
    check(&["+1@9", "+2@9", "+3, +1@9"]);
    check(&["+1@9, +3", "+2@9, +3", "+3, +1@9, +2@9"]);
    check(&["+1@9, +3, -3", "+2@9, +3, -3", "+3, +1@9, +2@9, -1, -2"]);
}

#[test]
fn the_file_of_a_replaced_machine_is_left_out() {
    let agents = Agents::new(["+1@9, +3", "+2@9, +3", "+3, +1@9, -1, +2@9"].map(log));
    assert_eq!(kinds(&agents.json("")), ["same-address"]);
    let advice = agents.fleet("");
    assert!(advice.contains("only s2 has peers there: leave out the file"), "{advice}");
    fs::remove_file(agents.file(1)).unwrap();
    assert_code(&agents.run("fleet all", b""), 0);
    assert!(agents.fleet("").starts_with("Gossip is connected ("));
}
