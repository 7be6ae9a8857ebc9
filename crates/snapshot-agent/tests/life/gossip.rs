//! Talks to the gossip port of an agent without an engine.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

use memberlist_core::proto::{
    EncryptionAlgorithm, Message, ProtoEncoder, PushNodeState, PushPull, SecretKey, State,
};
use serf::types::SmolStr;
use test_support::TIMEOUT;

use crate::agent::Agent;

/// Returns the message of a join that lists nodes with these names, all at one address.
pub(crate) fn join(names: &[String], addr: SocketAddr) -> Message<SmolStr, SocketAddr> {
    let nodes = names.iter().map(|name| PushNodeState::new(1, name.into(), addr, State::Alive));
    PushPull::new(true, nodes).into()
}

/// Returns the bytes of a message, encrypted if there is a key.
pub(crate) fn encode(message: Message<SmolStr, SocketAddr>, key: Option<[u8; 32]>) -> Vec<u8> {
    let encryption = key.map(|key| (EncryptionAlgorithm::NoPadding, SecretKey::Aes256(key)));
    let encoder = ProtoEncoder::new(1 << 20).with_messages([message]).maybe_encryption(encryption);
    encoder.encode().flat_map(|part| part.unwrap().as_slice().to_vec()).collect()
}

/// Sends bytes to the gossip port of an agent, and returns all that it answers.
pub(crate) fn ask(agent: &Agent, question: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(&agent.addr).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(question).unwrap();
    let mut answer = Vec::new();
    // An agent that has not read everything resets the connection.
    if let Err(error) = stream.read_to_end(&mut answer) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    answer
}

/// Returns a port that accepts connections and never answers, and its address.
pub(crate) fn silent_node() -> (TcpListener, String) {
    let port = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = port.local_addr().unwrap().to_string();
    (port, addr)
}
