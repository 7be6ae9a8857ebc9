use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::thread;

use super::*;

fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 63, 1), 0)).unwrap();
    let addr = listener.local_addr().unwrap();
    (listener, addr)
}

/// Starts a server that answers one request.
fn server(answer: impl FnOnce(SocketAddr) -> Vec<u8>) -> SocketAddr {
    let (listener, addr) = listener();
    let answer = answer(addr);
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
        stream.write_all(&answer).unwrap();
    });
    addr
}

/// Returns the list of an agent that knows only itself, under a name of one byte.
fn only_itself(name: u8, addr: SocketAddr) -> Vec<u8> {
    let header =
        b"\x06\x83\xa5Nodes\x01\xa4Join\xc2\xacUserStateLen\0\x85\xa4Addr\xa4\x7f\0\x3f\x01";
    let port = addr.port().to_be_bytes();
    let rest = b"\xabIncarnation\x01\xa5State\0\xa4Name\xa1";
    [header, &b"\xa4Port\xcd"[..], &port, rest, &[name]].concat()
}

/// Returns a client whose time limit is soon reached, but not before it has connected on a busy machine.
fn client() -> Client {
    Client::new().timeout(Duration::from_secs(2))
}

#[test]
fn each_address_is_asked_once_and_has_its_own_result() {
    let (listener, open) = listener();
    let closed = test_support::closed_port();
    let (open, closed) = (open.to_string(), closed.to_string());
    let texts = [&*open, &closed, "x", "no-such-host.invalid:1", &open];
    let addrs = texts.map(|text| Addr::new(text.as_bytes()).unwrap());
    let answers = ask_all(&client(), addrs);
    let [open, closed, bad, nowhere, _] = addrs.map(|addr| answers.of(addr.as_bytes()).unwrap());
    assert!(matches!(open, Answer::Connected(_, Reply::Silent)), "{open:?}");
    assert_eq!((closed, bad, nowhere), (&Answer::Refused, &Answer::Invalid, &Answer::Unresolved));
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_ok());
    assert!(listener.accept().is_err(), "one connection per address");
}

#[test]
fn the_agent_that_answers_is_named() {
    let check = |answer: &dyn Fn(SocketAddr) -> Vec<u8>, expect: &Reply, text: &str| {
        let client = Client::new().timeout(Duration::from_secs(60));
        let answer = connect(&client, &[server(answer)]);
        let Answer::Connected(_, reply) = &answer else { panic!("{answer:?}") };
        assert_eq!(reply, expect);
        assert!(answer.describe(b"a").starts_with(text), "{}", answer.describe(b"a"));
    };
    let agent = |name: &[u8]| Reply::Agent { name: name.to_vec(), id: None };
    check(&|addr| only_itself(b'a', addr), &agent(b"a"), "answers in ");
    check(&|addr| only_itself(b'b', addr), &agent(b"b"), "OTHER NODE: b");
    check(&|addr| only_itself(b'\x1b', addr), &agent(b"\x1b"), r"OTHER NODE: \u{1b}");
    let elsewhere = |_| only_itself(b'a', ([127, 0, 63, 1], 1).into());
    check(&elsewhere, &Reply::Unnamed, "an agent, but its name is unknown");
    let encrypted = |_| b"\x0a\0\0\0\x1d\x01 a nonce and encrypted text ".to_vec();
    check(&encrypted, &Reply::KeyNeeded, "an encrypted agent: give");
    check(&|_| b"HTTP/1.1 400 Bad Request".to_vec(), &Reply::NotAgent, "not an agent");
    check(&|_| Vec::new(), &Reply::Closed, "not an agent, or --label is wrong");
}

#[test]
fn more_addresses_than_concurrent_questions_are_asked() {
    let addrs: Vec<_> = (0..3 * MAX_CONCURRENT)
        .map(|_| server(|addr| only_itself(b'a', addr)).to_string())
        .collect();
    let addrs = || addrs.iter().map(|text| Addr::new(text.as_bytes()).unwrap());
    let answers = ask_all(&Client::new(), addrs());
    assert!(addrs().all(|addr| answers.agent_at(addr.as_bytes()) == Some(b"a")));
}

#[test]
fn a_host_is_asked_at_the_first_address_that_accepts() {
    let open = server(|addr| only_itself(b'a', addr));
    let closed = test_support::closed_port();
    assert_eq!(connect(&Client::new(), &[closed, open]).agent(), Some(&b"a"[..]));
    assert_eq!(connect(&Client::new(), &[]), Answer::TimedOut);
}
