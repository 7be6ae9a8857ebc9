//! The comparison of a plan with the addresses of a real network interface.

use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::fleet::Fleet;
use test_support::{Namespace, command, write_file};

use crate::common::kernel::{Case, run};
use crate::common::{assert_code, copy_directory, corpus, stderr, stdout};

const MAP: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const TYPO: &str = "--map 10.0.1.0/24=10.0.3.0/24";
const ID: &str = "7832b7fc-e545-2983-f541-cfd3a9e9e92e";
const WARNS: &str = "its machine has";

#[test]
fn a_machine_that_lacks_the_planned_address_gets_a_warning_and_the_same_plan() {
    Host::test(|host| {
        host.check("10.0.1.11", "", None);
        host.check("10.0.0.1 10.0.1.11 fd00::1", "", None);
        host.check("10.0.2.11", "", Some(["10.0.1.11", "10.0.2.11"]));
        // The move is still to come, or is done.
        host.check("10.0.1.11", MAP, None);
        host.check("10.0.1.11", "--map 10.0.1.11:4648=10.0.2.11:5648", None);
        host.check("10.0.2.11", MAP, None);
        host.check("10.0.2.11", TYPO, Some(["10.0.3.11", "10.0.2.11"]));
        // The map moves this address, but to the place of a peer.
        host.check("10.0.1.12", MAP, Some(["10.0.2.11", "10.0.1.12"]));
        host.check("10.0.2.11", &format!("--map {ID}=10.0.2.11"), None);
        host.check("10.0.2.11", "--map 10.0.1.0/24=127.0.1.0/24", None);
        host.check("169.254.1.11 10.0.2.11", "--map 10.0.1.0/24=169.254.1.0/24", None);
        host.check("169.254.1.11 fe80::1", "", None);
    });
}

#[test]
fn addresses_of_ipv6_are_compared_by_value() {
    Host::test(|host| {
        let map = "--map '10.0.1.11=[FD00:0::11]'";
        host.check("fd00::11", map, None);
        host.check("fd00::12 10.0.2.11", map, Some(["fd00::11", "fd00::12, 10.0.2.11"]));
        // The server has since run at that address.
        host.printed("sed -i 's/10.0.1.11/[fd00::11]/' s?/server/serf/snapshot", 0);
        host.check("fd00::11", "--map fd00::/64=fd01::/64", None);
        host.check("fd00::12", "--map fd00::/64=fd01::/64", Some(["fd01::11", "fd00::12"]));
    });
}

#[test]
fn of_hundreds_of_addresses_all_count_and_the_nearest_are_named() {
    Host::test(|host| {
        let many = "10.0.0.{1..250} 172.17.0.{1..250} fd00::{1..200}";
        host.check(&format!("{many} 10.0.1.11"), "", None);
        let named = "10.0.1.99, 10.0.0.11, 10.0.0.10, 10.0.0.9, 10.0.0.8 and 696 more";
        host.check(&format!("{many} 10.0.1.99"), "", Some(["10.0.1.11", named]));
    });
}

#[test]
fn only_a_server_in_place_whose_addresses_can_be_read_is_checked() {
    Host::test(|host| {
        host.set_addresses("10.0.2.11");
        let warns = |line: &str| host.printed(line, 0).contains(WARNS);
        assert!(warns("serfsnap doctor s1 s2 s3") && warns("serfsnap doctor s1/server s2 s3"));
        for line in [
            "cp -a s1 copy; serfsnap doctor copy s2 s3",
            "tar -cf all.tar s1 s2 s3; serfsnap doctor all.tar",
            "serfsnap doctor --config /etc/nomad.d s1 s2 s3",
            "serfsnap facts s1 | jq -c 'del(.machine_addresses)' > old.json; serfsnap doctor old.json s1 s2 s3",
            "strace -fo trace -e inject=socket:error=EPERM serfsnap doctor s1 s2 s3",
            "mv /etc/nomad.d /etc/nomad; serfsnap doctor s1 s2 s3",
        ] {
            assert!(!warns(line), "{line}");
        }
        let agents =
            Fleet { servers: 1, directories: 2, nodes: 2 }.write(host.root.path()).unwrap();
        for (directory, expect) in agents.iter().zip([Some(&json!(["10.0.2.11"])), None]) {
            write_file("/etc/consul.d/consul.json", json!({ "data_dir": directory }).to_string());
            let name = directory.file_name().unwrap().display();
            let facts =
                host.json(&format!("strace -fo trace -e trace=socket serfsnap facts {name}"));
            assert_eq!(facts.get("machine_addresses"), expect);
            let calls = host.printed("cat trace", 0);
            assert!(!calls.contains("AF_INET"), "{calls}");
        }
    });
}

