//! Tests `record --serf-rpc` with a server on loopback, which sends a recorded RPC stream or invalid data.
//!
//! Unit tests cover the decoding; these tests cover the connection.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::common::recorder::{Recorder, rpc_command};
use crate::common::{corpus, inspect, nodes, temporary, wait_until};

/// Limit for every read and write of the server.
const LIMIT: Duration = Duration::from_secs(60);

/// The server's behaviour on one connection.
#[derive(Clone, Debug)]
enum Reply {
    /// Sends these bytes in pieces of this size, then nothing more.
    Send(Vec<u8>, usize),
    /// Sends these bytes and closes the connection.
    SendAndClose(Vec<u8>),
    /// Sends one of these answers after each request, then closes the connection.
    AnswerEach(Vec<Vec<u8>>),
    /// Sends these bytes, and then this byte forever.
    SendForever(Vec<u8>, u8),
}

/// A server with one reply for each connection; the last one is repeated.
struct Server {
    addr: SocketAddr,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    stopped: AtomicBool,
    connections: AtomicUsize,
    received: Mutex<Vec<u8>>,
    streams: Mutex<Vec<TcpStream>>,
}

impl Server {
    fn start(replies: Vec<Reply>) -> Self {
        Self::start_at("127.0.0.1:0".parse().unwrap(), replies)
    }

    fn start_at(addr: SocketAddr, replies: Vec<Reply>) -> Self {
        let listener = TcpListener::bind(addr).unwrap();
        let addr = listener.local_addr().unwrap();
        let shared = Arc::new(Shared::default());
        let for_thread = Arc::clone(&shared);
        let thread = thread::spawn(move || {
            let mut replies_left = replies.iter();
            let mut current = replies_left.next().unwrap();
            for stream in listener.incoming() {
                if for_thread.stopped.load(Ordering::SeqCst) {
                    return;
                }
                for_thread.connections.fetch_add(1, Ordering::SeqCst);
                // The server may be stopped at any time, and so may the recorder.
                let _ = for_thread.reply(current, stream.unwrap());
                current = replies_left.next().unwrap_or(current);
            }
        });
        Self { addr, shared, thread: Some(thread) }
    }

    fn addr(&self) -> String {
        self.addr.to_string()
    }

    fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::SeqCst)
    }

    fn has_received(&self, what: &[u8]) -> bool {
        let received = self.shared.received.lock().unwrap();
        received.windows(what.len()).any(|window| window == what)
    }
}

impl Shared {
    fn reply(&self, current: &Reply, mut stream: TcpStream) -> std::io::Result<()> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(LIMIT))?;
        stream.set_write_timeout(Some(LIMIT))?;
        self.streams.lock().unwrap().push(stream.try_clone()?);
        if self.stopped.load(Ordering::SeqCst) {
            return Ok(());
        }
        match current {
            Reply::Send(bytes, piece) => {
                bytes.chunks(*piece).try_for_each(|piece| stream.write_all(piece))?;
                self.receive_all(&mut stream)
            }
            Reply::SendAndClose(bytes) => {
                stream.write_all(bytes)?;
                // Reads the rest of the request: closing a connection with unread bytes resets it, and discards the
                // reply.
                stream.shutdown(Shutdown::Write)?;
                self.receive_all(&mut stream)
            }
            Reply::AnswerEach(answers) => {
                for answer in answers {
                    self.receive(&mut stream)?;
                    stream.write_all(answer)?;
                }
                stream.shutdown(Shutdown::Write)?;
                self.receive_all(&mut stream)
            }
            Reply::SendForever(bytes, more) => {
                stream.write_all(bytes)?;
                let more = vec![*more; 1 << 16];
                loop {
                    stream.write_all(&more)?;
                }
            }
        }
    }

    fn receive_all(&self, stream: &mut TcpStream) -> std::io::Result<()> {
        while self.receive(stream)? > 0 {}
        Ok(())
    }

    fn receive(&self, stream: &mut TcpStream) -> std::io::Result<usize> {
        let mut space = [0; 4096];
        let read = stream.read(&mut space)?;
        self.received.lock().unwrap().extend(&space[..read]);
        Ok(read)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
        for stream in self.shared.streams.lock().unwrap().iter() {
            let _ = stream.shutdown(Shutdown::Both);
        }
        // A connection ends the wait in `accept`.
        let _ = TcpStream::connect(self.addr);
        let _ = self.thread.take().unwrap().join();
    }
}

