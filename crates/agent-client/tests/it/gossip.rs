//! Requests to a mock agent on loopback that sends prepared answers.
//!
//! `serf.bin` and `consul.bin` were recorded from agents: Serf 0.8.2 and a server of Consul 1.8.7, on loopback with
//!
//! ```sh
//! printf '\x06\x83\xa5Nodes\0\xacUserStateLen\0\xa4Join\xc2' | nc -N ADDRESS PORT >serf.bin
//! ```
//!
//! The other answers in tests/data/gossip were written by `make.go` there.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use agent_client::gossip::{Cause, Client, Keyring, Member, ProtocolVersions};

const PLAIN: &[u8] = include_bytes!("../data/gossip/plain.bin");
const COMPRESSED: &[u8] = include_bytes!("../data/gossip/compressed.bin");
const CHECKSUM: &[u8] = include_bytes!("../data/gossip/checksum.bin");
const ENCRYPTED_128: &[u8] = include_bytes!("../data/gossip/encrypted-128.bin");
const ENCRYPTED_192: &[u8] = include_bytes!("../data/gossip/encrypted-192.bin");
const ENCRYPTED_256_LABEL: &[u8] = include_bytes!("../data/gossip/encrypted-256-label.bin");
const ERROR: &[u8] = include_bytes!("../data/gossip/error.bin");
const ERROR_ENCRYPTED_128: &[u8] = include_bytes!("../data/gossip/error-encrypted-128.bin");
const THOUSAND: &[u8] = include_bytes!("../data/gossip/thousand.bin");
const SERF: &[u8] = include_bytes!("../data/gossip/serf.bin");
const CONSUL: &[u8] = include_bytes!("../data/gossip/consul.bin");

const KEY_128: &str = "AAECAwQFBgcICQoLDA0ODw==";
const KEY_192: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYX";
const KEY_256: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const OTHER_KEY: &str = "/////////////////////w==";

/// A request without members that joins no cluster.
const REQUEST: &[u8] = b"\x06\x83\xa5Nodes\0\xacUserStateLen\0\xa4Join\xc2";

/// The members in most answers.
const FOUR: &str = r"
web-1 10.0.0.1:8301 alive 7 dc=dc1 role=consul
no \xff UTF-8 10.0.0.2:8301 suspect 1 role=old role
 fdfd:fdfd:fdfd:fdfd:fdfd:fdfd:fdfd:fdfd:1 dead 4294967295
web-3 10.0.0.3:65535 left 0";

const REJECTED: &str = r#"the agent replied with an error: "no \u{1b}[31m""#;
const WRONG_KEY: &str =
    "no key fits: gossip is encrypted with another one; use the keyring of the agent";
const NOT_ENCRYPTED: &str =
    "gossip is not encrypted, but a key was given: to accept that, ask without a key";
const NOT_GOSSIP: &str = "not a gossip port: the answer is in another protocol; \
    the usual ports are 7946 for Serf, 8301 for Consul and 4648 for Nomad";

#[test]
fn every_kind_of_answer_is_read() {
    check(&client(), &[PLAIN], FOUR);
    check(&client(), &[COMPRESSED], FOUR);
    check(&client(), &[CHECKSUM], FOUR);
    check(&with_keys(&[KEY_128]), &[ENCRYPTED_128], FOUR);
    check(&with_keys(&[KEY_192]), &[ENCRYPTED_192], FOUR);
    check(&with_keys(&[KEY_256]).label("blue"), &[ENCRYPTED_256_LABEL], FOUR);
}

#[test]
fn recorded_answers_are_read() {
    let serf = "\ns1 127.201.7.1:17946 alive 1 role=web\ns2 127.201.7.2:17946 alive 1";
    check(&client(), &[SERF], serf);
    let consul = "\nc1 127.201.8.1:8301 alive 1 acls=0 bootstrap=1 build=1.8.7: dc=dc1 ft_fs=1 \
        id=26942d9b-49c0-da45-16c8-f9c075b7a8cc port=8300 raft_vsn=3 role=consul segment= vsn=2 \
        vsn_max=3 vsn_min=2 wan_join_port=8302";
    check(&client(), &[CONSUL], consul);
}

