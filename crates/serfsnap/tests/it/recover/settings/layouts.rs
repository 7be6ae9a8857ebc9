//! The places in which packages, Ansible, Puppet and container images put the configuration, and what else is there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;
use test_support::raft_db::{Entry, RaftDb};
use test_support::{Namespace, command, write_file};

use crate::common::kernel::Case;
use crate::common::{assert_code, corpus, stderr, stdout};

const ALL: [u8; 3] = [1, 2, 3];
const MAP: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const LOST: &str = "--lost s2,s3";
const RECOVER: &str = "recover --yes --assume-stopped";

// In these files, `$n` is the number of the server, `$ip` its address, and `$data` its directory.
const CONSUL: &str =
    r#"{"data_dir": "$data", "datacenter": "north", "server": true, "bind_addr": "$ip"}"#;
const NOMAD: &str =
    r#"data_dir = "$data", region = "north", bind_addr = "$ip", server { enabled = true }"#;
const NOMAD_BASE: &str = r#"data_dir = "$data", region = "north", name = "s$n", bind_addr = "$ip""#;
const NOMAD_SERVER: &str = "server { enabled = true }";
const PACKAGE: &str = "# datacenter = \"example\"\ndata_dir = \"/opt/consul\"";
const SERVICE: &str = r#"{"service": {"name": "shop", "port": 8080}}"#;
const JOB: &str = "variable \"tag\" {\n  type = string\n}\njob \"report\" {}";
const UNQUOTED: &str = "data_dir = $data";
const OLD_CONSUL: &str = r#"{"data_dir": "$data", "server": true, "bind_addr": "10.0.9.9"}"#;

/// A path and its content.
type File = (&'static str, &'static str);

