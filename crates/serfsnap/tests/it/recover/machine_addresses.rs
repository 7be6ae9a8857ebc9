//! The comparison of a plan with the addresses of a real network interface.

use std::fs;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::fleet::Fleet;
use test_support::{Namespace, command, write_file};

use crate::common::kernel::{Case, run};
use crate::common::offers::{filled_in, offered, offered_if};
use crate::common::{assert_code, copy_directory, corpus, stderr, stdout};

const MAP: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const TYPO: &str = "--map 10.0.1.0/24=10.0.3.0/24";
const ID: &str = "7832b7fc-e545-2983-f541-cfd3a9e9e92e";
const WARNS: &str = "its machine has";
const UNCHECKED: &str = "(addresses not checked)";
const ON_LOOPBACK: &str = "no other machine can reach";
const RECOVER: &str = "serfsnap recover --yes --assume-stopped";

#[test]
fn a_plan_with_an_address_that_its_machine_lacks_is_refused_until_that_is_confirmed() {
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
fn the_first_line_says_if_a_server_may_start_on_another_machine() {
    Host::test(|host| {
        host.set_addresses("10.0.2.11");
        for line in [
            "serfsnap doctor s1 s2 s3",
            "serfsnap doctor s1/server s2 s3",
            "serfsnap doctor --config /etc/nomad.d s1 s2 s3",
            "mv /etc/nomad.d /etc/nomad; serfsnap doctor s1 s2 s3",
            // Only a flag names the directory of the package.
            "cp -a s1 /opt/nomad; serfsnap doctor --lost s2,s3 /opt/nomad",
        ] {
            assert!(host.printed(line, 2).contains(WARNS), "{line}");
        }
        for line in [
            "cp -a s1 copy; serfsnap doctor copy s2 s3",
            "serfsnap doctor --config copy=/etc/nomad copy s2 s3",
            "serfsnap doctor --config s1=/etc/nomad s1 s2 s3",
            "tar -cf all.tar s1 s2 s3; serfsnap doctor all.tar",
            "serfsnap facts s1 | jq -c 'del(.machine_addresses)' > old.json; serfsnap doctor old.json s1 s2 s3",
            "strace -fo trace -e inject=socket:error=EPERM serfsnap doctor s1 s2 s3",
            "KUBERNETES_SERVICE_HOST=pod serfsnap doctor s1 s2 s3",
            "ip address flush dev lo; serfsnap doctor s1 s2 s3",
        ] {
            let text = host.printed(line, 0);
            assert!(text.lines().next().unwrap().ends_with(UNCHECKED), "{line}: {text}");
            assert!(text.contains("has the planned address") && !text.contains(WARNS), "{text}");
        }
    });
}

#[test]
fn only_the_facts_of_a_server_have_addresses_and_nothing_is_sent_for_them() {
    Host::test(|host| {
        host.set_addresses("10.0.2.11");
        let agents =
            Fleet { servers: 1, directories: 2, nodes: 2 }.write(host.root.path()).unwrap();
        for (directory, expect) in agents.iter().zip([Some(&json!(["10.0.2.11"])), None]) {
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
fn facts_of_different_machines_are_checked_without_a_configuration() {
    Host::test(|host| {
        host.collect("10.0.1.1$n 172.17.0.1");
        let text = host.printed("serfsnap doctor s?.json", 0);
        assert!(
            text.starts_with("The Nomad cluster will serve: just start the agents\n"),
            "{text}"
        );

        let is_true = |(name, at): &(String, String)| *at == format!("10.0.2.1{}", &name[1..2]);
        for (addresses, flags, has_offer) in [
            ("10.0.2.1$n", "", true),
            ("10.0.2.1$n 172.17.0.1 fd00::$n", TYPO, true),
            ("10.0.2.1$n", "--map 10.0.1.11=10.0.2.12 --map 10.0.1.12=10.0.2.11", true),
            ("10.0.2.1$n", "--map-file typo.txt", true),
            // The files do not show which interface the agents will use.
            ("10.0.2.1$n 10.0.4.1$n", TYPO, false),
        ] {
            host.collect(addresses);
            write_file(host.root.path().join("typo.txt"), "10.0.1.0/24=10.0.3.0/24\n");
            let text = host.printed(&format!("serfsnap doctor {flags} s?.json"), 2);
            let mut ways = offered_if(&text, is_true);
            let counts = [ways.len(), offered(&text).len()];
            assert_eq!(counts, if has_offer { [1, 2] } else { [0, 0] }, "{text}");
            ways.push(filled_in(&text, |file| format!("10.0.2.1{}", &file[1..2])).unwrap());
            for way in ways {
                assert!(!way.concat().contains("10.0.3."), "{text}");
                let plan = host.json(&format!("serfsnap doctor --json {}", way.join(" ")));
                let planned = [0, 1, 2].map(|at| plan["agents"][at]["address"].clone());
                assert_eq!(planned, [1, 2, 3].map(|n| json!(format!("10.0.2.1{n}:4647"))));
                assert_eq!(plan["verdict"], "steps", "{plan}");
                assert!(!plan.to_string().contains(UNCHECKED), "{plan}");
            }
        }
    });
}

#[test]
fn machines_that_have_their_addresses_get_no_hints_about_copies_and_moves() {
    Host::test(|host| {
        let hints = ["a copy of a cluster", "seem to have moved", "leaves open", "can dial"];
        write_file(
            "/etc/all.hcl",
            "server { enabled = true, server_join { retry_join = [\"10.0.9.1\"] } }",
        );
        let printed = |addresses: [&str; 3], flags: &str| {
            for (n, addresses) in (1..).zip(addresses) {
                host.set_addresses(addresses);
                let facts = format!("serfsnap facts --config /etc/all.hcl s{n}");
                host.printed(&format!("{facts} | jq -c '.host = \"image\"' > s{n}.json"), 0);
            }
            let text = host.printed(&format!("serfsnap doctor {flags} s?.json"), 1);
            let plan = host.json(&format!("serfsnap doctor --json {flags} s?.json"));
            assert_eq!(plan["outside_warning"].is_string(), text.contains(hints[0]));
            hints.map(|hint| text.contains(hint))
        };
        // The address of `retry_join` is still listed.
        assert_eq!(
            printed(["10.0.2.11", "10.0.2.12", "10.0.2.13"], MAP),
            [false, false, false, true]
        );
        assert_eq!(printed(["10.0.2.11", "10.0.2.12", "10.0.1.13"], MAP), [true; 4]);
        assert_eq!(printed(["10.0.2.11", "10.0.2.12", ""], MAP), [true; 4]);
        assert_eq!(printed([""; 3], "--map 10.0.1.0/24=127.0.1.0/24"), [true; 4]);
        host.collect("10.0.2.1$n");
        assert!(!host.printed(&format!("serfsnap doctor {MAP} s?.json"), 1).contains(hints[3]));
    });
}

#[test]
fn a_server_without_an_id_can_be_moved_or_confirmed() {
    Host::test(|host| {
        host.printed("rm -r s3/server/raft s3/server/node-id", 0);
        host.collect("10.0.1.1$n");
        host.set_addresses("10.0.2.13");
        write_file("/etc/s3.hcl", "bind_addr = \"10.0.1.13\"");
        host.printed("serfsnap facts --config /etc/s3.hcl s3 > s3.json", 0);
        let text = host.printed("serfsnap doctor s?.json", 2);
        let planned = offered(&text).into_iter().map(|way| {
            let plan = host.json(&format!("serfsnap doctor --json {}", way.join(" ")));
            assert_eq!(plan["verdict"], "steps", "{plan}");
            plan["agents"][2]["address"].clone()
        });
        assert_eq!(planned.collect::<Vec<_>>(), ["10.0.2.13:4647", "10.0.1.13:4647"], "{text}");
    });
}

#[test]
fn a_refusal_for_an_address_writes_nothing_and_its_command_recovers() {
    Host::test(|host| {
        host.set_addresses("10.0.2.11");
        let files = || host.printed("find s? -type f | sort | xargs cksum", 0);
        let before = files();
        let text = host.printed(&format!("{RECOVER} {TYPO} --lost s2,s3 s1"), 2);
        assert_eq!((files(), text.matches(WARNS).count()), (before, 1), "{text}");
        let page = host.printed("serfsnap report -o page.html s1 s2 s3 || true; cat page.html", 0);
        assert!(page.contains(WARNS) && page.contains("Cannot judge"));

        // The offers of an earlier question lead here, too.
        let first = host.printed("serfsnap doctor s1", 2);
        let second = host.printed(&format!("serfsnap doctor {}", offered(&first)[0].join(" ")), 2);
        assert_eq!(offered(&second).len(), 2, "{second}");

        let [moved, confirmed] = <[_; 2]>::try_from(offered(&text)).unwrap().map(|it| it.join(" "));
        assert!(host.printed(&format!("serfsnap doctor {confirmed}"), 1).contains(WARNS));
        assert!(!host.printed(&format!("{RECOVER} {moved}"), 0).contains(WARNS));
        assert_eq!(host.json("cat s1/server/raft/peers.json")[0]["address"], "10.0.2.11:4647");
    });
}

#[test]
fn a_server_on_loopback_is_refused_unless_all_are_there_on_one_machine() {
    Host::test(|host| {
        let doctor = |flags: &str, code| host.printed(&format!("serfsnap doctor {flags}"), code);
        for (new, shown) in [("127.0.0.1", "127.0.0.1"), ("[::1]", "::1")] {
            let text = doctor(&format!("--map '10.0.1.11={new}' s1 s2 s3"), 2);
            let finding = format!("s1.global would start at {shown}, but {ON_LOOPBACK}");
            assert!(text.contains(&finding) && offered(&text).is_empty(), "{text}");
            doctor(&filled_in(&text, |_| "10.0.2.11".into()).unwrap().join(" "), 1);
        }
        let all = "--map 10.0.1.0/24=127.0.1.0/24";
        assert!(!doctor(&format!("{all} s1 s2 s3"), 1).contains(ON_LOOPBACK));
        host.collect("10.0.1.1$n");
        assert_eq!(doctor(&format!("{all} s?.json"), 2).matches(ON_LOOPBACK).count(), 3);

        // The only survivor has last run there.
        host.printed("echo 'alive: s1.global 127.0.0.1:4648' >> s1/server/serf/snapshot", 0);
        write_file("/etc/s1.hcl", "bind_addr = \"127.0.0.1\"");
        assert!(doctor("--config /etc/s1.hcl --lost s2,s3 s1", 2).contains(ON_LOOPBACK));
    });
}

#[test]
fn a_new_address_after_the_facts_stops_only_a_recovery_that_has_not_begun() {
    Host::test(|host| {
        host.set_addresses("10.0.1.11");
        host.printed("for s in s?; do serfsnap facts $s > $s.json; done", 0);
        let recover = format!("{RECOVER} --json {MAP} s?.json");
        host.set_addresses("10.0.7.11");
        assert!(host.printed(&recover, 2).contains(WARNS));
        host.set_addresses("10.0.2.11");
        let id = host.json(&recover)["plan"].clone();

        let interrupt =
            "j=$(echo s1/serfsnap-recover/*/journal.json); jq -c '.after = null' $j > j; mv j $j
            rm s1/server/raft/peers.json";
        host.set_addresses("10.0.8.11");
        let plan = host.json(&format!("{interrupt}\n{recover}"));
        assert_eq!([&plan["plan"], &plan["refusal"]], [&id, &Value::Null]);
        assert!(plan["warnings"].to_string().contains(&format!("{WARNS} 10.0.8.11;")));
        host.printed("test -s s1/server/raft/peers.json", 0);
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
            for folder in ["/etc", "/opt"] {
                run("mount", &["-t", "tmpfs", "tmpfs", folder]).unwrap();
            }
            write_file(
                "/etc/nomad.d/nomad.json",
                json!({ "data_dir": root.path().join("s1") }).to_string(),
            );
            body(&Self { root, network });
        });
    }

    /// Compares the plan with that of a machine without addresses, here and from facts on another machine.
    ///
    /// `expect` has the planned address and the present ones, as the refusal names them. A map of the id confirms it.
    #[track_caller]
    fn check(&self, addresses: &str, flags: &str, expect: Option<[&str; 2]>) {
        let plans = |addresses| {
            self.set_addresses(addresses);
            let mut facts = self.json("serfsnap facts s1");
            facts["host"] = json!("another");
            fs::write(self.root.path().join("s1.json"), facts.to_string()).unwrap();
            ["s1", "s1.json"]
                .map(|own| self.json(&format!("serfsnap doctor --json {flags} {own} s2 s3")))
        };
        for (unchecked, mut plan) in plans("").into_iter().zip(plans(addresses)) {
            if let Some([planned, present]) = expect {
                let refusal = plan["refusal"].to_string();
                for piece in
                    [format!("s1.global would start at {planned},"), format!("{WARNS} {present};")]
                {
                    assert!(refusal.contains(&piece), "no {piece:?} in {plan}");
                }
                let own = plan["agents"][0]["agent"].as_str().unwrap();
                let flags = format!("{flags} --map {ID}={planned} {own} s2 s3");
                plan = self.json(&format!("serfsnap doctor --json {flags}"));
                assert!(plan["text"].to_string().contains(UNCHECKED), "{plan}");
            }
            assert!(plan["refusal"].is_null(), "{plan}");
            assert_eq!(plan.to_string().contains(WARNS), expect.is_some(), "{plan}");
            for field in ["verdict", "plan", "steps", "start"] {
                assert_eq!(plan[field], unchecked[field]);
            }
        }
    }

    /// Writes the facts of three machines with one host name and no configuration. In their addresses, `$n` is 1, 2 or 3.
    fn collect(&self, addresses: &str) {
        for n in 1..=3 {
            self.set_addresses(&addresses.replace("$n", &n.to_string()));
            let facts = format!("serfsnap facts s{n} | jq -c '.host = \"image\"' > s{n}.json");
            self.printed(&format!("rm -rf /etc/nomad.d; {facts}"), 0);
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