#[test]
fn dead_members_that_left_according_to_serf_have_left() {
    // Old versions of memberlist report both as dead, and Serf adds the names of those that left.
    let member = |name: u8, state: u8| {
        let fields = b"\x85\xa4Addr\xa4\x7f\0\0\x01\xa4Port\x01\xabIncarnation\x01\xa5State";
        [fields, &[state][..], b"\xa4Name\xa1", &[name]].concat()
    };
    let list = |state: &[u8]| {
        let header = b"\x06\x83\xa5Nodes\x03\xa4Join\xc2\xacUserStateLen";
        let len = [u8::try_from(state.len()).unwrap()];
        [&header[..], &len, &member(b'a', 2), &member(b'b', 2), &member(b'c', 0), state].concat()
    };
    let expect =
        |b: &str| format!("\na 127.0.0.1:1 dead 1\nb 127.0.0.1:1 {b} 1\nc 127.0.0.1:1 alive 1");
    let left = b"\x02\x82\xa5LTime\x07\xabLeftMembers\x92\xa1b\xa1c";
    check(&client(), &[&list(left)], &expect("left"));
    for other in
        [&b""[..], b"\x02\x81\xabLeftMembers\xc0", b"\x03\x81\xabLeftMembers\x91\xa1b", b"\x02"]
    {
        check(&client(), &[&list(other)], &expect("dead"));
    }
}

#[test]
fn members_can_be_converted_while_they_are_decoded() {
    let agent = Agent::start(&[COMPRESSED]);
    let answer = client().ask_with(agent.addr, |member| member.port).unwrap();
    assert_eq!(answer.members, [8301, 8301, 1, 65535]);
    agent.end();
}

#[test]
fn the_clock_of_an_agent_that_has_met_no_other_is_one() {
    for (answer, clock) in [(CONSUL, Some(1)), (COMPRESSED, None)] {
        let agent = Agent::start(&[answer]);
        assert_eq!(client().ask_with(agent.addr, drop).unwrap().clock, clock);
        agent.end();
    }
}

#[test]
fn an_agent_is_identified_by_its_own_address() {
    test_support::watch();
    let member = |name: u8, port: u16, state: u8| {
        let fields = b"\x85\xa4Addr\xa4\x7f\0\0\x01\xabIncarnation\x01\xa4Port\xcd";
        [fields, &port.to_be_bytes()[..], b"\xa5State", &[state], b"\xa4Name\xa1", &[name]].concat()
    };
    // The member `a` has the address of the agent in the state `a`, and so on. The member `x` has another address.
    let check = |states: [u8; 2], expect: Option<&[u8]>| {
        let (listener, addr) = test_support::listener();
        let [a, b] = states;
        let header = b"\x06\x83\xa5Nodes\x03\xa4Join\xc2\xacUserStateLen\0";
        let (port, other) = (addr.port(), addr.port() ^ 1);
        let answer =
            [&header[..], &member(b'x', other, 0), &member(b'a', port, a), &member(b'b', port, b)];
        let answer = answer.concat();
        let agent = thread::spawn(move || send(&listener, &answer));
        let found = client().identify(addr, TcpStream::connect(addr).unwrap()).unwrap();
        assert_eq!(found.as_ref().map(|member| &*member.name), expect, "{states:?}");
        agent.join().unwrap();
    };
    let [alive, suspect, dead, left] = [0, 1, 2, 3];
    check([alive, dead], Some(b"a"));
    check([left, alive], Some(b"b"));
    check([suspect, alive], Some(b"b"));
    check([dead, left], None);
    check([alive, alive], None);
}

#[test]
fn an_agent_that_lacks_the_first_key_is_asked_again() {
    let agent = Agent::start(&[ERROR_ENCRYPTED_128, ENCRYPTED_128]);
    let connection = TcpStream::connect(agent.addr).unwrap();
    let found = with_keys(&[OTHER_KEY, KEY_128]).identify(agent.addr, connection).unwrap();
    assert_eq!(found, None, "no member has the address of this agent");
    assert_eq!(agent.end().len(), 2);
}

#[test]
fn protocol_versions_are_read() {
    let agent = Agent::start(&[PLAIN]);
    let members = client().members(agent.addr).unwrap();
    let versions = |versions: ProtocolVersions| [versions.min, versions.max, versions.current];
    assert_eq!(versions(members[0].gossip_protocol), [1, 5, 2]);
    assert_eq!(versions(members[0].serf_protocol), [2, 5, 4]);
    assert_eq!(versions(members[2].serf_protocol), [0, 0, 0]);
    agent.end();
}