#[test]
fn the_warning_is_below_the_table_and_comes_before_the_first_write() {
    Host::test(|host| {
        host.set_addresses("10.0.2.11");
        // With only one server, `doctor` refuses, and offers `recover --yes`.
        for (words, code) in [("doctor s1 s2 s3", 1), ("recover s1 s2 s3", 1), ("doctor s1", 2)] {
            let text = host.printed(&format!("serfsnap {words} {TYPO}"), code);
            let mut sections = text.split("\n\n").skip_while(|it| !it.starts_with("Servers"));
            assert!(sections.nth(1).unwrap().contains(WARNS), "{text}");
        }
        let page = host.printed("serfsnap report -o page.html s1 s2 s3; cat page.html", 0);
        assert!(page.contains(WARNS));

        let recover = "serfsnap recover --yes --assume-stopped s1 s2 s3";
        let killed =
            host.shell(&format!("strace -fo trace -e inject=/^mkdir:signal=KILL {recover} {TYPO}"));
        assert!(stderr(&killed).contains(WARNS), "{killed:?}");
        host.printed("test ! -e s1/serfsnap-recover", 0);
        assert!(
            host.json(&format!("{recover} --json {TYPO}"))["warnings"].to_string().contains(WARNS)
        );
        assert!(stdout(&host.shell(&format!("{recover} {TYPO}"))).contains(WARNS));

        // This is the way out that the warning names.
        let ids = "$(for n in 1 2 3; do echo --map $(cat s$n/server/node-id)=10.0.2.1$n; done)";
        assert!(!host.printed(&format!("{recover} {ids}"), 0).contains(WARNS));
        assert_eq!(host.json("cat s1/server/raft/peers.json")[1]["address"], "10.0.2.11:4647");
    });
}

#[test]
fn the_advice_for_several_machines_stands_once_with_all_their_maps() {
    Host::test(|host| {
        let facts =
            r#"serfsnap facts $s | jq -c '.host = "other" | .machine_addresses = ["10.0.2.9"]'"#;
        host.printed(&format!("for s in s?; do {facts} > $s.json; done"), 0);
        let text = host.printed("serfsnap doctor s?.json", 0);
        let count = |words: &str| text.matches(words).count();
        assert_eq!([count(WARNS), count("NAT"), count("=ADDRESS")], [3, 1, 3], "{text}");
        let warnings = host.json("serfsnap doctor --json s?.json")["warnings"].to_string();
        assert_eq!(warnings.matches("NAT").count(), 3, "{warnings}");
    });
}

#[test]
fn a_server_on_loopback_gets_a_warning_unless_all_are_there() {
    const ON_LOOPBACK: &str = "no other machine can reach";
    Host::test(|host| {
        let doctor = |flags: &str| host.printed(&format!("serfsnap doctor {flags} s1 s2 s3"), 1);
        for (new, shown) in [("127.0.0.1", "127.0.0.1"), ("[::1]", "::1")] {
            let text = doctor(&format!("--map '10.0.1.11={new}'"));
            let mut sections = text.split("\n\n").skip_while(|it| !it.starts_with("Servers"));
            let warning = sections.nth(1).unwrap();
            let finding = format!("s1.global is assumed to start at {shown}, but {ON_LOOPBACK}");
            assert!(warning.contains(&finding) && !warning.contains("s2.global"), "{text}");
            assert!(warning.contains(&format!("`--map {ID}=ADDRESS`")), "{text}");
        }
        let plan = host.json("serfsnap doctor --json --map 10.0.1.11=127.0.0.1 s1 s2 s3");
        assert!(plan["warnings"].to_string().contains(ON_LOOPBACK));
        for flags in [MAP, "--map 10.0.1.0/24=127.0.1.0/24"] {
            assert!(!doctor(flags).contains(ON_LOOPBACK), "{flags}");
        }
    });
}