/// The data directory, the files that `doctor` must read, and other files.
#[derive(Clone, Copy, Debug)]
struct Layout(&'static str, &'static [File], &'static [File]);

const OWN_NOMAD: File = ("/etc/nomad.d/nomad.hcl", NOMAD);
const MANAGED: File = ("/etc/consul/config.json", CONSUL);
const OF_PACKAGE: File = ("/etc/consul.d/consul.hcl", PACKAGE);
const SHOP: File = ("/etc/consul.d/shop.json", SERVICE);

const OF_PACKAGED_CONSUL: &[Layout] = &[
    // A package, also beside the leftovers of Puppet, and with flags for all but the services.
    Layout("/opt/consul", &[OF_PACKAGE, ("/etc/consul.d/server.json", CONSUL)], &[]),
    Layout("/opt/consul", &[("/etc/consul.d/a.json", CONSUL)], &[(MANAGED.0, OLD_CONSUL)]),
    // A unit of systemd that needs its file to exist.
    Layout("/opt/consul", &[("/etc/consul.d/a.json", CONSUL), (OF_PACKAGE.0, "")], &[]),
    Layout("/opt/consul", &[SHOP], &[]),
    // A job of Nomad that names the directory.
    Layout("/opt/consul", &[("/etc/consul.d/a.json", CONSUL)], &[("/etc/nomad/job.hcl", UNQUOTED)]),
];

const OF_MANAGED_CONSUL: &[Layout] = &[
    // Ansible.
    Layout("/opt/consul", &[MANAGED, SHOP], &[]),
    Layout("/var/lib/consul", &[MANAGED, SHOP], &[]),
    // Puppet.
    Layout("/opt/consul", &[MANAGED], &[]),
    Layout("/opt/consul", &[MANAGED, OF_PACKAGE], &[]),
    Layout("/var/lib/consul", &[MANAGED], &[OF_PACKAGE]),
];

const OF_NOMAD: &[Layout] = &[
    // A package.
    Layout("/opt/nomad/data", &[OWN_NOMAD], &[("/etc/nomad.d/nomad.env", "A=1")]),
    // Ansible.
    Layout(
        "/var/lib/nomad",
        &[("/etc/nomad.d/base.hcl", NOMAD_BASE), ("/etc/nomad.d/server.hcl", NOMAD_SERVER)],
        &[],
    ),
    // Puppet, and a container that mounts its configuration.
    Layout("/opt/nomad", &[("/etc/nomad/config.hcl", NOMAD)], &[]),
];

#[test]
fn the_ordinary_outages_of_consul_get_no_question_with_a_package() {
    for_each_layout(OF_PACKAGED_CONSUL, Site::check_outages);
}

#[test]
fn the_ordinary_outages_of_consul_get_no_question_with_ansible_and_puppet() {
    for_each_layout(OF_MANAGED_CONSUL, Site::check_outages);
}

#[test]
fn the_ordinary_outages_of_nomad_get_no_question_in_the_usual_layouts() {
    for_each_layout(OF_NOMAD, Site::check_outages);
}

#[test]
fn the_ordinary_outages_get_no_question_in_the_image_of_consul() {
    Site::test(|site| {
        // The folders of the image are directly below the root, where a test cannot mount them.
        let line = "for top in lib lib64 usr; do
                if [ -L /$top ]; then cp -P /$top image; elif [ -d /$top ]; then mkdir image/$top; mount --bind -o ro /$top image/$top; fi
            done
            touch image/serfsnap; mount --bind \"$0\" image/serfsnap";
        for n in ALL {
            write_directory("consul", n, &site.root.path().join(format!("s{n}")));
        }
        let config = CONSUL.replace("$data", "/consul/data").replace("$ip", "0.0.0.0");
        write_file(site.root.path().join("image/consul/config/local.json"), config);
        let facts = "for n in 1 2 3; do
                rm -rf image/consul/data; cp -a s$n image/consul/data; hostname s$n; chroot image /serfsnap facts > s$n.json
            done";
        site.printed("helper", &format!("{line}\n{facts}"), 0);
        for (flags, code) in
            [("s?.json", 0), (&format!("{MAP} s?.json"), 1), (&format!("{LOST} s1.json"), 1)]
        {
            let text = site.printed("operator", &format!("serfsnap doctor {flags}"), code);
            assert!(text.contains(": /consul/config/local.json\n"), "{text}");
        }
    });
}

#[test]
fn a_faulty_file_beside_a_whole_configuration_is_a_question_whose_command_leads_to_a_plan() {
    const TEMPLATE: &str = "data_dir = \"${data_dir}\"\nregion = \"${region}\"";
    for_each_layout(
        &[
            Layout("/opt/nomad/data", &[OWN_NOMAD], &[("/etc/nomad.d/report.hcl", JOB)]),
            Layout("/opt/nomad/data", &[OWN_NOMAD], &[("/etc/nomad.d/template.hcl", TEMPLATE)]),
            Layout("/opt/nomad", &[("/etc/nomad/a.hcl", NOMAD)], &[(OWN_NOMAD.0, UNQUOTED)]),
            Layout("/opt/consul", &[("/etc/consul.d/a.json", CONSUL)], &[(MANAGED.0, UNQUOTED)]),
            Layout(
                "/opt/nomad",
                &[("/etc/nomad/config.hcl", NOMAD)],
                &[("/etc/nomad.d/a.hcl", JOB)],
            ),
            Layout("/opt/consul", &[("/etc/consul.d/a.json", CONSUL)], &[(MANAGED.0, "{")]),
            Layout("/opt/consul", &[MANAGED], &[(SHOP.0, "{\"service\": ")]),
            // The agent may load either folder, and one would take it to another datacenter.
            Layout(
                "/opt/consul",
                &[("/etc/consul.d/a.json", CONSUL)],
                &[(MANAGED.0, r#"{"data_dir": "$data", "datacenter": "south"}"#)],
            ),
        ],
        |site, layout| {
            site.collect(layout, 1);
            let refusal = site.refusal("s?.json", &[layout.1[0].0, layout.2[0].0]);
            assert!(!refusal.contains("would exit"), "{refusal}");
            let text = site.printed("operator", "serfsnap doctor s?.json", 2);
            let facts = pasted(&text, "serfsnap facts ");
            for n in ALL {
                site.on(n, &format!("{facts} > s{n}.json"), 0);
            }
            site.on(1, "serfsnap doctor s?.json", 0);

            let text = site.on(1, &format!("serfsnap doctor {LOST} {}", layout.0), 2);
            site.on(1, pasted(&text, "serfsnap doctor "), 1);
        },
    );
}

#[test]
fn no_directory_beside_a_faulty_file_will_serve_until_its_files_are_named() {
    const ROLE: File = ("/etc/nomad.d/server.hcl", NOMAD_SERVER);
    const OTHER: File = (OWN_NOMAD.0, "data_dir = \"/opt/other\", server { enabled = true }");
    const BASE: &str = "/etc/nomad.d/base.hcl";
    let faults =
        ["", "\0\0\0\0", "log_level = \"IN", "data-dir = \"$data\"", UNQUOTED, "region = [1]"];
    Site::test(|site| {
        for (data, faulty, others) in [
            ("/opt/new-nomad", BASE, &[][..]),
            ("/opt/new-nomad", BASE, &[ROLE]),
            ("/opt/new-nomad", BASE, &[OTHER]),
            ("/opt/nomad/data", BASE, &[ROLE]),
            ("/opt/new-consul", "/etc/consul.d/a.hcl", &[]),
            ("/opt/consul", "/etc/consul/a.hcl", &[SHOP]),
            ("/opt/consul", "/etc/consul/a.hcl", &[OF_PACKAGE]),
        ] {
            for fault in
                faults.into_iter().filter(|it| data.contains("nomad") || !it.contains("region"))
            {
                let files = [&[(faulty, fault)], others].concat().leak();
                for n in ALL {
                    site.install(Layout(data, &[], if n == 1 { files } else { &[] }), n, 1);
                    site.on(n, &format!("serfsnap facts {data} > s{n}.json"), 0);
                }
                let text = site.printed("operator", "serfsnap doctor s?.json", 2);
                assert!(text.contains(faulty), "{files:?}: {text}");
                let facts = pasted(&text, "serfsnap facts --config");
                assert!(!facts.contains(faulty), "{text}");
                site.on(1, &format!("serfsnap facts --config /dev/null {data} > s1.json"), 0);
                site.on(1, "serfsnap doctor s?.json", 0);
            }
        }
    });
}

#[test]
fn a_fault_that_is_newer_than_the_facts_counts() {
    for_each_layout(&[Layout("/opt/new-nomad", &[], &[])], |site, layout| {
        site.install(layout, 1, 1);
        site.on(1, &format!("serfsnap facts {} > s1.json", layout.0), 0);
        let doctor = format!("serfsnap doctor {LOST} s1.json");
        let text = site.on(
            1,
            &format!("mkdir /etc/nomad.d; echo '{{' > /etc/nomad.d/a.json; {doctor}"),
            2,
        );
        assert!(text.contains("no longer match"), "{text}");
    });
}

#[test]
fn an_agent_would_exit_on_the_files_of_its_package_unless_it_loads_others() {
    const BOOTSTRAP: &str =
        r#"{"data_dir": "$data", "datacenter": "north", "server": true, "bootstrap": true}"#;
    const SERVER: &str =
        r#"{"data_dir": "$data", "datacenter": "north", "server": true, "bootstrap_expect": 3}"#;
    for_each_layout(
        &[
            Layout("/opt/nomad/data", &[], &[(OWN_NOMAD.0, "data_dir = \"$data\"\nname = s$n")]),
            Layout(
                "/opt/consul",
                &[],
                &[("/etc/consul/bootstrap.json", BOOTSTRAP), ("/etc/consul/server.json", SERVER)],
            ),
        ],
        |site, layout| {
            site.install(layout, 1, 1);
            let text = site.on(1, &format!("serfsnap doctor {LOST} {}", layout.0), 1);
            assert!(
                text.contains("would exit") && text.contains("name those with --config"),
                "{text}"
            );
        },
    );
}

#[test]
fn a_default_datacenter_is_refused_with_ways_on_that_keep_the_data() {
    const ELSEWHERE: File = ("/opt/own/consul.json", CONSUL);
    for_each_layout(&[Layout("/opt/consul", &[OF_PACKAGE], &[ELSEWHERE])], |site, layout| {
        site.collect(layout, 1);
        let refusal = site.refusal("s?.json", &[OF_PACKAGE.0, "dc1 by default"]);
        assert!(!refusal.contains("give up"), "{refusal}");

        // The flag is given to `doctor`, and the facts were made without it.
        let text = site.on(1, "serfsnap doctor --config /opt/own s?.json", 2);
        assert!(text.contains(OF_PACKAGE.0) && text.contains(ELSEWHERE.0), "{text}");
        let facts = text.split('`').nth(3).unwrap();
        for n in ALL {
            site.on(n, &format!("{facts} > s{n}.json"), 0);
        }
        site.on(1, "serfsnap doctor --config /opt/own s?.json", 0);
        site.on(1, "serfsnap doctor s?.json", 0);

        let setting = refusal.split('`').nth(1).unwrap();
        for n in ALL {
            site.on(
                n,
                &format!("echo '{setting}' > /etc/consul.d/z.hcl; serfsnap facts > s{n}.json"),
                0,
            );
        }
        site.on(1, "serfsnap doctor s?.json", 0);
    });
}

#[test]
fn facts_are_compared_with_the_files_from_which_they_were_made() {
    const OWN: File = ("/opt/own/nomad.hcl", NOMAD);
    const OTHER: File = (OWN_NOMAD.0, "data_dir = \"$data\", server { enabled = false }");
    for_each_layout(&[Layout("/opt/nomad/data", &[OWN], &[OTHER])], |site, layout| {
        site.install(layout, 1, 1);
        site.on(1, "(cd /opt; serfsnap facts --config own) > s1.json", 0);
        let doctor = format!("serfsnap doctor {LOST} s1.json");
        assert!(site.on(1, &doctor, 1).contains("s1.north: /opt/own/nomad.hcl (by --config)\n"));
        let plan: Value =
            serde_json::from_str(&site.on(1, &format!("{doctor} --json"), 1)).unwrap();
        assert_eq!(plan["agents"][0]["config_files"], serde_json::json!([OWN.0]));
        // Another path to the same settings is no change, and neither is a file without any that matter.
        site.on(1, &format!("cp -r /opt/own copy; {doctor} --config copy"), 1);
        site.on(1, &format!("echo 'log_level = \"info\"' > /opt/own/z.hcl; {doctor}"), 1);
        let text = site.on(1, &format!("echo 'region = \"south\"' > /opt/own/z.hcl; {doctor}"), 2);
        assert!(text.contains("`serfsnap facts --config=/opt/own /opt/nomad/data`"), "{text}");
        let text = site.on(1, &format!("echo 'region = south' > /opt/own/z.hcl; {doctor}"), 2);
        assert!(text.contains("/opt/own/z.hcl, line 1"), "{text}");
        // Without the files, the settings in the facts count.
        site.on(1, &format!("rm -r /opt/own; {doctor}"), 1);
        site.on(
            1,
            &format!("serfsnap facts --config /dev/stdin {} < copy/nomad.hcl > s1.json", layout.0),
            0,
        );
        site.on(1, &format!("{doctor} < {}", OTHER.0), 1);

        site.on(1, "serfsnap facts --config copy > s1.json", 0);
        let recover = format!("serfsnap {RECOVER} {LOST} s1.json");
        assert!(site.on(1, &recover, 0).contains("Done"));
        assert!(site.on(1, &recover, 0).contains("an earlier run has done"));
    });
}

fn for_each_layout(layouts: &[Layout], check: impl Fn(&Site, Layout)) {
    Site::test(|site| layouts.iter().for_each(|layout| check(site, *layout)));
}

#[track_caller]
fn pasted<'a>(text: &'a str, start: &str) -> &'a str {
    let mut lines = text.lines().map(str::trim);
    lines.find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("no command in {text}"))
}