fn captured() -> Vec<u8> {
    fs::read(corpus("rpc/stream-ipv6.bin")).unwrap()
}

/// Returns the header of a response without a body.
fn header(seq: u8, error: &str) -> Vec<u8> {
    let mut bytes = b"\x82\xa5Error".to_vec();
    bytes.push(0xa0 | u8::try_from(error.len()).unwrap());
    bytes.extend(error.as_bytes());
    bytes.extend(b"\xa3Seq");
    bytes.push(seq);
    bytes
}

/// Returns whether the snapshot has the state at the end of the recorded stream.
fn is_captured(path: &Path) -> bool {
    let Some(object) = inspect(path, &[]) else { return false };
    let clocks = ["clock", "event_clock", "query_clock"].map(|key| object[key].as_u64().unwrap());
    nodes(&object, "alive") == ["w1 [::1]:18946"]
        && nodes(&object, "failed") == ["w2 sp\u{fffd} [::1]:18947"]
        && object["failed"][0]["name_hex"] == "7732207370e9"
        && clocks == [1, 1, 1]
}

#[track_caller]
fn wait_for_capture(recorder: Recorder, path: &Path) -> String {
    wait_until("the whole stream is recorded", || is_captured(path));
    let printed = recorder.stop();
    assert!(is_captured(path));
    assert_eq!(inspect(path, &[]).unwrap()["verdict"], "clean");
    printed
}

#[test]
fn a_stream_is_recorded_in_pieces_of_any_size() {
    for piece in [1, 7, 100_000] {
        let (_directory, path) = temporary("rpc.snap");
        let server = Server::start(vec![Reply::Send(captured(), piece)]);
        let recorder = Recorder::of_agent(&path, &server.addr(), &["--node", "w1"]);
        assert_eq!(wait_for_capture(recorder, &path), "");
        assert!(server.has_received(b"handshake") && server.has_received(b"Version\x01"));
        assert!(!server.has_received(b"AuthKey"));
    }
}

#[test]
fn the_recorder_reconnects_after_a_lost_connection() {
    let (_directory, path) = temporary("rpc.snap");
    let bytes = captured();
    let mut replies: Vec<_> =
        [0, 20, 400, 1300].map(|cut| Reply::SendAndClose(bytes[..cut].to_vec())).into();
    replies.push(Reply::Send(bytes, 100_000));
    let server = Server::start(replies);
    let recorder = Recorder::of_agent(&path, &server.addr(), &[]);
    let printed = wait_for_capture(recorder, &path);
    assert_eq!(server.connections(), 5);
    let agent = format!("serfsnap: agent at {}", server.addr());
    let lost = format!("{agent}: it has closed the connection; trying again\n");
    let found = format!("{agent}: connected\n");
    assert_eq!(printed, [&*lost, &found, &lost, &found, &lost, &found].concat());
}

#[test]
fn the_recorder_waits_for_an_agent() {
    let (_directory, path) = temporary("rpc.snap");
    let addr = SocketAddr::from((test_support::unused_host(), 7373));
    let recorder = Recorder::of_agent(&path, &addr.to_string(), &[]);
    recorder.wait_for_message("Connection refused");
    let server = Server::start_at(addr, vec![Reply::Send(captured(), 100_000)]);
    wait_until("the whole stream is recorded", || is_captured(&path));
    drop(server);
    wait_until("the lost connection is reported", || {
        recorder.stderr().matches("trying again").count() == 2
    });
    assert!(is_captured(&path), "a lost connection removes no node");
    recorder.stop();
    assert!(is_captured(&path));
}

