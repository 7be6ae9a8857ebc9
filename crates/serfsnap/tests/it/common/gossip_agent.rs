//! A server on loopback that answers as an agent does at its gossip port.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

/// Starts a server that gives the same answer to every request until the test process ends.
pub(crate) fn start(answer: Vec<u8>) -> SocketAddr {
    start_with(move |_| answer.clone())
}

/// Starts a server whose answer depends on its address.
pub(crate) fn start_with(
    answer: impl Fn(SocketAddr) -> Vec<u8> + Send + Sync + 'static,
) -> SocketAddr {
    test_support::listen(move |mut stream| {
        // The client may have closed the connection.
        let _ = stream.read_to_end(&mut Vec::new());
        let _ = stream.write_all(&answer(stream.local_addr().unwrap()));
    })
}

/// Returns the answer of an agent that is alone in its cluster, and has a node ID like an agent of Consul.
pub(crate) fn alone(name: &'static str) -> impl Fn(SocketAddr) -> Vec<u8> {
    move |addr| list(&[member(name, addr, &[("id", &format!("id-of-{name}"))])])
}

/// Returns an answer with these [members](member).
pub(crate) fn list(members: &[Vec<u8>]) -> Vec<u8> {
    let count = u8::try_from(members.len()).unwrap();
    [&b"\x06\x83\xa5Nodes"[..], &[count], b"\xa4Join\xc2\xacUserStateLen\0", &members.concat()]
        .concat()
}

/// Encodes a member that is alive.
pub(crate) fn member(name: &str, addr: SocketAddr, tags: &[(&str, &str)]) -> Vec<u8> {
    let byte = |length: usize| u8::try_from(length).unwrap();
    let text = |text: &str| [&[0xa0 + byte(text.len())], text.as_bytes()].concat();
    let SocketAddr::V4(addr) = addr else { panic!("{addr} is no IPv4 address") };
    let mut meta = vec![255, 0x80 + byte(tags.len())];
    meta.extend(tags.iter().flat_map(|(name, value)| [text(name), text(value)].concat()));
    let fields: [&[u8]; 9] = [
        b"\x86\xa4Addr\xa4",
        &addr.ip().octets(),
        b"\xa4Port\xcd",
        &addr.port().to_be_bytes(),
        b"\xabIncarnation\x01\xa5State\0\xa4Name",
        &text(name),
        b"\xa4Meta\xc4",
        &[byte(meta.len())],
        &meta,
    ];
    fields.concat()
}

/// Returns an answer that was recorded for the tests of agent-client.
pub(crate) fn recorded(name: &str) -> Vec<u8> {
    let answers = Path::new(env!("CARGO_MANIFEST_DIR")).join("../agent-client/tests/data/gossip");
    fs::read(answers.join(name)).unwrap()
}

/// Returns an address at which no program listens. Other tests use another host, so none of them can get this port.
pub(crate) fn closed() -> SocketAddr {
    TcpListener::bind("127.0.63.9:0").unwrap().local_addr().unwrap()
}