/// The machines s1, s2 and s3 of the datacenter or region `north`, and that of an operator. They share a working directory.
struct Site {
    root: TempDir,
    network: Namespace,
}

impl Site {
    /// The folders of which each machine has its own.
    const FOLDERS: [&str; 3] = ["etc", "opt", "var/lib"];

    fn test(body: impl FnOnce(&Self)) {
        Case("doctor-layouts").in_namespace(&["bash", "chroot", "hostname"], |case| {
            let Some(network) = case.or_skip(Namespace::with_network()) else { return };
            let root = tempfile::tempdir().unwrap();
            body(&Self { root, network });
        });
    }

    /// Checks a crash of all servers, their move, and the loss of two. `facts` finds the directory by itself.
    fn check_outages(&self, layout: Layout) {
        for (network, flags, servers) in [(1, "", &ALL[..]), (2, MAP, &ALL), (1, LOST, &[1])] {
            self.collect(layout, network);
            let files: Vec<_> = servers.iter().map(|n| format!("s{n}.json")).collect();
            let arguments = format!("{flags} {}", files.join(" "));
            let code = i32::from(!flags.is_empty());
            self.on(1, &format!("serfsnap doctor {arguments}"), code);
            let read: Vec<_> = layout.1.iter().map(|(path, _)| *path).collect();
            for n in servers.iter().filter(|_| code == 1) {
                self.on(*n, &format!("serfsnap {RECOVER} {arguments}"), 0);
            }
            for n in servers {
                self.on(*n, &format!("serfsnap facts > s{n}.json"), 0);
            }
            let text = self.on(1, &format!("serfsnap doctor {arguments}"), 0);
            assert!(text.contains(&format!(": {}\n", read.join(", "))), "{layout:?}: {text}");
        }
    }