#[test]
fn the_recorder_exits_if_the_agent_refuses_it() {
    let check = |options: &[&str],
                 key: Option<&str>,
                 answers: Vec<Vec<u8>>,
                 expect: &str,
                 received: &[u8]| {
        let (_directory, path) = temporary("rpc.snap");
        let server = Server::start(vec![Reply::AnswerEach(answers)]);
        let mut command = rpc_command(&path, &server.addr(), options);
        let ended = Recorder::start(command.envs(key.map(|key| ("SERF_RPC_AUTH", key)))).ended();
        ended.assert_code(2);
        assert_eq!(ended.stderr, format!("serfsnap: agent at {}: {expect}\n", server.addr()));
        assert!(server.has_received(received), "{received:?}");
        assert_eq!(inspect(&path, &[]).unwrap()["verdict"], "clean");
    };
    let version = vec![header(0, "Unsupported version")];
    check(&[], None, version, "it refuses the handshake: Unsupported version", b"Version");
    let token = || vec![header(0, ""), header(1, "Invalid token")];
    let refused = "it refuses the auth: Invalid token";
    check(&["--auth", "wrong"], Some("other"), token(), refused, b"AuthKey\xa5wrong");
    check(&[], Some("envy"), token(), refused, b"envy");
    let lacking = vec![header(0, ""), header(1, "Auth required")];
    let refused =
        "it refuses to send events: Auth required; if the agent has a key, give it with --auth";
    check(&[], None, lacking, refused, b"stream");
}

#[test]
fn another_server_is_reported_and_retried() {
    let (_directory, path) = temporary("rpc.snap");
    let web = b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec();
    let replies = vec![Reply::SendAndClose(web), Reply::Send(captured(), 100_000)];
    let server = Server::start(replies);
    let recorder = Recorder::of_agent(&path, &server.addr(), &[]);
    let printed = wait_for_capture(recorder, &path);
    assert!(
        printed.contains("this is not Serf's RPC: no header: ")
            && printed.ends_with(": connected\n")
    );
}

#[test]
fn an_endless_answer_needs_limited_memory() {
    let (_directory, path) = temporary("rpc.snap");
    let ready = [header(0, ""), header(1, ""), header(2, "")].concat();
    let replies = vec![
        // A string of 31 MiB, and then endlessly nested lists. Scanning 32 MiB of lists without optimisation can take
        // longer than the recorder waits for an answer.
        Reply::SendForever([&ready[..], b"\x92\xdb\x01\xf0\0\0"].concat(), 0x91),
        // A string that is too long according to its header, so it is refused at once.
        Reply::Send([&ready[..], b"\xdb\xff\xff\xff\xff"].concat(), 100_000),
        Reply::Send(captured(), 100_000),
    ];
    let server = Server::start(replies);
    let recorder = Recorder::of_agent(&path, &server.addr(), &[]);
    wait_until("the last reply is recorded", || server.connections() == 3 && is_captured(&path));
    let status = fs::read_to_string(format!("/proc/{}/status", recorder.id())).unwrap();
    let most = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let kib: u64 = most.trim().trim_end_matches(" kB").parse().unwrap();
    assert!(kib < 200 * 1024, "{kib} KiB");
    let printed = wait_for_capture(recorder, &path);
    assert_eq!(printed.matches("an answer is longer than 33554432 bytes").count(), 2, "{printed}");
}

#[test]
fn the_recorder_stops_while_the_server_is_silent() {
    let (_directory, path) = temporary("rpc.snap");
    let server = Server::start(vec![Reply::Send(Vec::new(), 1)]);
    let recorder = Recorder::of_agent(&path, &server.addr(), &[]);
    wait_until("the recorder is connected", || server.has_received(b"handshake"));
    assert_eq!(recorder.stop(), "");
}
