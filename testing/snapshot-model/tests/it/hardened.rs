//! Tests each rule of the hardened mode on unsealed lines.

use snapshot_model::{Model, Rules, replay, warnings};

use crate::common::render;

#[track_caller]
fn check(input: impl AsRef<[u8]>, expected: &str) {
    let input = input.as_ref();
    let model = replay(input, &Rules::hardened(false));
    assert_eq!(render(&model), expected, "{}", input[..input.len().min(200)].escape_ascii());
}

#[test]
fn addresses_that_can_be_dialled() {
    let label = "x".repeat(253);
    let hosts = [
        "10.0.0.1",
        "0.0.0.0",
        "999.1",
        "db-1.rack_2.example.",
        "A",
        "[::1]",
        "[fe80::1%eth0.1-x_y]",
        "[::ffff:1.2.3.4]",
        &label,
    ];
    for host in hosts {
        check(format!("alive: a {host}:7946\n"), &format!("a={host}:7946"));
    }
    for port in ["1", "00080", "65535"] {
        check(format!("alive: a h:{port}\n"), &format!("a=h:{port}"));
    }
}

#[test]
fn addresses_that_cannot_be_dialled() {
    let label = "x".repeat(254);
    let hosts = [
        "",
        "::1",
        "[]",
        "[",
        "]",
        "[::1",
        "[::1]x",
        "x[::1]",
        "[1.2.3.4]",
        "[::1%]",
        "[::1%a%b]",
        "[%eth0]",
        "[::1%a/b]",
        "a/b",
        "a:b",
        "h\u{e9}",
        "h\u{fffd}",
        "h\0",
        &label,
    ];
    for host in hosts {
        check(format!("alive: a {host}:7946\n"), "nothing");
    }
    for port in ["", ":", ":0", ":65536", ":000001", ":+1", ":-1", ":1:", ":x"] {
        check(format!("alive: a h{port}\n"), "nothing");
    }
    check(b"alive: a \xff:1\n", "nothing");
}

#[test]
fn an_invalid_address_does_not_replace_a_valid_one() {
    check("alive: a 1.1.1.1:1\nalive: a 1.1.1.1:0\n", "a=1.1.1.1:1");
}

#[test]
fn names_are_limited_to_16_kib() {
    let name = "n".repeat(16 << 10);
    check(format!("alive: {name} 1.1.1.1:1\n"), &format!("{name}=1.1.1.1:1"));
    check(format!("alive: {name}n 1.1.1.1:1\n"), "nothing");
}

#[test]
fn clocks_are_limited_to_2_to_the_48() {
    check("event-clock: 9223372036854775808\n", "event 9223372036854775808");
    check("event-clock: 7\nevent-clock: 9223372036854775809\n", "event 7");
    check("query-clock: 9\nquery-clock: 4\n", "query 4");
}

#[test]
fn a_line_over_1_mib_is_skipped_in_both_modes() {
    for (length, is_read) in [(1 << 20, true), ((1 << 20) + 1, false)] {
        let name = "n".repeat(length - "alive:  1.1.1.1:1".len());
        let input = format!("alive: {name} 1.1.1.1:1\nclock: 2\n").into_bytes();
        let model = replay(&input, &Rules::serf(false));
        assert_eq!(model.alive.contains_key(name.as_bytes()), is_read);
        assert_eq!(model.clock, 2);
        assert_eq!(warnings(&input), usize::from(!is_read));

        let leave = format!("alive: a 1.1.1.1:1\nnot-alive: {}\n", "a".repeat(length - 11));
        check(leave, "a=1.1.1.1:1");
        let glued = format!("{}alive: b 2.2.2.2:2\n", "x".repeat(length - 18));
        check(glued, if is_read { "b=2.2.2.2:2" } else { "nothing" });
    }
}

#[test]
fn a_bom_is_ignored_only_on_the_first_line() {
    check("\u{feff}leave\n", "nothing");
    check("\u{feff}clock: 3\n\u{feff}clock: 4\n", "clock 3");
    check("\u{feff}\u{feff}clock: 3\n", "nothing");
    check("\u{feff}not-alive: balive: a 1.1.1.1:1\n", "nothing");
}

#[test]
fn a_cr_is_ignored_if_the_line_is_invalid_with_it() {
    check("alive: a 1.1.1.1:1\r\nclock: 5\r\n", "a=1.1.1.1:1, clock 5");
    check("clock: 5\nleave\r\n", "nothing");
    check("alive: cr\r 1.1.1.1:1\n", "cr\\r=1.1.1.1:1");
    check("#@failed: a 1.1.1.1:1 5\r\n", "failed a=1.1.1.1:1@5");
    check("clock: 12alive: a 1.1.1.1:1\r\n", "a=1.1.1.1:1");
    check("alive: b 2.2alive: a 1.1.1.1:1\r\n", "a=1.1.1.1:1");
}