    /// Returns a refusal that names all servers, `--config`, and these pieces.
    #[track_caller]
    fn refusal(&self, arguments: &str, pieces: &[&str]) -> String {
        let plan = self.printed("operator", &format!("serfsnap doctor --json {arguments}"), 2);
        let plan: Value = serde_json::from_str(&plan).unwrap();
        let refusal = plan["refusal"].as_str().unwrap();
        for piece in ["s1", "s2", "s3", "--config"].iter().chain(pieces) {
            assert!(refusal.contains(piece), "no {piece} in {refusal}");
        }
        refusal.to_owned()
    }

    /// Installs all servers anew in the network 10.0.`network`.0, and writes their facts.
    fn collect(&self, layout: Layout, network: u8) {
        for n in ALL {
            self.install(layout, n, network);
            self.on(n, &format!("serfsnap facts > s{n}.json"), 0);
        }
    }

    fn install(&self, Layout(data, read, others): Layout, n: u8, network: u8) {
        let (machine, ip) = (self.machine(&format!("s{n}")), format!("10.0.{network}.1{n}"));
        if machine.exists() {
            fs::remove_dir_all(&machine).unwrap();
        }
        let product = if data.contains("consul") { "consul" } else { "nomad" };
        write_directory(product, n, &machine.join(&data[1..]));
        fs::create_dir_all(machine.join("opt").join(product)).unwrap();
        write_file(machine.join("address"), &ip);
        for (path, text) in read.iter().chain(others) {
            let text =
                text.replace("$n", &n.to_string()).replace("$ip", &ip).replace("$data", data);
            write_file(machine.join(&path[1..]), text);
        }
    }

