//! Tokens, keys and passwords stay off the network and out of messages.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;

use test_support::{Halves, TIMEOUT, command, skip};

use crate::common::{program, serfsnap, stderr, stdout};

const SECRET: &str = "made-up-secret";
/// The password `me:made-up-secret`, as a request has it.
const BASIC: &str = "bWU6bWFkZS11cC1zZWNyZXQ=";
/// What ends a mock.
const END: &str = "end";
/// The answer of a Serf agent to the handshake, after which a client sends its key.
const HANDSHAKE: &[u8] = b"\x82\xa3Seq\x00\xa5Error\xa0";

/// Runs a command line in the first network, with ADDR replaced by a mock in the network of this `side`.
///
/// Returns whether the mock has received a secret, and what the command has printed.
fn run(halves: &Halves, side: usize, host: Ipv4Addr, variable: &str, line: &str) -> (bool, String) {
    let listener = halves.networks[side].inside(|| TcpListener::bind((host, 0))).unwrap();
    let addr = listener.local_addr().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let mock = thread::spawn(move || serve(&listener));
    let prefix = halves.networks[0].prefix();
    let mut tool = command(&prefix[0]);
    tool.args(&prefix[1..]).args(program::words()).current_dir(directory.path());
    tool.args(line.replace("ADDR", &addr.to_string()).split(' '));
    let value =
        if variable.ends_with("HTTP_AUTH") { format!("me:{SECRET}") } else { SECRET.into() };
    let output = tool.env(variable, value).env("CONSUL_CACERT", "ca.pem").output().unwrap();
    let mut last = halves.networks[side].inside(|| TcpStream::connect(addr)).unwrap();
    last.write_all(END.as_bytes()).unwrap();
    let has_secret = |text: &str| text.contains(SECRET) || text.contains(BASIC);
    let printed = stdout(&output) + &stderr(&output);
    assert!(!has_secret(&printed), "{line}: {printed}");
    (has_secret(&mock.join().unwrap()), printed)
}

/// Refuses each request and quotes it, as a proxy may. Returns all that it has received.
fn serve(listener: &TcpListener) -> String {
    let mut received = String::new();
    loop {
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let read = |stream: &mut TcpStream| {
            let mut bytes = [0; 4096];
            let length = stream.read(&mut bytes).unwrap();
            String::from_utf8_lossy(&bytes[..length]).into_owned()
        };
        let request = read(&mut stream);
        if request == END {
            return received;
        }
        received += &request;
        if !request.contains("handshake") {
            let length = request.len();
            write!(stream, "HTTP/1.1 403 No\r\nContent-Length: {length}\r\n\r\n{request}").unwrap();
        } else if !request.contains(SECRET) {
            stream.write_all(HANDSHAKE).unwrap();
            received += &read(&mut stream);
        }
    }
}

#[test]
fn a_secret_goes_to_another_host_in_clear_only_if_the_address_says_so() {
    let Ok(halves) = Halves::new().map_err(skip) else { return };
    let (far, own) = ((1, Halves::addr(1, 1)), (0, Halves::addr(0, 1)));
    let check = |(side, host), variable, line: &str, is_sent: bool| {
        let (has_secret, printed) = run(&halves, side, host, variable, line);
        assert_eq!(has_secret, is_sent, "{line}: {printed}");
        assert_eq!(printed.contains("was not sent"), !is_sent, "{line}: {printed}");
    };
    for (variable, agent) in [
        ("CONSUL_HTTP_TOKEN", "--consul"),
        ("CONSUL_HTTP_AUTH", "--consul"),
        ("NOMAD_TOKEN", "--nomad"),
    ] {
        let guard = |words| format!("guard --check --state record {agent} {words}");
        check(far, variable, &guard("ADDR"), false);
        check(far, variable, &guard("http://ADDR --ca-file ca.pem"), false);
        check(far, variable, &guard("http://ADDR --tls-server-name server"), false);
        check(far, variable, &guard("http://ADDR"), true);
        check(own, variable, &guard("ADDR"), true);
        check((0, Ipv4Addr::LOCALHOST), variable, &guard("http://ADDR --ca-file ca.pem"), true);
    }
    let guard = |addr| format!("guard --check --state record --serf {addr}");
    check(far, "SERF_RPC_AUTH", &guard("ADDR"), false);
    check(far, "SERF_RPC_AUTH", &guard("tcp://ADDR"), true);
    check(own, "SERF_RPC_AUTH", &guard("ADDR"), true);
    check(far, "SERF_RPC_AUTH", "record --serf-rpc ADDR snapshot", false);
}

#[test]
fn no_message_has_the_password_of_an_address() {
    let directory = tempfile::tempdir().unwrap();
    for addr in
        ["https://me:WORD@127.0.0.1:1", "me:WORD@127.0.0.1:x", "http://127.0.0.1:1/?token=WORD"]
    {
        let addr = addr.replace("WORD", SECRET);
        for (variable, line) in [
            ("CONSUL_HTTP_ADDR", "guard --check --state record --consul"),
            ("NOMAD_ADDR", "guard --check --state record --nomad"),
            ("SERF_RPC_ADDR", "guard --check --state record --serf"),
            ("UNUSED", "guard --check --state record --consul ADDR"),
            ("UNUSED", "guard --check --state record --consul 127.0.0.1:1 --seed=ADDR"),
            ("UNUSED", "record --serf-rpc ADDR snapshot"),
            ("UNUSED", "members ADDR"),
            ("UNUSED", "inspect ADDR"),
        ] {
            let mut tool = serfsnap();
            tool.current_dir(directory.path()).env(variable, &addr);
            let output = tool.args(line.replace("ADDR", &addr).split(' ')).output().unwrap();
            let printed = stdout(&output) + &stderr(&output);
            assert!(printed.contains("(hidden)") && !printed.contains(SECRET), "{line}: {printed}");
        }
    }
}