#[test]
fn all_keys_are_tried() {
    // The agent encrypts with a key that is not the first one here.
    check(&with_keys(&[OTHER_KEY, KEY_128]), &[ENCRYPTED_128], FOUR);
    // The agent lacks the first two keys, so it reports an error, from which its key is known.
    let keys = with_keys(&[OTHER_KEY, KEY_192, KEY_128]);
    check(&keys, &[ERROR_ENCRYPTED_128, ENCRYPTED_128], FOUR);
    check(&keys, &[ERROR_ENCRYPTED_128; 2], REJECTED);
    // The agent has the first key, so its error has another cause.
    check(&with_keys(&[KEY_128, OTHER_KEY]), &[ERROR_ENCRYPTED_128], REJECTED);
}

#[test]
fn an_error_names_its_cause() {
    check(&client(), &[ERROR], REJECTED);
    let no_key = "gossip is encrypted, but no key was given: use the keyring of the agent";
    check(&client(), &[ENCRYPTED_128], no_key);
    check(&with_keys(&[OTHER_KEY]), &[ENCRYPTED_128], WRONG_KEY);
    check(&with_keys(&[KEY_256]).label("green"), &[ENCRYPTED_256_LABEL], WRONG_KEY);
    for plain in [PLAIN, COMPRESSED, CHECKSUM, ERROR] {
        check(&with_keys(&[KEY_128]), &[plain], NOT_ENCRYPTED);
    }
    let no_answer = "connection closed without an answer: \
        the label is wrong, or this is not a gossip port";
    check(&client(), &[b""], no_answer);
    check(&client(), &[b"HTTP/1.1 400 Bad Request\r\n\r\n"], NOT_GOSSIP);
    check(&client().label([b'a'; 256]), &[], "the label has more than 255 bytes");
    let mut damaged = CHECKSUM.to_vec();
    damaged[100] ^= 1;
    check(&client(), &[&damaged], "malformed answer: its checksum does not match");
}

#[test]
fn a_request_has_no_members_and_joins_no_cluster() {
    assert_eq!(check(&client(), &[PLAIN], FOUR), [REQUEST]);
    let requests = check(&client().label("blue"), &[PLAIN], FOUR);
    assert_eq!(requests, [[b"\xf4\x04blue", REQUEST].concat()]);
}

#[test]
fn an_answer_that_is_cut_short_is_an_error() {
    let encrypted = [KEY_128, KEY_192].map(|key| with_keys(&[key]));
    for (client, answer) in [
        (&client(), PLAIN),
        (&client(), COMPRESSED),
        (&client(), CHECKSUM),
        (&encrypted[0], ENCRYPTED_128),
        (&encrypted[1], ENCRYPTED_192),
    ] {
        let cuts: Vec<_> = (1..answer.len()).map(|len| &answer[..len]).collect();
        let agent = Agent::start(&cuts);
        for cut in &cuts {
            let cause = client.members(agent.addr).unwrap_err().cause;
            assert!(matches!(cause, Cause::Malformed(_)), "{}: {cause:?}", cut.len());
        }
        agent.end();
    }
}

#[test]
fn a_thousand_members_are_decompressed() {
    let agent = Agent::start(&[THOUSAND]);
    let members = client().members(agent.addr).unwrap();
    let mut random = 1_u32;
    for member in &members {
        random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        assert_eq!((member.incarnation, member.addr), (random, random.to_be_bytes().into()));
    }
    assert_eq!(members.len(), 1000);
    agent.end();
}

#[test]
fn a_port_without_a_program_refuses() {
    let addr = test_support::closed_port();
    let error = client().timeout(Duration::MAX).members(addr).unwrap_err();
    let expect = "connection refused: check that the agent runs and that this is its gossip port";
    assert_eq!(error.to_string(), format!("{addr}: {expect}"));
}