#[test]
fn the_cr_of_a_not_alive_line_is_ignored_only_if_an_editor_has_added_it() {
    let (bare, cr) = ("alive: a 1.1.1.1:1\n", "alive: a\r 2.2.2.2:2\n");
    check(format!("{bare}not-alive: a\r\n"), "a=1.1.1.1:1");
    check(format!("{bare}clock: 0\r\nnot-alive: b\r\nnot-alive: a\r\n"), "nothing");
    check(format!("{bare}{cr}not-alive: a\r\nnot-alive: a\r\n"), "a=1.1.1.1:1");
    check(format!("{bare}clock: 0\r\nnot-alive: a \r\n"), "a=1.1.1.1:1");
    check(format!("{cr}not-alive: a\r\n"), "nothing");
    check(format!("{bare}{cr}not-alive: a\r\n"), "a=1.1.1.1:1");
    check(format!("{bare}not-alive: b\r\n"), "a=1.1.1.1:1");
    check("#@failed: a 1.1.1.1:1 5\r\nnot-alive: a\r\n", "nothing");
    check(format!("#@failed: a\r 1.1.1.1:1 5\n{bare}not-alive: a\r\n"), "a=1.1.1.1:1");
}

#[test]
fn salvage_returns_the_rightmost_valid_record() {
    check("xalive: a 1.1.1.1:1\n", "a=1.1.1.1:1");
    check("xalive: a 1.1alive: b 2.2.2.2:2\n", "b=2.2.2.2:2");
    check("xalive: aalive:  1.1.1.1:1\n", "aalive: =1.1.1.1:1");
    check("alive: alive: a 1.1.1.1:1\n", "a=1.1.1.1:1");
    check("alive: aalive: b 2.2.2.2:0\n", "nothing");
    check("alive: aalive:  1.1.1.1:1\n", "aalive: =1.1.1.1:1");
    check("coordinate: {\"Vec\":[0,0alive: a 1.1.1.1:1\n", "a=1.1.1.1:1");
    check("LEAVEalive: a 1.1.1.1:1\n", "a=1.1.1.1:1");
    check("xalive: a 1.1.1.1:1", "nothing");
}

#[test]
fn salvage_finds_records_after_a_run_of_nuls() {
    check(b"alive: a 1.1\0\0\0\0\0\0\0\0alive: b 2.2.2.2:2\n", "b=2.2.2.2:2");
    check(b"\0\0\0\0\0\0\0\0\0alive: b 2.2.2.2:2\nclock: 3\n", "b=2.2.2.2:2, clock 3");
    check(b"\0\0\0\0\0\0\0\0clock: 3\nalive: a 1.1.1.1:1\n", "a=1.1.1.1:1");
    check(b"alive: a 1.1.1.1:1\n\0\0\0\0\0\0\0\0leave\n", "a=1.1.1.1:1");
}

#[test]
fn salvage_ignores_comments_and_not_alive_lines() {
    check("# alive: a 1.1.1.1:1\n", "nothing");
    check("#@failed: xalive: a 1.1.1.1:1\n", "nothing");
    check("#@noise: alive: a 1.1.1.1:1\n", "nothing");
    check("not-alive: alive: a 1.1.1.1:1\n", "nothing");
    check("xnot-alive: a 1.1.1.1:1\n", "nothing");
    check("alive: b not-alive: a 1.1.1.1:1\n", "b not-alive: a=1.1.1.1:1");
    check("xnot-alive: a alive: b 2.2.2.2:2\n", "b=2.2.2.2:2");
    check("alive: a 1.1.1.1:1\nxnot-alive: a\n", "a=1.1.1.1:1");
    check("clock: 1clock: 2\n", "nothing");
}

#[test]
fn a_salvaged_node_does_not_replace_a_live_one() {
    check("alive: a 1.1.1.1:1\nxalive: a 2.2.2.2:2\n", "a=1.1.1.1:1");
    check("alive: a 1.1.1.1:1\nalive: b 3.3alive: a 2.2.2.2:2\n", "a=1.1.1.1:1");
    check("#@failed: a 1.1.1.1:1 5\nxalive: a 2.2.2.2:2\n", "a=2.2.2.2:2");
}

#[test]
fn failed_nodes() {
    check("#@failed: a 1.1.1.1:1 5\n", "failed a=1.1.1.1:1@5");
    check("#@failed: a b 1.1.1.1:1 007\n", "failed a b=1.1.1.1:1@7");
    check("#@failed: a 1.1.1.1:1 5\n#@failed: a 2.2.2.2:2 3\n", "failed a=2.2.2.2:2@3");
    check("#@failed: a 1.1.1.1:1 5\nalive: a 2.2.2.2:2\n", "a=2.2.2.2:2");
    check("#@failed: a 1.1.1.1:1 5\nalive: a 2.2.2.2:0\n", "failed a=1.1.1.1:1@5");
    check("#@failed: a 1.1.1.1:1 5\nnot-alive: a\n", "nothing");
    check("#@failed: a 1.1.1.1:1 5\nleave\n", "nothing");
    check("alive: a 1.1.1.1:1\n#@failed: a 2.2.2.2:2 5\n", "a=1.1.1.1:1");
    check("alive: a 1.1.1.1:1\nnot-alive: a\n#@failed: a 2.2.2.2:2 5\n", "failed a=2.2.2.2:2@5");
    for wrong in ["a 1.1.1.1:1", "a 1.1.1.1:1 x", "a 1.1.1.1:0 5", " 1.1.1.1:1 5", "a  5", ""] {
        check(format!("#@failed: {wrong}\n"), "nothing");
    }
}

