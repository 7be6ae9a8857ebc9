//! Tests `members` with servers on loopback that send recorded answers of agents.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use crate::common::gossip_agent::{closed, recorded, start};
use crate::common::{
    assert_code, inspect, nodes, run, run_with_input, serfsnap, stderr, stdout, temporary,
};
use serde_json::Value;

/// The members in the answer of Serf.
const BOTH: [&str; 2] = ["s1 127.201.7.1:17946", "s2 127.201.7.2:17946"];

#[test]
fn every_option_for_a_member_list_takes_the_output() {
    let addr = start(recorded("serf.bin")).to_string();
    let table = run(["members", &addr]);
    let json = run(["members", "--format", "jsonl", &addr]);
    for list in [table, json] {
        assert_code(&list, 0);
        let list = list.stdout;
        let (_directory, path) = temporary("s1.snap");
        let with_list = |arguments: &[&str]| {
            let output = run_with_input(serfsnap().args(arguments).arg(&path), &list);
            assert_eq!(stderr(&output), "");
            output
        };

        assert_code(&with_list(&["record", "--node", "s1", "--members", "-"]), 0);
        assert_eq!(alive(&path), BOTH);
        let output = with_list(&["check", "--json", "--min-share", "100", "--members", "-"]);
        assert_code(&output, 0);
        let checked: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(checked["files"][0]["members"]["held"], 2);

        fs::write(&path, "alive: s1 127.201.7.1:17946\nalive: s2 10.0.0.2:17946\n").unwrap();
        assert_code(&with_list(&["readdress", "--yes", "--members", "-"]), 0);
        assert_eq!(alive(&path), BOTH);
    }
}

#[test]
fn prune_removes_no_node_that_the_output_lacks() {
    let addr = start(recorded("serf.bin")).to_string();
    let (_directory, path) = temporary("s1.snap");
    let prune = |list: &[u8]| {
        run_with_input(serfsnap().args(["prune", "--yes", "--keep-names", "-"]).arg(&path), list)
    };
    let nodes = BOTH.map(|node| format!("alive: {node}\n")).concat();
    for flags in [&[][..], &[addr.as_str()], &["--format", "json"], &["--format", "jsonl"]] {
        let list = stdout(&serfsnap().args(["members", &addr]).args(flags).output().unwrap());
        // A terminal shows no tabs, and Windows saves other line ends.
        for list in [list.replace('\t', ""), list.replace('\n', "\r\n"), list] {
            fs::write(&path, format!("{nodes}alive: down 10.0.0.9:17946\n")).unwrap();
            let output = prune(list.as_bytes());
            assert_code(&output, 2);
            assert!(stderr(&output).contains("`serf members`, which has the failed"), "{output:?}");
            assert_eq!(alive(&path).len(), 3);
        }
    }
    fs::write(&path, nodes).unwrap();
    assert_code(&prune(&run(["members", &addr]).stdout), 0);
}

#[test]
fn names_cannot_control_a_terminal() {
    let member = b"\x85\xa4Addr\xa4\x7f\0\0\x01\xa4Port\x01\xabIncarnation\x01\xa5State\0\xa4Name\xa5\x1b[2J\xff";
    let answer = [&b"\x06\x83\xa5Nodes\x01\xa4Join\xc2\xacUserStateLen\0"[..], member].concat();
    let addr = start(answer).to_string();
    let printed = stdout(&run(["members", &addr]));
    assert!(printed.contains(r"  \u{1b}[2J\xff  "), "{printed}");
    let printed = stdout(&run(["members", "--json", &addr]));
    assert!(printed.contains(r#"{"name":"\u001b[2J"#), "{printed}");
    assert!(printed.contains(r#","name_hex":"1b5b324aff","addr":"127.0.0.1:1","#), "{printed}");

    let addr = start(recorded("error.bin")).to_string();
    let output = run(["members", &addr]);
    assert_code(&output, 2);
    assert!(!output.stderr.contains(&0x1b), "{}", stderr(&output));
}

#[test]
fn agents_that_do_not_answer_do_not_stop_the_others() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = (silent.local_addr().unwrap(), silent);
    let (closed, serf) = (closed().to_string(), start(recorded("serf.bin")).to_string());
    let output = run(["members", "--timeout", "3s", &closed, &silent.0.to_string(), &serf]);
    assert_code(&output, 2);
    let errors = stderr(&output);
    let [first, second] = errors.lines().collect::<Vec<_>>()[..] else { panic!("{errors}") };
    assert!(first.starts_with(&format!("serfsnap: {closed}: connection refused: ")), "{first}");
    let late = format!("serfsnap: {}: no complete answer within 3s: ", silent.0);
    assert!(second.starts_with(&late), "{second}");
    assert!(stdout(&output).starts_with(&format!("{serf} knows 2 nodes\n")));

    let output = run(["members", "--json", &closed, &serf]);
    assert_code(&output, 2);
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(object["exit_code"], 2);
    assert_eq!(object["agents"][0]["members"], Value::Null);
    assert_eq!(object["agents"][1]["members"][1]["name"], "s2");
}

#[test]
fn a_keyring_is_read_from_standard_input() {
    let addr = start(recorded("encrypted-128.bin")).to_string();
    let ask = |keyring: &str| {
        run_with_input(serfsnap().args(["members", "--keyring", "-", &addr]), keyring.as_bytes())
    };
    assert_code(&ask("[\"AAECAwQFBgcICQoLDA0ODw==\"]"), 0);
    let output = ask("");
    assert_code(&output, 2);
    assert_eq!(stderr(&output), "serfsnap: standard input: the keyring has no keys\n");
}

fn alive(path: &Path) -> Vec<String> {
    nodes(&inspect(path, &[]).unwrap(), "alive")
}
