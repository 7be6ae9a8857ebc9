//! Signals that end this process, and inputs that are awaited together with them.

use std::fs;
use std::io::{self, IsTerminal, Read};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGXFSZ};

use crate::system::ready::Ready;

/// Becomes readable, closed or invalid.
const READY: PollFlags =
    PollFlags::IN.union(PollFlags::HUP).union(PollFlags::ERR).union(PollFlags::NVAL);

/// The signals that this process handles instead of being killed.
pub struct Signals {
    socket: UnixStream,
    counts_closed_output: bool,
}

/// A pipe or a device, such as standard input. It is read without the buffer of `std`, which poll(2) does not know.
pub struct Pipe(OwnedFd);

/// What can be awaited together with signals.
#[derive(Clone, Copy)]
pub enum Input<'a> {
    Pipe(&'a Pipe),
    Socket(&'a TcpStream),
}

impl Signals {
    /// Handles SIGINT, SIGTERM and SIGHUP from now on. SIGXFSZ fails the write that causes it.
    pub fn receive() -> io::Result<Self> {
        Self::ending_at((!ignores_hangup()).then_some(SIGHUP))
    }

    /// Does the same on a terminal. Elsewhere SIGHUP is the request to reload, and calls this function.
    pub fn receive_as_service(reload: impl Fn() + Send + 'static) -> io::Result<Self> {
        if has_terminal() {
            return Self::receive();
        }
        let (requests, sender) = UnixStream::pair()?;
        signal_hook::low_level::pipe::register(SIGHUP, sender)?;
        thread::Builder::new().name("reload".to_owned()).spawn(move || {
            // The handler keeps the other end open, so this ends only with the process.
            while (&requests).read_exact(&mut [0]).is_ok() {
                reload();
            }
        })?;
        Self::ending_at(None)
    }

    fn ending_at(hangup: Option<i32>) -> io::Result<Self> {
        let (socket, sender) = UnixStream::pair()?;
        for signal in [SIGINT, SIGTERM].into_iter().chain(hangup) {
            signal_hook::low_level::pipe::register(signal, sender.try_clone()?)?;
        }
        // Any handler prevents the default action, which ends the process.
        signal_hook::flag::register(SIGXFSZ, Arc::default())?;
        Ok(Self { socket, counts_closed_output: false })
    }

    /// Lets a closed standard output count as a signal, too.
    pub fn or_closed_output(mut self) -> Self {
        self.counts_closed_output = true;
        self
    }

    /// Waits until a signal has arrived or the input can be read, or until the time limit.
    pub fn wait(&self, input: Option<Input<'_>>, patience: Option<Duration>) -> io::Result<Ready> {
        let stdout = io::stdout();
        let mut waited = vec![PollFd::new(&self.socket, PollFlags::IN)];
        if self.counts_closed_output {
            // No events are requested, but poll(2) always reports that it was closed.
            waited.push(PollFd::new(&stdout, PollFlags::empty()));
        }
        let signals = waited.len();
        waited.extend(input.as_ref().map(|input| PollFd::new(input, PollFlags::IN)));
        // A duration that is too long for `Timespec` is no limit.
        let patience = patience.and_then(|patience| Timespec::try_from(patience).ok());
        loop {
            match poll(&mut waited, patience.as_ref()) {
                Err(rustix::io::Errno::INTR) => {}
                ready => {
                    ready?;
                    break;
                }
            }
        }
        let is_ready = |fd: &PollFd<'_>| fd.revents().intersects(READY);
        let (signals, input) = waited.split_at(signals);
        Ok(Ready { signal: signals.iter().any(is_ready), input: input.iter().any(is_ready) })
    }
}

/// Tells systemd that the service has started and may get signals. Without systemd, this does nothing.
pub fn announce_start() -> io::Result<()> {
    sd_notify::notify(&[sd_notify::NotifyState::Ready])
}

impl AsFd for Input<'_> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Pipe(pipe) => pipe.0.as_fd(),
            Self::Socket(socket) => socket.as_fd(),
        }
    }
}

impl Pipe {
    pub fn new(input: impl AsFd, _signals: &Signals) -> io::Result<Self> {
        input.as_fd().try_clone_to_owned().map(Self)
    }

    /// Returns whether there are bytes that were written before, or the end.
    pub(crate) fn is_ready(&self) -> io::Result<bool> {
        let mut waited = [PollFd::new(&self.0, PollFlags::IN)];
        loop {
            match poll(&mut waited, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })) {
                Err(rustix::io::Errno::INTR) => {}
                ready => return Ok(ready? > 0),
            }
        }
    }

    /// Reads some bytes, and waits for them if there are none yet.
    pub fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        Ok(rustix::io::read(&self.0, space)?)
    }
}

/// Returns whether `nohup` has started this process, which must then survive the end of its terminal.
fn ignores_hangup() -> bool {
    match fs::read_to_string("/proc/self/status") {
        Ok(status) => is_ignored(SIGHUP, &status),
        // Other systems than Linux do not show it. `nohup` leaves no stream on a terminal.
        Err(_) => !has_terminal(),
    }
}

fn has_terminal() -> bool {
    io::stdin().is_terminal() || io::stdout().is_terminal() || io::stderr().is_terminal()
}

/// Finds a signal in the mask of the ignored ones.
fn is_ignored(signal: i32, status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or_default();
    mask >> (signal - 1) & 1 == 1
}

/// Raises signals in tests.
#[cfg(test)]
pub(crate) struct Raise(UnixStream);

#[cfg(test)]
impl Raise {
    pub(crate) fn pair() -> (Signals, Self) {
        let (socket, sender) = UnixStream::pair().unwrap();
        (Signals { socket, counts_closed_output: false }, Self(sender))
    }

    pub(crate) fn raise(&mut self) {
        use std::io::Write;
        self.0.write_all(b"x").unwrap();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_signals_are_found_in_the_mask() {
        let status = "Name:\tx\nSigBlk:\tffffffffffffffff\nSigIgn:\t0000000000001001\n";
        let check = |signal, expect| assert_eq!(is_ignored(signal, status), expect, "{signal}");
        check(SIGHUP, true);
        check(SIGINT, false);
        check(13, true);
        assert!(!is_ignored(SIGHUP, "Name:\tx\n"));
    }
}
