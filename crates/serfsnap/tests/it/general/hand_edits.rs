//! Snapshots that were edited by hand.

use std::fs;

use test_support::quoted;

use crate::common::operators::{check, check_text};
use crate::common::temporary;

#[test]
fn spaces_at_the_ends_of_lines_are_ignored() {
    let file = "snapshots/trailing-spaces.snapshot";
    let facts =
        "/alive/0/name = \"web-1\"\n/alive/1/name = \"web-2\"\n/clock = 12\n/event_clock = 42";
    check(&format!("inspect {file}"), 0, facts);
    check_text(
        &format!("inspect {file}"),
        0,
        &["read as `not-alive: db-1`", "Read by Serf, Consul or Nomad: differently"],
    );
    check_text(
        &format!("repair {file}"),
        1,
        &["web-1", "salvaged", "read as `alive: web-2 10.0.0.2:8301`"],
    );
}

#[test]
fn typing_mistakes_and_missing_ports_are_understood() {
    let addr = |node| format!("/alive/{}/addr = \"10.0.0.{node}:8301\"", node - 1);
    let names = (1..=6).map(addr).collect::<Vec<_>>().join("\n");
    check("inspect snapshots/address-without-port.snapshot", 0, &names);
}

/// Serf writes these lines if the node `web-1 ` fails, and is then removed.
#[test]
fn a_name_with_a_space_at_its_end_removes_no_other_node() {
    let (_dir, path) = temporary("padded");
    let file = quoted(&path);
    let nodes = "alive: web-1 10.0.0.1:7946\nalive: web-1  10.0.0.2:7946\n";
    fs::write(&path, format!("{nodes}not-alive: web-1 \nnot-alive: web-1 \n")).unwrap();
    let facts = "/alive/0/addr = \"10.0.0.1:7946\"\n/findings/0/kind = \"padded-name\"";
    check(&format!("inspect {file}"), 0, facts);
    check_text(&format!("repair {file}"), 1, &["1 alive, 0 failed", "a space at its end"]);
}

#[test]
fn no_edit_writes_a_port_that_the_file_does_not_show() {
    let (_dir, path) = temporary("typed");
    let file = quoted(&path);
    let several = "alive: a 10.0.0.1:8301\nalive: b 10.0.0.3:9301\nalive: c 10.0.0.4:9301\n";
    for others in ["", several] {
        let text = format!("alive: s2 10.0.0.2\n{others}");
        fs::write(&path, &text).unwrap();
        for edit in ["repair --yes", "compact --yes", "revive --yes", "export --to retry-join"] {
            check_text(
                &format!("{edit} {file}"),
                2,
                &["10.0.0.2 of s2 has no port", "8301 for Consul"],
            );
        }
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
    }
    check_text(&format!("inspect {file}"), 0, &["3 alive", "the other nodes have several"]);
}

#[test]
fn no_edit_undoes_a_lowered_clock_without_showing_it() {
    let (_dir, path) = temporary("lowered");
    let file = quoted(&path);
    let sealed = test_support::snapshots::sealed(b"alive: a 10.0.0.1:8301\nclock: 9\n");
    fs::write(&path, [&sealed[..], b"clock: 2\n"].concat()).unwrap();
    for edit in ["compact --yes", "set-clock --clock 5 --yes"] {
        check_text(&format!("{edit} {file}"), 2, &["lowers a sealed clock", "serfsnap repair"]);
    }
    check_text(&format!("repair --yes {file}"), 0, &["repaired"]);
    check(&format!("inspect --as consul {file}"), 0, "/clock = 9");
    check_text(&format!("set-clock --clock 2 --yes {file}"), 0, &["clock"]);
    check(&format!("inspect {file}"), 0, "/clock = 2");
}

/// Both editors and crashes leave files without a newline at the end.
#[test]
fn a_complete_last_line_without_a_newline_is_kept() {
    let (_dir, path) = temporary("typed");
    let file = quoted(&path);
    let nodes = "alive: a 10.0.0.1:8301\nalive: b 10.0.0.2:8301\n";
    fs::write(&path, format!("{nodes}alive: c 10.0.0.3:8301")).unwrap();
    let note = "no agent reads it: `alive: c 10.0.0.3:8301`";
    check_text(&format!("repair {file}"), 1, &["3 alive, 0 failed", note]);
    check_text(
        &format!("compact {file}"),
        1,
        &["2 alive, 0 failed", "to keep it, run `serfsnap repair` first"],
    );
    fs::write(&path, format!("{nodes}alive: c 10.0.0.3:83")).unwrap();
    check_text(&format!("repair {file}"), 1, &["2 alive, 0 failed"]);
}

#[cfg(target_os = "linux")]
#[test]
fn utf_16_is_read_and_repaired() {
    let (_dir, path) = temporary("notepad");
    let text = "\u{feff}alive: a 10.0.0.1:8301\r\nalive: b 10.0.0.2:8301\r\nclock: 7\r\n";
    fs::write(&path, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    let file = quoted(&path);
    check(&format!("inspect {file}"), 0, "/alive/1/addr = \"10.0.0.2:8301\"\n/clock = 7");
    check_text(&format!("inspect {file}"), 0, &["not alive: a at 10.0.0.1:8301"]);
    let strict = ["this is UTF-16 text", "0 alive", "also alive: a at", "serfsnap repair"];
    check_text(&format!("inspect --as consul {file}"), 0, &strict);
    check_text(&format!("repair --yes {file}"), 0, &["repaired"]);
    let repaired = fs::read_to_string(&path).unwrap();
    for line in ["clock: 7", "alive: a 10.0.0.1:8301", "alive: b 10.0.0.2:8301"] {
        assert!(repaired.lines().any(|found| found == line), "no {line} in {repaired}");
    }
}