#[test]
fn a_slow_agent_meets_the_time_limit() {
    const LIMIT: Duration = Duration::from_millis(200);
    test_support::watch();
    // The second agent sends a byte each millisecond, so no single read takes long.
    for (begun, pause) in [(&b""[..], 60_000), (b"", 1), (&PLAIN[..100], 60_000)] {
        let (listener, addr) = test_support::listener();
        let (done, is_done) = mpsc::channel::<()>();
        let agent = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.write_all(begun).unwrap();
            while is_done.recv_timeout(Duration::from_millis(pause))
                == Err(RecvTimeoutError::Timeout)
            {
                // It fails once the client has closed the connection.
                let _ = stream.write_all(b"\x06");
            }
        });
        // The agent never completes its answer, so only the limit ends this call.
        let error = client().timeout(LIMIT).members(addr).unwrap_err();
        assert!(error.to_string().contains("no complete answer within 200ms: "), "{error}");
        drop(done);
        agent.join().unwrap();
    }
    let error = client().timeout(Duration::ZERO).members(([127, 0, 0, 1], 1).into()).unwrap_err();
    assert!(matches!(error.cause, Cause::TimedOut(Duration::ZERO)), "{error}");
}

#[test]
fn another_protocol_is_noticed_at_its_first_byte() {
    test_support::watch();
    let (listener, addr) = test_support::listener();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(b"220 mail.example.org ESMTP\r\n").unwrap();
        // The connection stays open until the client has an error.
        stream
    });
    let error = client().members(addr).unwrap_err();
    assert_eq!(error.to_string(), format!("{addr}: {NOT_GOSSIP}"));
    drop(server.join().unwrap());
}

#[test]
fn an_endless_answer_is_an_error() {
    test_support::watch();
    let (listener, addr) = test_support::listener();
    let agent = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        while stream.write_all(&[6; 1 << 10]).is_ok() {}
    });
    let error = client().members(addr).unwrap_err();
    assert_eq!(error.to_string(), format!("{addr}: malformed answer: it is longer than 20 MiB"));
    agent.join().unwrap();
}

#[test]
fn the_number_of_members_is_limited() {
    let claim = |nodes: u32| {
        [b"\x06\x83\xa4Join\xc2\xa5Nodes\xce", &nodes.to_be_bytes()[..], b"\xacUserStateLen\0"]
            .concat()
    };
    // The members themselves are missing.
    check(&client(), &[&claim(100_000)], "malformed answer: it is cut short or damaged");
    check(&client(), &[&claim(100_001)], "malformed answer: it has more than 100,000 members");
}

/// Creates a client with a time limit that only a failing test reaches.
fn client() -> Client {
    Client::new().timeout(Duration::from_secs(60))
}

fn with_keys(keys: &[&str]) -> Client {
    client().keyring(Keyring::new(keys).unwrap())
}

/// Asks an agent that sends these answers, one on each connection, and returns the requests.
#[track_caller]
fn check(client: &Client, answers: &[&[u8]], expect: &str) -> Vec<Vec<u8>> {
    let agent = Agent::start(answers);
    match client.members(agent.addr) {
        Ok(members) => assert_eq!(members.iter().map(shown).collect::<String>(), expect),
        Err(error) => assert_eq!(error.to_string(), format!("{}: {expect}", agent.addr)),
    }
    agent.end()
}

fn shown(member: &Member) -> String {
    let Member { name, addr, port, state, incarnation, .. } = member;
    let tags = member.tags().into_iter();
    let tags = tags.map(|(tag, value)| format!(" {}={}", tag.escape_ascii(), value.escape_ascii()));
    let name = name.escape_ascii();
    format!("\n{name} {addr}:{port} {state} {incarnation}{}", tags.collect::<String>())
}

/// Sends each answer on a connection of its own.
struct Agent {
    addr: SocketAddr,
    thread: JoinHandle<Vec<Vec<u8>>>,
}

impl Agent {
    fn start(answers: &[&[u8]]) -> Self {
        test_support::watch();
        let (listener, addr) = test_support::listener();
        let answers: Vec<_> = answers.iter().map(|answer| answer.to_vec()).collect();
        let answer = move |bytes: &Vec<u8>| send(&listener, bytes);
        Self { addr, thread: thread::spawn(move || answers.iter().map(answer).collect()) }
    }

    /// Waits until all answers are sent, and returns the requests.
    fn end(self) -> Vec<Vec<u8>> {
        test_support::watch();
        self.thread.join().unwrap()
    }
}

fn send(listener: &TcpListener, answer: &[u8]) -> Vec<u8> {
    let (mut stream, _): (TcpStream, _) = listener.accept().unwrap();
    let mut request = Vec::new();
    stream.read_to_end(&mut request).unwrap();
    stream.write_all(answer).unwrap();
    request
}
