//! Requests over the RPC to servers on loopback that answer as an agent of Serf, or in other ways.

use std::io::{Read, Write};
use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use agent_client::rpc::{Client, Error};

/// The time limit where an answer is expected.
const LONG: Duration = Duration::from_secs(60);

/// Starts a server that sends each answer after it has received something, and then waits for the end.
fn server(answers: Vec<Vec<u8>>) -> SocketAddr {
    test_support::watch();
    let (listener, addr) = test_support::listener();
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        for answer in answers {
            let _ = stream.read(&mut [0; 4096]).unwrap();
            stream.write_all(&answer).unwrap();
        }
        // The client may close the connection with unread data.
        let _ = stream.read_to_end(&mut Vec::new());
    });
    addr
}

fn connect(addr: SocketAddr, timeout: Duration) -> Result<Client, Error> {
    Client::connect(&addr.to_string(), None, timeout)
}

/// Returns a header, followed by a body.
fn answer(seq: u8, error: &str, body: &[u8]) -> Vec<u8> {
    let len = 0xa0 | u8::try_from(error.len()).unwrap();
    [b"\x82\xa5Error", &[len][..], error.as_bytes(), b"\xa3Seq", &[seq], body].concat()
}

#[test]
fn each_request_gets_its_answer() {
    let members = b"\x81\xa7Members\x91\x84\xa4Name\xa2w\xff\xa4Addr\xc4\x04\x0a\0\0\x01\
        \xa4Port\x07\xa4Tags\x82\xa4role\xa3web\xa5other\xa1x";
    let event = b"\x82\xa5Event\xacmember-leave\xa7Members\x91\x82\xa4Name\xa1a\xa6Status\xa4left";
    let addr = server(vec![
        answer(0, "", b""),
        answer(1, "", b""),
        // An event arrives before the answer.
        [answer(1, "", event), answer(2, "", members)].concat(),
        answer(3, "", b"\x81\xa3Num\x02"),
        answer(4, "nobody there", b"\x81\xa3Num\0"),
        answer(5, "", members),
    ]);
    let mut client = connect(addr, LONG).unwrap();
    client.subscribe().unwrap();
    let list = client.members().unwrap();
    assert_eq!((&list[0].name[..], list[0].tags.get("role")), (&b"w\xff"[..], Some("web")));
    assert_eq!(list[0].socket_addr(), Some("10.0.0.1:7".parse().unwrap()));
    assert_eq!(client.join(&["10.0.0.2:7946", "10.0.0.3:7946"]), Ok(2));
    assert_eq!(client.join(&["10.0.0.4:7946"]), Err(Error::NotJoined("nobody there".to_owned())));
    assert_eq!(client.members().unwrap(), list, "the connection is still good");
    let (change, members) = client.next_change(LONG).unwrap().unwrap();
    assert_eq!((format!("{change:?}"), &members[0].name[..]), ("Leave".to_owned(), &b"a"[..]));
    assert_eq!(client.next_change(Duration::from_millis(1)), Ok(None));
}

#[test]
fn errors_say_what_is_wrong() {
    let check = |answers, expect: &str| {
        let error = connect(server(answers), LONG).and_then(|mut client| client.members());
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expect), "{error}");
    };
    let needed = answer(1, "Authentication required", b"");
    check(vec![answer(0, "", b""), needed], "give the RPC key of the agent");
    check(vec![b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()], "this is not Serf's RPC");
    let silent = connect(server(Vec::new()), Duration::from_millis(10)).unwrap_err();
    assert_eq!(silent, Error::Silent(Duration::from_millis(10)));
}
