//! Seeds that no real agent has written: extensions, damage, and lengths near the limits.

use super::Seeds;
use crate::RUN;

/// Three batches, then a batch with a `leave`.
const SEALED: &[u8] = b"\
#@format: 1
#@cluster: east
#@node: me
#@seal
clock: 7
event-clock: 2
query-clock: 9
#@seal
# a person's
#@failed: f 10.0.0.5:7946 1763867000000
alive: a [::1]:7946
#@seen: a 1 2
not-alive: a
#@failed: a [::1]:7946 1763867000001
#@seal
leave
clock: 8
#@seal
";

/// The end of a batch, and another batch.
const NEXT: &[u8] = b"#@seal\nclock: 3\n#@seal\n";

pub(crate) fn seeds() -> Seeds {
    let seeds = batches().into_iter().chain(lines()).chain(lengths()).chain(long_lines());
    seeds.map(|(name, bytes)| (format!("made-{name}"), bytes)).collect()
}

fn batches() -> Vec<(&'static str, Vec<u8>)> {
    let followed_by = |lines: &[u8]| [SEALED, lines].concat();
    vec![
        ("all", followed_by(b"")),
        ("old-clock", followed_by(b"event-clock: 9\n#@seal\nevent-clock: 3\n#@seal\nclock: 2\n")),
        ("seen", followed_by(b"alive: b 1 h:1\n#@seen: b 1 2 3\n#@seal\n#@seen: b 1 4 4\n")),
        ("torn-batch", SEALED[..SEALED.len() - 10].to_vec()),
        ("false-crc", followed_by(b"event-clock: 9\n#@seal: 15 1 00000000\nclock: 10\n")),
        ("false-length", followed_by(b"event-clock: 9\n#@seal: 14 1 00000000\nclock: 10\n")),
        (
            "false-remove",
            followed_by(b"alive: a h:1\n#@seal\nnot-alive: a\n#@seal: 13 1 00000000\n"),
        ),
        (
            "foreign-lines",
            followed_by(&[b"alive: b h:1\nx\xef\xbb\xbfalive: c d:1\r\n", SEALED].concat()),
        ),
    ]
}

fn lines() -> Vec<(&'static str, Vec<u8>)> {
    let joined = |lines: &[&str]| lines.concat().into_bytes();
    vec![
        ("marked-comment", joined(&["\u{feff}# a person's\n", "alive: a h:1\n", "# more\r\n"])),
        // The inner node is already known at another address.
        (
            "glued",
            joined(&["alive: a h:1\n", "alive: b 10.alive: a h:2\n", "clock: 1alive: a h:3\n"]),
        ),
        ("marked-clock", joined(&["\u{feff}clock: 5\n", "\u{feff}clock: 6\n"])),
        (
            "cr-known",
            joined(&["alive: a\r h:1\n", "alive: a h:1\n", "not-alive: a\r\n", "not-alive: a\r\n"]),
        ),
        ("cr", joined(&["alive: a h:1\r\n", "leave\r\n", "#@failed: a h:1 5\r\n"])),
        (
            "max-clock",
            joined(&[
                "clock: 9223372036854775808\n",
                "event-clock: 9223372036854775809\n",
                "query-clock: 1000\n",
            ]),
        ),
        (
            "max-failed",
            joined(&[
                "#@failed: a h:1 5\n",
                "#@failed: b h:1 9\n",
                "#@failed: c h:1 7\n",
                "#@failed: d h:1 7\n",
            ]),
        ),
        (
            "port",
            joined(&[
                "alive: a h:0\n",
                "alive: b h:1\n",
                "alive: c h:65535\n",
                "alive: d h:65536\n",
            ]),
        ),
    ]
}

fn lengths() -> Vec<(&'static str, Vec<u8>)> {
    let longest = run(b'n', 5);
    let name = |more: &[u8]| alive(&[&longest[..], more].concat());
    let host = |more: &[u8]| [b"alive: a ", &run(b'h', 2)[..], more, b":1\n"].concat();
    vec![
        (
            "nul-run",
            [alive(&run(0, 0)), alive(b"a"), run(0, 0), b"\0".to_vec(), alive(b"b")].concat(),
        ),
        ("name", [name(b""), name(b"nnnn"), name(b"nnnnn")].concat()),
        // More names than fit into a batch, in reverse order.
        ("names", (b'a'..b'r').rev().flat_map(|byte| alive(&run(byte, 5))).collect()),
        ("host", [host(b"hhh"), host(b"hhhh")].concat()),
        ("json", [&br#"coordinate: {"Vec":["#[..], &run(b'[', 4), b"\n"].concat()),
    ]
}

fn long_lines() -> Vec<(&'static str, Vec<u8>)> {
    let comment = |length: u8, more: &[u8]| [b"#", &run(b'x', length)[..], more, b"\n"].concat();
    let longest = comment(9, &[b'x'; 19]);
    let too_long = comment(9, &run(b'x', 4));
    // The part of this line that is kept looks like a complete record.
    let like_alive = [b"xalive: ", &run(b'n', 3)[..], b" h:", &run(b'1', 9), &run(b'1', 1), b"\n"];
    vec![
        ("batch", [&comment(7, b"")[..], &alive(b"a"), NEXT].concat()),
        ("no-batch", [&comment(8, b"")[..], &alive(b"a").repeat(30), NEXT].concat()),
        ("line", [&longest[..], NEXT].concat()),
        ("no-line", [&alive(b"a")[..], &too_long, NEXT].concat()),
        ("no-line-first", [&too_long[..], b"clock: 2\n", NEXT].concat()),
        ("kept-of-line", like_alive.concat()),
    ]
}

/// Returns a run of `byte`; `index` selects one of `RUN_LENGTHS`.
fn run(byte: u8, index: u8) -> Vec<u8> {
    vec![RUN, byte, index]
}

fn alive(name: &[u8]) -> Vec<u8> {
    [b"alive: ", name, b" 10.0.0.1:7946\n"].concat()
}
