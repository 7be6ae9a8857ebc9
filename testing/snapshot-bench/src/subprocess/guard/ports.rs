//! The ports of all agents of the mock cluster.
//!
//! One socket serves a port on all addresses, so this must run in a network namespace of its own.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use super::cluster::{self, Cluster, GOSSIP_PORT, HTTP_PORT, RPC_PORT};

/// How long a dead agent leaves a connection without an answer: longer than a guard waits.
const SILENCE: Duration = Duration::from_secs(15);
/// The first byte of memberlist's ping, and a whole answer to it.
const PING: u8 = 0;
const ACK: &[u8] = b"\x02\x81\xa5SeqNo\x01";

/// A cluster that answers until the process ends.
#[derive(Clone)]
pub(super) struct Mock(Arc<Mutex<Cluster>>);

type Protocol = fn(&Mock, usize, &TcpStream) -> io::Result<()>;

impl Mock {
    pub(super) fn start(cluster: Cluster) -> io::Result<Self> {
        let mock = Self(Arc::new(Mutex::new(cluster)));
        let ports: [(_, Protocol); 3] =
            [(HTTP_PORT, Self::http), (GOSSIP_PORT, Self::gossip), (RPC_PORT, Self::rpc)];
        for (port, protocol) in ports {
            let (listener, mock) =
                (TcpListener::bind((Ipv4Addr::UNSPECIFIED, port))?, mock.clone());
            thread::spawn(move || {
                for stream in listener.incoming().flatten() {
                    let mock = mock.clone();
                    // A guard may close a connection at any time, so an error is no news.
                    thread::spawn(move || mock.serve(&stream, protocol));
                }
            });
        }
        Ok(mock)
    }

    pub(super) fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, stream: &TcpStream, protocol: Protocol) -> io::Result<()> {
        let agent = cluster::number(stream.local_addr()?.ip());
        let Some(agent) = agent.filter(|agent| self.cluster().is_running(*agent)) else {
            test_support::pause(SILENCE);
            return Ok(());
        };
        stream.set_nodelay(true)?;
        protocol(self, agent, stream)
    }

    #[expect(clippy::unnecessary_wraps, reason = "each protocol has this type")]
    fn http(&self, agent: usize, stream: &TcpStream) -> io::Result<()> {
        test_support::http::respond(stream, usize::MAX, |request| {
            let body = self.cluster().http(agent, request.line.split_once(' ')?.1);
            Some(body.map_or((404, String::new()), |body| (200, body)))
        });
        Ok(())
    }

    fn gossip(&self, agent: usize, mut stream: &TcpStream) -> io::Result<()> {
        let mut request = Vec::new();
        stream.read_to_end(&mut request)?;
        let is_ping = request.first() == Some(&PING);
        let answer = if is_ping { ACK.to_vec() } else { self.cluster().gossip(agent) };
        stream.write_all(&answer)
    }

    fn rpc(&self, _agent: usize, mut stream: &TcpStream) -> io::Result<()> {
        let (mut request, mut chunk) = (Vec::new(), [0; 256]);
        while let read @ 1.. = stream.read(&mut chunk)? {
            request.extend_from_slice(&chunk[..read]);
            let text = String::from_utf8_lossy(&request);
            // This is the last field of a request.
            if text.contains("AllowStale") {
                let answer = self.cluster().rpc(text.contains("Status.Leader"));
                stream.write_all(&answer)?;
                request.clear();
            }
        }
        Ok(())
    }
}