    fn machine(&self, host: &str) -> PathBuf {
        self.root.path().join("machines").join(host)
    }

    #[track_caller]
    fn on(&self, n: u8, lines: &str, code: i32) -> String {
        self.printed(&format!("s{n}"), lines, code)
    }

    #[track_caller]
    fn printed(&self, host: &str, lines: &str, code: i32) -> String {
        let output = self.shell(host, lines);
        assert_code(&output, code);
        stdout(&output) + &stderr(&output)
    }

    /// Runs lines with the host name, the address and the folders of a machine. `$0` is the tool.
    fn shell(&self, host: &str, lines: &str) -> Output {
        let mut script = vec![format!("PATH=${{0%/*}}:$PATH:/usr/sbin:/sbin; hostname {host}")];
        if let Ok(ip) = fs::read_to_string(self.machine(host).join("address")) {
            script.push(format!("ip address flush dev lo; ip address add {ip} dev lo"));
        }
        for folder in Self::FOLDERS {
            fs::create_dir_all(self.machine(host).join(folder)).unwrap();
            script.push(format!("mount --bind machines/{host}/{folder} /{folder}"));
        }
        script.push(lines.to_owned());
        let mut shell = command("nsenter");
        shell.args(&self.network.prefix()[1..]).current_dir(&self.root);
        shell.args(["unshare", "--mount", "--uts", "bash", "-ec", &script.join("\n")]);
        shell.arg(env!("CARGO_BIN_EXE_serfsnap")).output().unwrap()
    }
}

/// Writes the directory of a server after a crash.
fn write_directory(product: &str, n: u8, data: &Path) {
    let base = if product == "nomad" { data.join("server") } else { data.to_owned() };
    let original = corpus("nomad-servers").join(format!("s{n}/server"));
    for file in ["node-id", "raft/peers.info"] {
        write_file(base.join(file), fs::read(original.join(file)).unwrap());
    }
    let voters = ALL.map(|n| {
        let id = fs::read_to_string(corpus("nomad-servers").join(format!("s{n}/server/node-id")));
        (id.unwrap(), format!("10.0.1.1{n}:{}", if product == "nomad" { 4647 } else { 8300 }))
    });
    let voters = voters.each_ref().map(|(id, address)| (id.as_str(), address.as_str()));
    let later = (2..8).map(|index| Entry { index, term: 2, kind: 0, data: Vec::new() });
    let entries = [Entry::configuration(1, 1, &voters)].into_iter().chain(later);
    let log = RaftDb { page_bytes: 4096, is_shuffled: false, term: 2 }.file(entries);
    write_file(base.join("raft/raft.db"), log);
    let pools: &[_] = match product {
        "nomad" => &[("snapshot", ".north", 4648)],
        _ => &[("local.snapshot", "", 8301), ("remote.snapshot", ".north", 8302)],
    };
    for (file, suffix, port) in pools {
        let nodes = [n].into_iter().chain(ALL.into_iter().filter(|other| *other != n));
        let lines: Vec<_> =
            nodes.map(|n| format!("alive: s{n}{suffix} 10.0.1.1{n}:{port}\n")).collect();
        write_file(base.join("serf").join(file), lines.concat());
    }
}
