//! One time limit for everything that a request sends and receives.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// The time limit for all connections of a request.
#[derive(Debug)]
pub(crate) struct Deadline {
    start: Instant,
    pub(crate) limit: Duration,
}

/// A connection whose calls fail after the deadline.
#[derive(Debug)]
pub(crate) struct Stream<'a> {
    pub(crate) socket: TcpStream,
    pub(crate) deadline: &'a Deadline,
}

impl Deadline {
    pub(crate) fn after(limit: Duration) -> Self {
        Self { start: Instant::now(), limit }
    }

    pub(crate) fn connect(&self, addr: SocketAddr) -> io::Result<Stream<'_>> {
        Ok(Stream { socket: TcpStream::connect_timeout(&addr, self.remaining()?)?, deadline: self })
    }

    /// Returns the remaining time, which is never zero: sockets do not accept that.
    fn remaining(&self) -> io::Result<Duration> {
        let remaining = self.limit.saturating_sub(self.start.elapsed());
        if remaining.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(remaining) }
    }
}

impl Read for Stream<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.socket.set_read_timeout(Some(self.deadline.remaining()?))?;
        self.socket.read(buffer)
    }
}

impl Write for Stream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.socket.set_write_timeout(Some(self.deadline.remaining()?))?;
        self.socket.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}
