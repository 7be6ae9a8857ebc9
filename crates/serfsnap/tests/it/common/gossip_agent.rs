//! A server on loopback that answers as an agent does at its gossip port.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::thread;

/// Starts a server that gives the same answer to every request until the test process ends.
pub(crate) fn start(answer: Vec<u8>) -> SocketAddr {
    start_with(|_| answer)
}

/// Starts a server whose answer depends on its address.
pub(crate) fn start_with(answer: impl FnOnce(SocketAddr) -> Vec<u8>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    let answer = answer(addr);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            // The client may have closed the connection.
            let _ = stream.read_to_end(&mut Vec::new());
            let _ = stream.write_all(&answer);
        }
    });
    addr
}

/// Returns the answer of an agent that is alone in its cluster, and has a node ID like an agent of Consul.
pub(crate) fn alone(name: &'static str) -> impl FnOnce(SocketAddr) -> Vec<u8> {
    let text = |text: &str| {
        let length = u8::try_from(text.len()).unwrap();
        [&[0xa0 + length], text.as_bytes()].concat()
    };
    move |addr| {
        let SocketAddr::V4(addr) = addr else { panic!("{addr} is no IPv4 address") };
        let tags = [&[255, 0x81][..], &text("id"), &text(&format!("id-of-{name}"))].concat();
        let fields: [&[u8]; 9] = [
            b"\x06\x83\xa5Nodes\x01\xa4Join\xc2\xacUserStateLen\0\x86\xa4Addr\xa4",
            &addr.ip().octets(),
            b"\xa4Port\xcd",
            &addr.port().to_be_bytes(),
            b"\xabIncarnation\x01\xa5State\0\xa4Name",
            &text(name),
            b"\xa4Meta\xc4",
            &[u8::try_from(tags.len()).unwrap()],
            &tags,
        ];
        fields.concat()
    }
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
