//! What commands need to ask agents at their gossip ports: keys, a label and IP addresses.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use agent_client::gossip::{Client, Keyring};

use crate::failure::Failure;
use crate::output::escape::shown_path;
use crate::snapshot::input::not_open;

/// The maximum number of host names that are looked up at the same time.
const MAX_LOOKUPS: usize = 128;

/// Returns a client without keys, for the value of `--label`.
pub fn labelled(label: &str) -> Result<Client, Failure> {
    // The length of a label is sent as one byte.
    if label.len() > usize::from(u8::MAX) {
        return Err(Failure::new("--label has more than 255 bytes"));
    }
    Ok(Client::new().label(label))
}

/// Reads the keyring in a file, or for `-` from standard input.
pub fn keyring(path: &OsStr) -> Result<Keyring, Failure> {
    let (read, place) = if path == "-" {
        (Keyring::read(io::stdin()), "standard input".to_owned())
    } else {
        let file = File::open(path);
        let file = file.map_err(|error| not_open(path, error))?;
        (Keyring::read(file), shown_path(path))
    };
    read.map_err(|error| Failure::new(error).context(place))
}

/// Returns the IP addresses of a host, each with the port.
pub fn resolve(host: &str, port: u16, timeout: Duration) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let host = host.to_owned();
    look_up(timeout, move || (&*host, port).to_socket_addrs().map(Iterator::collect))
}

/// Runs a lookup on another thread, because the resolver has no time limit.
///
/// After a timeout, the thread continues to wait. If too many threads wait, the lookup fails at once.
fn look_up(
    timeout: Duration,
    lookup: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<Vec<SocketAddr>> {
    static WAITING: AtomicUsize = AtomicUsize::new(0);
    if WAITING.fetch_add(1, Ordering::Relaxed) >= MAX_LOOKUPS {
        WAITING.fetch_sub(1, Ordering::Relaxed);
        return Err(io::Error::other("the resolver does not answer"));
    }
    let (sender, receiver) = mpsc::channel();
    let started = thread::Builder::new().spawn(move || {
        // After a timeout, there is no receiver.
        let _ = sender.send(lookup());
        WAITING.fetch_sub(1, Ordering::Relaxed);
    });
    if let Err(error) = started {
        WAITING.fetch_sub(1, Ordering::Relaxed);
        let why = format!("cannot start a thread for the lookup: {error}");
        return Err(io::Error::new(io::ErrorKind::WouldBlock, why));
    }
    receiver.recv_timeout(timeout).unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resolver_that_never_answers_does_not_block() {
        let (blocker, release) = mpsc::channel::<()>();
        let timeout = Duration::from_millis(100);
        let found = look_up(timeout, move || {
            let _ = release.recv();
            Ok(vec![])
        });
        assert_eq!(found.unwrap_err().kind(), io::ErrorKind::TimedOut);
        drop(blocker);
        let found: SocketAddr = "127.0.0.1:1".parse().unwrap();
        let timeout = Duration::from_secs(60);
        assert_eq!(look_up(timeout, move || Ok(vec![found])).unwrap(), [found]);
    }
}
