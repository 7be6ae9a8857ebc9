//! One request and its answer over TCP, as bytes.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};

use crate::deadline::{Deadline, Stream};
use crate::gossip::{Cause, message};

/// Length of an answer as it is sent, usually compressed.
///
/// Agents refuse longer encrypted answers from each other.
const MAX_ANSWER_BYTES: usize = 20 << 20;

/// Number of bytes that are read at once.
const CHUNK_BYTES: usize = 64 << 10;

/// Sends a request and returns all bytes that the agent sends before it closes the connection.
///
/// Without an open connection to the address, this makes one.
pub(crate) fn exchange(
    addr: SocketAddr,
    open: Option<TcpStream>,
    request: &[u8],
    deadline: &Deadline,
) -> Result<Vec<u8>, Cause> {
    let mut answer = Vec::new();
    let stream =
        open.map_or_else(|| deadline.connect(addr), |socket| Ok(Stream { socket, deadline }));
    if let Err(error) = stream.and_then(|stream| converse(stream, request, &mut answer)) {
        match error.kind() {
            ErrorKind::ConnectionRefused => return Err(Cause::Refused),
            // Which of them a socket reports depends on the operating system.
            ErrorKind::TimedOut | ErrorKind::WouldBlock => {
                return Err(Cause::TimedOut(deadline.limit));
            }
            // An agent that closes the connection early may still have sent an answer.
            ErrorKind::BrokenPipe | ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset => {}
            _ => return Err(Cause::Io(error)),
        }
    }
    if answer.len() > MAX_ANSWER_BYTES {
        return Err(Cause::Malformed("it is longer than 20 MiB"));
    }
    Ok(answer)
}

fn converse(mut stream: Stream<'_>, request: &[u8], answer: &mut Vec<u8>) -> io::Result<()> {
    stream.write_all(request)?;
    // A server with another protocol, such as HTTP, would wait for the rest of a line. Now it closes the connection.
    // This fails if the other side has closed it already; what it sent can still be read.
    let _ = stream.socket.shutdown(Shutdown::Write);
    let mut chunk = vec![0; CHUNK_BYTES];
    // The rest of an answer that is too long or in another protocol does not matter.
    while answer.len() <= MAX_ANSWER_BYTES
        && answer.first().is_none_or(|&kind| message::is_known(kind))
    {
        match stream.read(&mut chunk) {
            Ok(0) => break,
            Ok(len) => answer.extend_from_slice(chunk.get(..len).unwrap_or_default()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