#[test]
fn the_oldest_failed_node_is_removed_first() {
    let rules = Rules { max_failed: 2, ..Rules::hardened(false) };
    let read = |lines: &[&str]| {
        let mut model = Model::default();
        for line in lines {
            model.apply_line(line.as_bytes(), &rules);
        }
        render(&model)
    };
    let (b9, a9, c9) = ("#@failed: b h:1 9", "#@failed: a h:1 9", "#@failed: c h:1 9");
    let (c1, c10) = ("#@failed: c h:1 1", "#@failed: c h:1 10");
    assert_eq!(
        read(&[b9, a9, c10]),
        "failed b=h:1@9, failed c=h:1@10",
        "nodes of the same age: by name"
    );
    assert_eq!(
        read(&[b9, c9, a9]),
        "failed b=h:1@9, failed c=h:1@9",
        "the new node may be removed itself"
    );
    assert_eq!(
        read(&[b9, a9, c1]),
        "failed a=h:1@9, failed b=h:1@9",
        "time takes precedence over the name"
    );
    assert_eq!(
        read(&[a9, b9, b9]),
        "failed a=h:1@9, failed b=h:1@9",
        "replacing a node does not add one"
    );
    assert_eq!(read(&[c1, a9, "alive: c h:2", b9]), "c=h:2, failed a=h:1@9, failed b=h:1@9");
}

#[test]
fn a_leave_clears_the_state_unless_the_node_rejoins() {
    let input =
        b"alive: a h:1\n#@failed: b h:2 5\nclock: 1\nevent-clock: 2\nquery-clock: 3\nleave\n\
        clock: 4\nalive: c h:3\n";
    check(input, "c=h:3, clock 4");
    let rejoined = replay(input, &Rules::hardened(true));
    assert_eq!(render(&rejoined), "a=h:1, c=h:3, failed b=h:2@5, clock 4, event 2, query 3");
}

#[test]
fn lines_can_be_applied_one_by_one_in_either_mode() {
    let lines: [&[u8]; 5] =
        [b"alive: xalive: a h:1", b"#@failed: b h:2 5", b"clock: 4", b"clock: 4\r", b"nonsense"];
    let read = |rules: Rules| {
        let mut model = Model::default();
        for line in lines {
            model.apply_line(line, &rules);
        }
        render(&model)
    };
    assert_eq!(read(Rules::hardened(false)), "xalive: a=h:1, failed b=h:2@5, clock 4");
    let serf = Rules { max_failed: 9, ..Rules::serf(false) };
    assert_eq!(read(serf), "xalive: a=h:1, clock 4");
}

#[test]
fn a_line_with_a_typing_mistake_is_corrected() {
    check("Alive:a\t1.1.1.1:1 \n clock :\t5\r\r\nEVENT-CLOCK:6\n", "a=1.1.1.1:1, clock 5, event 6");
    check("alive: a 1.1.1.1:1\nLeave \n", "nothing");
    let (bare, blank) = ("alive: a 1.1.1.1:1\n", "alive: a  2.2.2.2:2\n");
    check(format!("{bare}not-alive: a \n"), "a=1.1.1.1:1");
    check(format!("{bare}clock: 0 \nnot-alive: a \n"), "nothing");
    check(format!("{bare}Not-alive: a \n"), "nothing");
    check(format!("{bare}{blank}not-alive: a \n"), "a=1.1.1.1:1");
    check("alive: b 2.2alive: a 1.1.1.1:1 \n", "a=1.1.1.1:1");
    check("alive: a 1.1.1.1:1\n ALIVE: a 1.1.1.1:2\n", "a=1.1.1.1:2");
}

#[test]
fn an_ip_address_without_a_port_gets_the_only_port_or_the_default() {
    check("alive: a 1.1.1.1\n", "a=1.1.1.1:7946");
    check("alive: a 1.1.1.1\nalive: b h:2\nalive: c h:3\nalive: d h:3\n", "b=h:2, c=h:3, d=h:3");
    check("alive: a fd00::1\nalive: b h:2\n", "a=[fd00::1]:2, b=h:2");
    check("alive: a 1.1.1.1\nalive: a 1.1.1.1:0\n", "a=1.1.1.1:7946");
    check("alive: a db-1\nalive: b 10.0.0\n", "nothing");
}
