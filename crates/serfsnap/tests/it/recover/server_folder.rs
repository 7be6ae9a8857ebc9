//! Which folder a configuration of Nomad is about: with `server.data_dir`, and without `data_dir`.

use std::fs;
use std::path::Path;

use serde_json::json;
use test_support::write_file;

use crate::common::kernel::{Case, run};
use crate::common::{check_in, copy_directory, corpus};

const TOP: &str = "/opt/nomad/data";
const OWN: &str = "/opt/raft files";
const NAMES_IT: &str = "keeps the files of this server in /opt/raft files";

#[test]
fn the_data_dir_of_such_a_server_is_refused_with_the_command_for_its_folder() {
    with_server(|root| {
        let in_flag = json!({ "server": { "enabled": true, "data_dir": OWN } });
        let mut in_file = in_flag.clone();
        in_file["data_dir"] = json!(TOP);
        copy_directory(&Path::new(TOP).join("server"), Path::new(OWN));
        for (folder, flag) in [("/etc/nomad.d", ""), ("/etc/own", "--config /etc/own")] {
            for config in [&in_file, &in_flag] {
                write_file(format!("{folder}/nomad.json"), config.to_string());
                for words in ["doctor", "recover --yes --lost s2,s3"] {
                    check_in(root, &format!("{words} {flag} {TOP}"), 2, &[NAMES_IT]);
                }
                check_in(root, &format!("doctor {flag} {TOP}/server"), 2, &[NAMES_IT]);
                let text = check_in(root, &format!("facts {flag} {TOP}"), 2, &[NAMES_IT]);
                let command = text.split('`').nth(1).unwrap().strip_prefix("serfsnap ").unwrap();
                let facts = [&format!("\"directory\":\"{OWN}\""), "\"config\":{"];
                check_in(root, command, 0, &facts);
                // Without a directory, the leftover is no second agent.
                check_in(root, &format!("facts {flag}"), 0, &facts);
            }
            fs::remove_dir_all(folder).unwrap();
        }
        assert!(!Path::new(TOP).join("serfsnap-recover").exists());

        write_file("/etc/nomad.d/nomad.json", in_file.to_string());
        copy_directory(Path::new(TOP), &root.join("copy"));
        check_in(root, "facts --config /etc/nomad.d copy", 2, &[NAMES_IT]);
        fs::remove_dir_all(Path::new(TOP).join("server")).unwrap();
        check_in(root, &format!("doctor {TOP}"), 2, &[NAMES_IT]);
    });
}

#[test]
fn a_setting_that_moves_nothing_or_leaves_the_data_behind_is_told_apart() {
    with_server(|root| {
        let check = |server: serde_json::Value, code, piece| {
            let config = json!({ "data_dir": TOP, "server": server });
            write_file("/etc/nomad.d/nomad.json", config.to_string());
            check_in(root, &format!("facts {TOP}"), code, &[piece]);
        };
        check(json!({ "enabled": true, "data_dir": format!("{TOP}/server/") }), 0, "\"config\":{");
        check(json!({ "enabled": false, "data_dir": OWN }), 0, "\"is_server\":false");
        check(json!({ "enabled": true, "data_dir": OWN }), 2, "if the setting is new, remove it");
    });
}

#[test]
fn a_configuration_without_data_dir_is_that_of_the_directory_of_the_package() {
    with_server(|root| {
        write_file("/etc/nomad.d/nomad.hcl", "region = \"eu\"");
        check_in(root, &format!("doctor --lost s2,s3 {TOP}"), 2, &["`region = \"global\"`"]);
        copy_directory(Path::new(TOP), &root.join("copy"));
        check_in(root, "doctor --lost s2,s3 copy", 1, &[]);
    });
}

/// Runs a test on a machine that has a server's files in the data directory of Nomad's package.
fn with_server(body: impl FnOnce(&Path)) {
    Case("doctor-server-folder").in_namespace(&[], |_| {
        for folder in ["/etc", "/opt"] {
            run("mount", &["-t", "tmpfs", "tmpfs", folder]).unwrap();
        }
        fs::create_dir("/opt/nomad").unwrap();
        copy_directory(&corpus("nomad-servers/s1"), Path::new(TOP));
        body(tempfile::tempdir().unwrap().path());
    });
}