#[test]
fn a_new_address_after_the_facts_or_in_an_interrupted_recovery_causes_no_refusal() {
    Host::test(|host| {
        host.set_addresses("10.0.1.11");
        host.printed("for s in s?; do serfsnap facts $s > $s.json; done", 0);
        let id = host.json(&format!("serfsnap doctor --json {MAP} s?.json"))["plan"].clone();
        let recover = format!("serfsnap recover --yes --assume-stopped --json {MAP} s?.json");
        let interrupt =
            "j=$(echo s1/serfsnap-recover/*/journal.json); jq -c '.after = null' $j > j; mv j $j
            rm s1/server/raft/peers.json";
        for (address, before, warns) in [
            ("10.0.7.11", "", true),
            ("10.0.8.11", interrupt, true),
            ("10.0.2.11", &format!("{interrupt}; serfsnap facts s1 > s1.json"), false),
        ] {
            host.set_addresses(address);
            let plan = host.json(&format!("{before}\n{recover}"));
            assert_eq!([&plan["plan"], &plan["refusal"]], [&id, &Value::Null]);
            assert_eq!(
                plan["warnings"].to_string().contains(&format!("{WARNS} {address};")),
                warns
            );
            host.printed("test -s s1/server/raft/peers.json", 0);
        }
    });
}

/// The machine of the Nomad server s1, which last ran at 10.0.1.11. It also has copies of s2 and s3.
struct Host {
    root: TempDir,
    network: Namespace,
}

impl Host {
    fn test(body: impl FnOnce(&Self)) {
        Case("doctor-addresses").in_namespace(&["bash", "jq", "strace", "tar"], |case| {
            let Some(network) = case.or_skip(Namespace::with_network()) else { return };
            let root = tempfile::tempdir().unwrap();
            for name in ["s1", "s2", "s3"] {
                copy_directory(&corpus("nomad-servers").join(name), &root.path().join(name));
            }
            run("mount", &["-t", "tmpfs", "tmpfs", "/etc"]).unwrap();
            write_file(
                "/etc/nomad.d/nomad.json",
                json!({ "data_dir": root.path().join("s1") }).to_string(),
            );
            body(&Self { root, network });
        });
    }

    /// Compares the plan with that of a machine without addresses, here and from facts on another machine.
    ///
    /// `expect` has the planned address and the present ones, as the only further warning names them.
    #[track_caller]
    fn check(&self, addresses: &str, flags: &str, expect: Option<[&str; 2]>) {
        let plans = |addresses| {
            self.set_addresses(addresses);
            let mut facts = self.json("serfsnap facts s1");
            facts["host"] = json!("another");
            fs::write(self.root.path().join("s1.json"), facts.to_string()).unwrap();
            ["s1", "s1.json"].map(|own| {
                let output = self.shell(&format!("serfsnap doctor --json {flags} {own} s2 s3"));
                (parse(&output), output.status.code())
            })
        };
        for (unchecked, (mut plan, code)) in plans("").into_iter().zip(plans(addresses)) {
            if let Some([planned, present]) = expect {
                let warning = plan["warnings"].as_array_mut().unwrap().pop().unwrap().to_string();
                for piece in [
                    &format!("s1.global is assumed to start at {planned},"),
                    &format!("{WARNS} {present};"),
                    &format!("`--map {ID}=ADDRESS`"),
                    "expected with NAT",
                ] {
                    assert!(warning.contains(piece), "no {piece:?} in {warning}");
                }
            }
            assert!(plan["refusal"].is_null() && !plan.to_string().contains(WARNS), "{plan}");
            assert_eq!((plan, code), unchecked);
        }
    }

    fn set_addresses(&self, words: &str) {
        let add = format!("for a in 127.0.0.1 {words}; do echo address add $a dev lo; done");
        self.printed(&format!("ip address flush dev lo; {add} | ip -batch -"), 0);
    }

    #[track_caller]
    fn printed(&self, lines: &str, code: i32) -> String {
        let output = self.shell(lines);
        assert_code(&output, code);
        stdout(&output) + &stderr(&output)
    }

    #[track_caller]
    fn json(&self, lines: &str) -> Value {
        parse(&self.shell(lines))
    }

    fn shell(&self, lines: &str) -> Output {
        let (mut shell, script) = (command("nsenter"), format!("PATH=${{0%/*}}:$PATH\n{lines}"));
        shell.args(&self.network.prefix()[1..]).current_dir(&self.root);
        shell.args(["bash", "-ec", &script, env!("CARGO_BIN_EXE_serfsnap")]).output().unwrap()
    }
}

#[track_caller]
fn parse(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
}
