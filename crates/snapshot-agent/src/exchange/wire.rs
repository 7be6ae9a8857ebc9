//! The messages of an exchange: lengths and numbers in little-endian order, then bytes.

use std::io;

use memberlist_core::transport::Connection;

use super::cipher::{Cipher, OVERHEAD};
use super::port::Stream;
use super::window::{Event, Span};

/// Maximum length of a batch. Longer lists of events are divided among several exchanges.
const MAX_MESSAGE: usize = 4 * 1024 * 1024;

/// The two kinds of messages. Each is encrypted for its kind, so that a recorded one cannot pass for the other.
pub(super) trait Message: Sized {
    const KIND: &str;
    /// The maximum length, without the overhead of the encryption.
    const MAX_LEN: usize;

    fn decode(message: &[u8]) -> Option<Self>;
}

/// The first message of either side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub(super) span: Span,
    /// The name of the cluster.
    pub(super) label: Vec<u8>,
    /// The digest of the common span; empty in the first message, whose sender does not know that span yet.
    pub(super) digest: Vec<u64>,
}

/// The events that one side has and the other may lack, with the digest by which that was decided.
///
/// Early events are sent without a digest, and an empty batch confirms them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Batch {
    pub(super) digest: Vec<u64>,
    pub(super) events: Vec<Event>,
}

impl Hello {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        out.extend(self.span.after.to_le_bytes());
        out.extend(self.span.clock.to_le_bytes());
        put_bytes(&mut out, &self.label);
        put_digest(&mut out, &self.digest);
        out
    }
}

impl Message for Hello {
    const KIND: &str = "hello";
    /// Enough for the longest label and digest. Any host can send this message, so the limit is low.
    const MAX_LEN: usize = 4096;

    fn decode(message: &[u8]) -> Option<Self> {
        let mut rest = Reader(message);
        let span = Span { after: rest.number()?, clock: rest.number()? };
        Some(Self { span, label: rest.bytes()?.to_vec(), digest: rest.digest()? })
    }
}

impl Batch {
    /// Encodes these events, or as many as a message can have.
    pub(super) fn encode<'a>(
        digest: &[u64],
        events: impl IntoIterator<Item = &'a Event>,
    ) -> Vec<u8> {
        let mut out = Vec::new();
        put_digest(&mut out, digest);
        for event in events {
            if out.len() + event.name.len() + event.payload.len() > MAX_MESSAGE - 64 {
                break;
            }
            out.extend(event.time.to_le_bytes());
            put_bytes(&mut out, event.name.as_bytes());
            put_bytes(&mut out, &event.payload);
        }
        out
    }
}

impl Message for Batch {
    const KIND: &str = "batch";
    const MAX_LEN: usize = MAX_MESSAGE;

    fn decode(message: &[u8]) -> Option<Self> {
        let mut rest = Reader(message);
        let digest = rest.digest()?;
        let mut events = Vec::new();
        while !rest.0.is_empty() {
            let time = rest.number()?;
            let name = String::from_utf8(rest.bytes()?.to_vec()).ok()?;
            events.push(Event { time, name, payload: rest.bytes()?.to_vec() });
        }
        Some(Self { digest, events })
    }
}

/// Sends an encoded message of the kind `M`.
pub(super) async fn send<M: Message>(
    to: &mut Stream,
    cipher: &Cipher,
    message: Vec<u8>,
) -> io::Result<()> {
    let message = cipher
        .encrypt(M::KIND, message)
        .map_err(|_| io::Error::other("cannot encrypt the message"))?;
    let len = u32::try_from(message.len()).map_err(io::Error::other)?;
    to.write_all(&[&len.to_le_bytes(), &message[..]].concat()).await?;
    to.flush().await
}

pub(super) async fn receive<M: Message>(from: &mut Stream, cipher: &Cipher) -> io::Result<M> {
    let mut len = [0; 4];
    from.read_exact(&mut len).await?;
    let len = u32::from_le_bytes(len) as usize;
    if len > M::MAX_LEN + OVERHEAD {
        return Err(io::Error::other("the message is too long"));
    }
    let mut message = vec![0; len];
    from.read_exact(&mut message).await?;
    let message = cipher
        .decrypt(M::KIND, &mut message)
        .map_err(|_| io::Error::other("the message lacks the key of this cluster"))?;
    M::decode(message).ok_or_else(|| io::Error::other("the message is invalid"))
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend((bytes.len() as u64).to_le_bytes());
    out.extend(bytes);
}

fn put_digest(out: &mut Vec<u8>, digest: &[u64]) {
    put_bytes(out, &digest.iter().flat_map(|part| part.to_le_bytes()).collect::<Vec<_>>());
}

/// The rest of a message.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn number(&mut self) -> Option<u64> {
        let (number, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(u64::from_le_bytes(*number))
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let len = usize::try_from(self.number()?).ok()?;
        let (bytes, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(bytes)
    }

    fn digest(&mut self) -> Option<Vec<u64>> {
        let (parts, rest) = self.bytes()?.as_chunks::<8>();
        rest.is_empty().then(|| parts.iter().map(|part| u64::from_le_bytes(*part)).collect())
    }
}

#[cfg(test)]
mod tests {
    use memberlist_core::proto::Label;

    use super::*;
    use crate::exchange::window::Window;

    #[test]
    fn messages_are_read_as_written_and_torn_ones_are_refused() {
        let span = Span { after: 1, clock: u64::MAX };
        let hello = Hello { span, label: b"red".to_vec(), digest: vec![7, 8] };
        let event = |time| Event { time, name: "n".to_owned(), payload: b"p\0".to_vec() };
        let batch = Batch { digest: vec![9], events: vec![event(1), event(2)] };
        let text = Batch::encode(&batch.digest, &batch.events);
        assert_eq!(Hello::decode(&hello.encode()).unwrap(), hello);
        assert_eq!(Batch::decode(&text).unwrap(), batch);
        assert_eq!(Hello::decode(&hello.encode()[..30]), None);
        assert_eq!(Batch::decode(&text[..text.len() - 1]), None);
    }

    #[test]
    fn the_longest_hello_is_accepted() {
        let span = Span { after: 0, clock: 1_000_000 };
        let digest = Window::new(0).digest(span.common(span));
        let hello = Hello { span, label: vec![b'a'; Label::MAX_SIZE], digest };
        assert!(hello.encode().len() <= Hello::MAX_LEN, "{}", hello.encode().len());
    }

    #[test]
    fn a_message_has_a_maximum_length() {
        let event = Event { time: 1, name: String::new(), payload: vec![0; 1024] };
        let message = Batch::encode(&[], std::iter::repeat_n(&event, 10_000));
        assert!(message.len() <= MAX_MESSAGE, "{}", message.len());
        assert!(Batch::decode(&message).unwrap().events.len() > 1000);
    }
}
