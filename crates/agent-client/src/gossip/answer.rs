//! Decodes an answer without a connection: encryption, checksum, compression, then the members or an error.

use std::borrow::Cow;

use crate::gossip::cipher::{self, Key};
use crate::gossip::compression::decompress;
use crate::gossip::message::{self, ACK, CHECKSUM, COMPRESSED, ENCRYPTED, ERROR, LIST, List};
use crate::gossip::{Cause, Member};

/// Length of a reported error, which callers may print. Agents send one sentence.
const MAX_ERROR_BYTES: usize = 300;

/// Returns the message in an answer, and the key that decrypted it.
pub(crate) fn decrypt<'a, 'k>(
    bytes: &'a [u8],
    keys: &'k [Key],
    label: &[u8],
) -> Result<(Cow<'a, [u8]>, Option<&'k Key>), Cause> {
    match bytes.first() {
        None => Err(Cause::NoAnswer),
        Some(&kind) if !message::is_known(kind) => Err(Cause::NotGossip),
        Some(&ENCRYPTED) => {
            let (message, key) = cipher::decrypt(keys, bytes, label)?;
            Ok((message.into(), Some(key)))
        }
        Some(_) if keys.is_empty() => Ok((bytes.into(), None)),
        Some(_) => Err(Cause::NotEncrypted),
    }
}

/// The answer of an agent to the request for its members.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Answer<M = Member> {
    /// The members, in the order of the agent and including itself. It drops a dead one after about half a minute.
    pub members: Vec<M>,
    /// The names of the other nodes that left or were removed. Serf keeps them for a day.
    pub left: Vec<Vec<u8>>,
    /// The names of the other nodes that failed. Serf keeps them for its `reconnect_timeout`.
    pub failed: Vec<Vec<u8>>,
    /// Serf's Lamport clock for joins and leaves. It is 1 until the first join, and the snapshot keeps it.
    pub clock: Option<u64>,
}

/// Returns the members in a decrypted message, each converted as soon as it is decoded.
pub(crate) fn parse<M>(message: &[u8], convert: impl Fn(Member) -> M) -> Result<Answer<M>, Cause> {
    let message = unpack(message)?;
    let Some((&LIST, rest)) = message.split_first() else {
        return Err(Cause::Malformed("it is neither a list of members nor an error"));
    };
    let List { nodes, mut left, mut known, clock } = message::parse_list(rest)?;
    let mut members = Vec::new();
    for node in nodes {
        let node = node?;
        known.remove(node.name);
        members.push(convert(Member::new(&node, left.remove(node.name))?));
    }
    let failed = known.difference(&left).map(|name| name.to_vec()).collect();
    Ok(Answer { members, left: left.iter().map(|name| name.to_vec()).collect(), failed, clock })
}

/// Checks that a decrypted message is the answer to a ping.
pub(crate) fn parse_ack(message: &[u8]) -> Result<(), Cause> {
    let is_ack = unpack(message)?.first() == Some(&ACK);
    is_ack.then_some(()).ok_or(Cause::Malformed("it is not the answer to a ping"))
}

/// Removes the checksum and the compression. An error that the agent reports is [`Cause::Rejected`].
fn unpack(message: &[u8]) -> Result<Cow<'_, [u8]>, Cause> {
    let message = match message.split_first() {
        Some((&CHECKSUM, rest)) => message::verify_checksum(rest)?,
        _ => message,
    };
    let message = match message.split_first() {
        Some((&COMPRESSED, rest)) => Cow::from(decompress(message::parse_compressed(rest)?)?),
        _ => message.into(),
    };
    let Some((&ERROR, rest)) = message.split_first() else { return Ok(message) };
    let text = message::parse_error(rest)?;
    let text = text.get(..MAX_ERROR_BYTES).unwrap_or(text);
    Err(Cause::Rejected(String::from_utf8_lossy(text).into_owned()))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::{Index, select};
    use proptest::test_runner::RngSeed;

    use super::{decrypt, parse};
    use crate::gossip::cipher::{Key, encrypt};
    use crate::gossip::message::{CHECKSUM, COMPRESSED, ENCRYPTED, ERROR, LIST};

    const ANSWERS: [&[u8]; 6] = [
        include_bytes!("../../tests/data/gossip/plain.bin"),
        include_bytes!("../../tests/data/gossip/compressed.bin"),
        include_bytes!("../../tests/data/gossip/checksum.bin"),
        include_bytes!("../../tests/data/gossip/error.bin"),
        include_bytes!("../../tests/data/gossip/serf.bin"),
        include_bytes!("../../tests/data/gossip/consul.bin"),
    ];

    /// Decodes these bytes as an answer, and as what an encrypted answer contains.
    fn decode(bytes: &[u8]) {
        let key = Key::new(vec![0; 16]).unwrap();
        let encrypted = encrypt(&key, bytes, b"").unwrap();
        let keys = [key];
        for (answer, keys) in [(bytes, &[][..]), (bytes, &keys), (&encrypted, &keys)] {
            let members = decrypt(answer, keys, b"")
                .and_then(|(message, _)| parse(&message, |member| member));
            for member in members.into_iter().flat_map(|answer| answer.members) {
                let _ = member.tags();
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 2000,
            failure_persistence: None,
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn random_answers_cause_no_panic(
            kind in select(vec![LIST, COMPRESSED, ENCRYPTED, CHECKSUM, ERROR]),
            mut bytes in vec(any::<u8>(), 0..100),
        ) {
            decode(&bytes);
            bytes.insert(0, kind);
            decode(&bytes);
        }

        #[test]
        fn mutated_answers_cause_no_panic(
            answer in select(ANSWERS.to_vec()),
            mutations in vec((any::<Index>(), 0..3_usize, vec(any::<u8>(), 0..3)), 1..4),
        ) {
            let mut bytes = answer.to_vec();
            for (at, removed, inserted) in mutations {
                let at = at.index(bytes.len());
                bytes.splice(at..(at + removed).min(bytes.len()), inserted);
                // An index needs a byte.
                bytes.push(0);
            }
            decode(&bytes);
        }
    }
}
