//! Lists in the forms in which editors, Windows and spreadsheets save them.

use test_support::quoted;

use crate::common::operators::{check, check_text};

#[test]
fn names_are_kept_however_the_list_was_saved() {
    for list in ["names-trailing-space.txt", "names-comma.txt"] {
        let arguments = format!("prune --keep-names lists/{list} snapshots/web-and-db.snapshot");
        check(&arguments, 0, "/nodes = []");
    }
    // The second name is db-1, which was already removed.
    let utf16 = "prune --keep-names lists/names-utf16.txt snapshots/web-and-db.snapshot";
    check_text(utf16, 1, &["web-2  removed", "no node is called db-1"]);
}

#[test]
fn an_encoding_that_needs_a_guess_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let [list, snapshot, state] = ["list", "snapshot", "state"].map(|name| dir.path().join(name));
    std::fs::write(&snapshot, "alive: a 10.0.0.1:1\n").unwrap();
    let [file, snapshot, state] = [&list, &snapshot, &state].map(quoted);
    let (_listener, addr) = test_support::listener();
    let of_lists = [
        format!("prune --keep-names {file} {snapshot}"),
        format!("readdress --map-file {file} {snapshot}"),
        format!("check --members {file} {snapshot}"),
        format!("record --members {file} {snapshot}"),
    ];
    let others = [
        format!("doctor {file}"),
        format!("doctor {}", quoted(dir.path())),
        format!("guard --once --consul {addr} --token-file {file} --state {state}"),
        format!("members --keyring {file} {addr}"),
    ];
    let text = "{\"serfsnap_facts\":1}\n";
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        std::fs::write(&list, text.encode_utf16().flat_map(unit).collect::<Vec<_>>()).unwrap();
        for line in of_lists.iter().chain(&others) {
            check_text(line, 2, &["UTF-16 without a byte-order mark; save the file as UTF-8"]);
        }
    }
    std::fs::write(&list, b"\xff\xfe\0\0a\0\0\0").unwrap();
    for line in of_lists.iter().chain(&others[2..]).chain([&format!("inspect {file}")]) {
        check_text(line, 2, &["is UTF-32; save the file as UTF-8"]);
    }
    std::fs::write(&list, b"{\"serfsnap_facts\":1,\"host\":\"z\xfcrich\"}\n").unwrap();
    for line in of_lists[..2].iter().chain(&others[..2]) {
        check_text(line, 2, &["as UTF-8"]);
    }
}

#[test]
fn maps_are_read_however_they_were_typed() {
    for list in ["moved-tab.txt", "moved-spaces-eq.txt", "moved-trailcomment.txt"] {
        let arguments = format!("readdress --map-file lists/{list} snapshots/web-and-db.snapshot");
        check_text(&arguments, 1, &["web-1", "alive at 10.9.0.1:8301"]);
    }
}

#[test]
fn removing_every_node_needs_confirmation() {
    let all = "prune --cidr 10.0.0.0/8 snapshots/web-and-db.snapshot";
    check_text(all, 2, &["--allow-empty writes it anyway"]);
    check_text(&all.replace("prune", "prune --allow-empty"), 1, &["web-1  removed"]);
    check_text("compact snapshots/web-and-db.snapshot", 1, &["; unchanged"]);
}

#[test]
fn events_may_be_an_array_or_pretty_printed() {
    let dir = tempfile::tempdir().unwrap();
    let [events, snapshot] = ["events.json", "snapshot"].map(|name| dir.path().join(name));
    let text = r#"[
  {
    "event": "member-join",
    "members": [
      { "name": "a", "addr": "10.0.0.1", "port": 7946 }
    ]
  },
  { "event": "user", "ltime": 42, "name": "deploy" }
]"#;
    std::fs::write(&events, text).unwrap();
    let mut record = test_support::command(env!("CARGO_BIN_EXE_serfsnap"));
    let record = record.arg("record").arg(&snapshot).stdin(std::fs::File::open(&events).unwrap());
    assert!(record.status().unwrap().success());
    check(&format!("inspect {}", quoted(&snapshot)), 0, "/alive/0/name = \"a\"\n/event_clock = 42");
}

#[test]
fn a_member_list_may_be_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let [list, snapshot] = ["members", "snapshot"].map(|name| dir.path().join(name));
    std::fs::write(&list, "a 10.0.0.1:7946 alive\nb 10.0.0.2:7946 alive\n").unwrap();
    let [list, snapshot] = [list, snapshot].map(quoted);
    check_text(&format!("record --members {list} {snapshot}"), 0, &[]);
    check_text(&format!("check --members {list} {snapshot}"), 0, &["ok"]);
    check_text(&format!("check --members {list}.old {snapshot}"), 2, &["there is no such file"]);
}
