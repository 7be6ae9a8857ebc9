//! Tests that an agent needs a key, keeps it secret, and ignores all messages that lack it.

use std::fs;
use std::net::UdpSocket;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memberlist_core::proto::{Alive, Node};
use test_support::temporary;

use crate::agent::{Agent, KEY, insecure, program, refused, without_secrets};
use crate::gossip::{ask, encode, join};

const OTHER_KEY: [u8; 32] = [2; 32];

#[test]
fn an_agent_needs_a_key_or_the_flag_insecure() {
    for flags in [&[][..], &["--insecure=false"]] {
        let (code, message) = refused(without_secrets().args(flags));
        let has_ways_on = message.contains("openssl rand") && message.contains("--insecure");
        assert!(code == Some(1) && has_ways_on, "{message}");
    }
    Agent::run(insecure());
}

#[test]
fn a_key_file_works_as_editors_save_it() {
    let a = Agent::start("a", &[]);
    let (_dir, file) = temporary("key");
    let key = STANDARD.encode(KEY);
    let marked = format!("\u{feff}{key}\r\n");
    let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let texts = [format!("{key}\n"), format!(" {key} \r\n\r\n"), marked].map(String::into_bytes);
    for (number, text) in texts.into_iter().chain([utf16]).enumerate() {
        fs::write(&file, text).unwrap();
        let b = Agent::start(&format!("b{number}"), &[&"--key-file", &file, &"--join", &a.addr]);
        a.wait_for_join(&b.name);
    }
}

#[test]
fn a_wrong_key_file_is_refused_with_the_cause_and_without_its_text() {
    let (dir, file) = temporary("key");
    let key = STANDARD.encode(KEY);
    let check = |path: &Path, cause: &str| {
        // The flag --insecure does not excuse it.
        let (code, message) = refused(program().arg("--key-file").arg(path));
        assert!(code == Some(1) && message.contains(cause), "{cause}: {message}");
        assert!(!message.contains(&key[..8]), "{message}");
    };
    for (text, cause) in [
        ("\n".to_owned(), "is empty"),
        (format!("key = {key}"), "more than one word"),
        (format!("\"{key}\""), "46 characters of the file are not base64"),
        (key[..43].to_owned(), "43 characters of the file are not base64"),
        (STANDARD.encode(&KEY[..16]), "has 16 bytes, but a key has 32"),
        (key.repeat(2000), "more than 64 KiB"),
    ] {
        fs::write(&file, text).unwrap();
        check(&file, cause);
    }
    check(&dir.path().join(&key), "No such file");
}

#[test]
fn neither_the_log_nor_a_query_shows_the_key() {
    let a = Agent::start("a", &[&"--log", &"trace"]);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    b.send("v1");
    a.user_events("v1");
    let (status, answer) = a.post("/v1/query", "{\"name\":\"_serf_list_keys\"}");
    assert!(status == 400 && answer["error"].as_str().unwrap().contains("reserved"), "{answer}");
    a.terminate();
    let forms = [STANDARD.encode(KEY), format!("{KEY:?}").replace(['[', ']'], "")];
    loop {
        let line = a.log_line("");
        assert!(!forms.iter().any(|key| line.contains(key)), "{line}");
        if line.contains("the next start rejoins") {
            break;
        }
    }
}

#[test]
fn an_agent_does_not_merge_with_a_stranger_at_the_address_of_its_peer() {
    let (dir, other_key) = temporary("key");
    fs::write(&other_key, STANDARD.encode(OTHER_KEY)).unwrap();
    let strangers = [Agent::run(insecure()), Agent::start("x", &[&"--key-file", &other_key])];
    for (number, stranger) in strangers.iter().enumerate() {
        let file = dir.path().join(number.to_string());
        fs::write(&file, format!("alive: b {}\n", stranger.addr)).unwrap();
        let a = Agent::start("a", &[&"--snapshot", &file]);
        let contact = a.log_line(" a node list=Snapshot");
        assert!(contact.contains("could not contact"), "{contact}");
        assert_eq!(
            (a.members(), stranger.members()),
            (vec!["a".into()], vec![stranger.name.clone()])
        );
    }
}

/// The key of each sender, by its name. Only the last one has that of the agent.
const SENDERS: [(&str, Option<[u8; 32]>); 3] =
    [("no-key", None), ("other-key", Some(OTHER_KEY)), ("peer", Some(KEY))];

#[test]
fn only_a_packet_with_the_key_adds_a_member() {
    let a = Agent::start("a", &[]);
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    for (name, key) in SENDERS {
        let alive = Alive::new(1, Node::new(name.into(), socket.local_addr().unwrap()));
        socket.send_to(&encode(alive.into(), key), &a.addr).unwrap();
    }
    a.wait_for_join("peer");
    assert_eq!(a.members(), ["a", "peer"]);
}

#[test]
fn only_a_stream_with_the_key_adds_a_member_and_no_answer_is_readable() {
    let a = Agent::start("secret-name", &[]);
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    for (name, key) in SENDERS {
        let answer = ask(&a, &encode(join(&[name.into()], socket.local_addr().unwrap()), key));
        assert!(!String::from_utf8_lossy(&answer).contains(&a.name), "{name}");
    }
    a.wait_for_join("peer");
    assert_eq!(a.members(), ["peer", "secret-name"]);
}

#[test]
fn an_exchange_without_the_key_gets_no_answer_and_brings_no_event() {
    let framed = |parts: &[&[u8]]| {
        let message = parts.concat();
        [&u32::try_from(message.len()).unwrap().to_le_bytes(), &message[..]].concat()
    };
    let number = u64::to_le_bytes;
    // The span, an empty label and an empty digest; then an empty digest, and an event with its time, name and payload.
    let hello = framed(&[&number(0), &number(2), &number(0), &number(0)]);
    let batch = framed(&[&number(0), &number(1), &number(1), b"n", &number(7), b"foreign"]);
    let exchange = [&[0xe5], &hello[..], &batch].concat();

    let open = Agent::run(insecure());
    assert!(!ask(&open, &exchange).is_empty());
    assert_eq!(open.user_events("foreign"), ["foreign"]);

    let a = Agent::start("a", &[]);
    assert_eq!(ask(&a, &exchange), b"");
    assert_eq!(a.send("own"), 1);
    assert_eq!(a.user_events("own"), ["own"]);
}
