//! Asks another agent for its members, without joining it.
//!
//! Two engines compare their members by a push/pull, in which each sends its list. This sends an empty list that is not
//! a join, so the other engine answers and learns nothing.

use std::io;
use std::iter;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::{Member, Members, State};
use memberlist_core::proto::{
    self, Data, DataRef, Message, MessageRef, ProtoDecoder, ProtoEncoder, PushPull,
};
use memberlist_core::transport::Connection;
use serf::net::stream_layer::StreamLayer;
use serf::tokio::TokioTcp;
use serf::types::SmolStr;

use crate::credentials::Credentials;
use crate::engine::Transport;

type Runtime = <Transport as memberlist_core::transport::Transport>::Runtime;

/// Maximum time for an answer. It is the time that the engine allows, too.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a packet. The question is much smaller.
const MAX_PACKET: usize = 1400;

/// Returns the members that the agent at this address lists. It answers only if it has the same credentials.
pub(crate) async fn ask(addr: SocketAddr, credentials: &Credentials) -> io::Result<Members> {
    tokio::time::timeout(TIMEOUT, exchange(addr, credentials)).await?
}

async fn exchange(addr: SocketAddr, credentials: &Credentials) -> io::Result<Members> {
    let (label, encryption) = (&credentials.label, credentials.of_engine());
    let question: Message<SmolStr, SocketAddr> = PushPull::new(false, iter::empty()).into();
    let encoder = ProtoEncoder::new(MAX_PACKET)
        .with_messages([question])
        .with_label(label.clone())
        .maybe_encryption(encryption);
    let question = encoder.encode().collect::<Result<Vec<_>, _>>().map_err(io::Error::other)?;

    let mut connection = TokioTcp::new().connect(addr).await?;
    for part in question {
        connection.write_all(part.as_slice()).await?;
    }
    connection.flush().await?;
    let (mut reader, _writer) = connection.split();
    let mut decoder = ProtoDecoder::new();
    decoder.with_label(label.clone());
    if let Some((_, key)) = encryption {
        decoder.with_encryption(vec![key]).with_verify_incoming(true);
    }
    let answer = decoder.decode_from_reader::<_, Runtime>(&mut reader).await?;
    members(&answer)
}

fn members(answer: &[u8]) -> io::Result<Members> {
    let (_, answer) =
        <MessageRef<'_, _, _> as DataRef<Message<SmolStr, SocketAddr>>>::decode(answer)
            .map_err(io::Error::other)?;
    let MessageRef::PushPull(answer) = answer else {
        return Err(io::Error::other("the answer has no members"));
    };
    let answer = PushPull::<SmolStr, SocketAddr>::from_ref(answer).map_err(io::Error::other)?;
    let members = answer.states().iter().map(|member| Member {
        name: member.id().as_bytes().to_vec(),
        addr: *member.address(),
        id: None,
        is_server: false,
        area: String::new(),
        state: match member.state() {
            proto::State::Left => State::Left,
            proto::State::Dead => State::Failed,
            // A suspected node is a member until it is declared dead.
            _ => State::Alive,
        },
    });
    Ok(members.collect())
}

#[cfg(test)]
mod tests {
    use serf::event::MemberEventType;

    use super::*;
    use crate::credentials::Key;
    use crate::engine::{
        contact,
        tests::{credentials, start, wait_for},
    };

    fn names(members: &Members) -> Vec<&str> {
        members.alive().map(|member| str::from_utf8(&member.name).unwrap()).collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_agent_lists_its_members_and_does_not_hear_of_the_question() {
        for cluster in ["", "red"] {
            let (a, events) = start("a", "127.0.0.1:0", cluster).await;
            let (b, _) = start("b", "127.0.0.1:0", cluster).await;
            let (ours, addr) = (credentials(cluster), *a.advertise_node().address());
            assert_eq!(names(&ask(addr, &ours).await.unwrap()), ["a"]);
            contact(&b, &addr.to_string(), false).await.unwrap();
            // The contact ends when `b` has the members of `a`, which adds `b` a moment later.
            wait_for(&events, MemberEventType::Join, "b").await;
            let there = ask(addr, &ours).await.unwrap();
            assert_eq!(names(&there), ["a", "b"]);
            assert_eq!(there.named(b"b").unwrap().addr, *b.advertise_node().address());
            assert_eq!(a.memberlist().num_members().await, 2);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_agent_of_another_cluster_does_not_answer() {
        let (a, _) = start("a", "127.0.0.1:0", "red").await;
        let addr = *a.advertise_node().address();
        for label in ["", "blue"] {
            ask(addr, &credentials(label)).await.unwrap_err();
        }
        for key in [None, Some(Key([2; 32]))] {
            ask(addr, &Credentials { key, ..credentials("red") }).await.unwrap_err();
        }
    }
}
