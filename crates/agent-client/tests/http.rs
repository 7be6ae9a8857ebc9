//! Requests over HTTP to servers on loopback that answer as agents do, or in other ways.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use agent_client::consul::{self, Pool};
use agent_client::http::{Cause, Error, Options, OptionsError};
use agent_client::members::Status;
use agent_client::nomad;
use agent_client::raft::{self, Group};
use test_support::temporary;

/// The time limit where an answer is expected.
const LONG: Duration = Duration::from_secs(30);

const MEMBERS: &str = r#"[{"Name":"s1","Addr":"10.0.0.1","Port":8301,"Status":4,
    "Tags":{"role":"consul","dc":"dc1","id":"1-2","build":"1.17.0"}}]"#;

/// What a server does after it has received a request.
enum Reply {
    /// Sends this text and closes the connection.
    Send(String),
    /// Sends this text, and then nothing more.
    Stall(String),
    /// Sends this text, and then spaces forever.
    Endless(String),
}

/// Starts a server for one request, which it passes on.
fn server(reply: Reply) -> (SocketAddr, Receiver<String>) {
    test_support::watch();
    let (listener, addr) = test_support::listener();
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let request = serve(stream, reply);
        let _ = sender.send(request);
    });
    (addr, receiver)
}

/// Replies to a request, and returns it.
fn serve(mut stream: impl Read + Write, reply: Reply) -> String {
    let (mut request, mut chunk) = (Vec::new(), [0; 4096]);
    while !request.ends_with(b"\r\n\r\n") {
        match stream.read(&mut chunk) {
            Ok(read @ 1..) => request.extend_from_slice(&chunk[..read]),
            // A client that begins TLS waits for an answer.
            _ => break,
        }
        if request.starts_with(b"\x16\x03") {
            break;
        }
    }
    // The client may have closed the connection.
    match reply {
        Reply::Send(text) => drop(stream.write_all(text.as_bytes())),
        Reply::Stall(text) => {
            let _ = stream.write_all(text.as_bytes());
            let _ = stream.read_to_end(&mut Vec::new());
        }
        Reply::Endless(text) => {
            let _ = stream.write_all(text.as_bytes());
            while stream.write_all(&[b' '; 1 << 12]).is_ok() {}
        }
    }
    String::from_utf8_lossy(&request).into_owned()
}

fn http(status: &str, headers: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n{headers}\r\n{body}", body.len())
}

fn options(addr: &(impl ToString + ?Sized)) -> Options {
    Options::new(addr.to_string()).token("secret").timeout(LONG)
}

/// Requests the members from a server with this reply.
fn members(reply: Reply) -> Result<consul::Members, Error> {
    consul::Client::new(&options(&server(reply).0)).unwrap().members(Pool::Lan)
}

#[test]
fn consul_lists_members() {
    let header = "X-Consul-Results-Filtered-By-ACLs: true\r\n";
    let (addr, request) = server(Reply::Send(http("200 OK", header, MEMBERS)));
    let list = consul::Client::new(&options(&addr)).unwrap().members(Pool::Wan).unwrap();
    assert!(list.is_filtered);
    let [member] = &list.members[..] else { panic!("{list:?}") };
    assert_eq!((&member.name[..], &member.status), (&b"s1"[..], &Status::Failed));
    assert_eq!(
        ["id", "dc", "role"].map(|tag| member.tags.get(tag).unwrap()),
        ["1-2", "dc1", "consul"]
    );
    let request = request.recv_timeout(test_support::TIMEOUT).unwrap().to_lowercase();
    assert!(request.starts_with("get /v1/agent/members?wan=1 http/1.1\r\n"), "{request}");
    assert!(request.contains("x-consul-token: secret\r\n"), "{request}");
}

#[test]
fn consul_joins() {
    let join = |reply| {
        let (addr, request) = server(Reply::Send(reply));
        let joined = consul::Client::new(&options(&addr)).unwrap().join("[::1]:8301", Pool::Lan);
        (joined, request.recv_timeout(test_support::TIMEOUT).unwrap())
    };
    let (joined, request) = join(http("200 OK", "", ""));
    joined.unwrap();
    assert!(request.starts_with("PUT /v1/agent/join/%5B::1%5D:8301 HTTP/1.1\r\n"), "{request}");
    let why = "1 error occurred:\n\t* Member 's1' part of wrong datacenter 'dc2'\n";
    let cause = join(http("500 Internal Server Error", "", why)).0.unwrap_err().cause;
    let Cause::NotJoined(why) = cause else { panic!("{cause:?}") };
    assert_eq!(why, "1 error occurred: * Member 's1' part of wrong datacenter 'dc2'");
}

#[test]
fn nomad_joins_only_if_it_says_so() {
    let join = |body: &str| {
        let (addr, request) = server(Reply::Send(http("200 OK", "", body)));
        let joined = nomad::Client::new(&options(&addr)).unwrap().join("10.0.0.2:4648");
        let request = request.recv_timeout(test_support::TIMEOUT).unwrap();
        assert!(request.starts_with("PUT /v1/agent/join?address=10.0.0.2:4648 "), "{request}");
        assert!(request.to_lowercase().contains("x-nomad-token: secret\r\n"), "{request}");
        joined
    };
    join(r#"{"error":"","num_joined":1}"#).unwrap();
    let error = join(r#"{"error":"no route","num_joined":0}"#).unwrap_err();
    assert!(matches!(&error.cause, Cause::NotJoined(why) if why == "no route"), "{error}");
}

#[test]
fn nomad_lists_members_and_describes_itself() {
    let list = r#"{"ServerName":"s1","ServerRegion":"global","ServerDC":"dc1","Members":[{"Name":"s1.global",
        "Addr":"10.0.0.1","Port":4648,"Tags":{"role":"nomad","id":"1-2","region":"global"},"Status":"leaving"}]}"#;
    let (addr, _request) = server(Reply::Send(http("200 OK", "", list)));
    let members = nomad::Client::new(&options(&addr)).unwrap().members().unwrap();
    assert_eq!((&members[0].status, members[0].tags.get("id")), (&Status::Leaving, Some("1-2")));
    let agent = r#"{"config":{"Region":"global","Datacenter":"dc1","DataDir":"/opt/nomad"},
        "member":{"Name":"s1.global","Tags":{"id":"1-2"}},"stats":{"serf":{"encrypted":"true"}}}"#;
    let (addr, _request) = server(Reply::Send(http("200 OK", "", agent)));
    let agent = nomad::Client::new(&options(&addr)).unwrap().agent().unwrap();
    assert_eq!(agent.data_dir.unwrap().to_str(), Some("/opt/nomad"));
    assert_eq!((agent.id.as_deref(), agent.is_encrypted), (Some("1-2"), Some(true)));
    let client = r#"{"config":{"Region":"global","Datacenter":"dc1","DataDir":""},
        "member":{"Name":"","Addr":null,"Tags":null},"stats":{"client":{}}}"#;
    let (addr, _request) = server(Reply::Send(http("200 OK", "", client)));
    let agent = nomad::Client::new(&options(&addr)).unwrap().agent().unwrap();
    assert_eq!(
        (agent.name, agent.id, agent.data_dir, agent.is_encrypted),
        (None, None, None, None)
    );
}

#[test]
fn errors_say_what_to_do() {
    let check = |reply, expect: &str| {
        let error = members(reply).unwrap_err().to_string();
        assert!(error.starts_with("GET http://127.0.0.1:") && error.contains(expect), "{error}");
        assert!(!error.contains("secret"), "{error}");
    };
    let send = |status, headers, body| Reply::Send(http(status, headers, body));
    check(send("403 Forbidden", "", "Permission denied"), "the token needs `node:read`");
    check(send("403 Forbidden", "", "Permission\ndenied\x1b[2J"), "(Permission denied [2J)");
    check(send("429 Too Many Requests", "", "slow down"), "ask less often");
    check(send("500 Internal Server Error", "", "No cluster leader"), "(500): No cluster leader");
    check(send("200 OK", "", "[]"), "the token needs `node:read`");
    check(send("200 OK", "", "null"), "unexpected answer");
    check(send("200 OK", "", "<html>"), "unexpected answer");
    let https = "Client sent an HTTP request to an HTTPS server.\n";
    check(send("400 Bad Request", "", https), "begin its address with https://");
    check(Reply::Send("\x01\x02not http\r\n\r\n".to_owned()), "use the HTTP port");
    check(Reply::Send(String::new()), "closed before the answer was complete");
    let cut = http("200 OK", "", MEMBERS);
    check(Reply::Send(cut[..cut.len() - 1].to_owned()), "closed before the answer was complete");
    check(Reply::Send(cut[..20].to_owned()), "closed before the answer was complete");
}

#[test]
fn the_advice_fits_the_product() {
    let reply = |status, body| options(&server(Reply::Send(http(status, "", body))).0);
    let consul = |status, body| consul::Client::new(&reply(status, body)).unwrap();
    let nomad = |status, body| nomad::Client::new(&reply(status, body)).unwrap();
    let check = |error: Error, expect: &str| {
        assert!(error.to_string().ends_with(expect), "{error}");
    };
    check(
        consul("403 X", "no").raft_servers().unwrap_err(),
        "the token needs `operator:read`; without a leader only the agent's recovery token works",
    );
    check(
        nomad("403 X", "no").raft_servers().unwrap_err(),
        "needs a management token; a server that was restarted refuses every token until it has a leader",
    );
    check(nomad("200 X", r#"{"Members":[]}"#).members().unwrap_err(), "port of a Nomad server");
}

/// Returns a function that gives the token of the next request of one client, or the error.
fn tokens_sent(with: impl FnOnce(Options) -> Options) -> impl Fn() -> String {
    test_support::watch();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let options = with(Options::new(listener.local_addr().unwrap().to_string()));
    let (client, (sender, requests)) = (consul::Client::new(&options).unwrap(), mpsc::channel());
    thread::spawn(move || {
        for stream in listener.incoming() {
            let _ = sender.send(serve(stream.unwrap(), Reply::Send(http("200 OK", "", MEMBERS))));
        }
    });
    move || match client.members(Pool::Lan) {
        Ok(_) => {
            let request = requests.recv_timeout(LONG).unwrap();
            let token = request.lines().find_map(|line| line.strip_prefix("x-consul-token: "));
            token.unwrap_or("none").to_owned()
        }
        Err(error) => error.to_string(),
    }
}

#[test]
fn token_files_are_followed() {
    let (_directory, path) = temporary("token");
    let optional = tokens_sent(|options| options.or_token_file(&path));
    let unused = tokens_sent(|options| options.token("given").or_token_file(&path));
    assert_eq!(optional(), "none");
    std::fs::write(&path, "").unwrap();
    let required = tokens_sent(|options| options.token_file(&path).unwrap());
    let check = |text: Option<&str>, expect: [&str; 2]| {
        let write = |text| std::fs::write(&path, text);
        text.map_or_else(|| std::fs::remove_file(&path), write).unwrap();
        let sent = [required(), optional()];
        assert!(sent[0].contains(expect[0]) && sent[1].contains(expect[1]), "{text:?}: {sent:?}");
        assert_eq!(unused(), "given");
    };
    check(Some(""), ["none"; 2]);
    check(Some("first\n"), ["first"; 2]);
    check(Some("other\n"), ["other"; 2]);
    check(Some(""), ["token: it has become empty", "none"]);
    check(None, ["token: there is no such file", "none"]);
    check(Some("a\nb"), ["token: it is not one line"; 2]);
    check(Some("last"), ["last"; 2]);
}

#[cfg(target_os = "linux")]
#[test]
fn a_token_from_a_pipe_is_kept() {
    use std::os::fd::AsRawFd;

    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(b"piped").unwrap();
    drop(writer);
    let path = format!("/proc/self/fd/{}", reader.as_raw_fd());
    let sent = tokens_sent(|options| options.token_file(path).unwrap());
    assert_eq!([sent(), sent()], ["piped"; 2]);
}

#[test]
fn a_password_goes_to_the_own_agent() {
    let (addr, request) = server(Reply::Send(http("200 OK", "", MEMBERS)));
    let options = options(&addr).basic_auth("user", "secret");
    consul::Client::new(&options).unwrap().members(Pool::Lan).unwrap();
    let request = request.recv_timeout(LONG).unwrap();
    assert!(request.contains("authorization: Basic dXNlcjpzZWNyZXQ=\r\n"), "{request}");
    assert!(!format!("{options:?}").contains("secret"));
}

#[test]
fn a_password_in_the_address_is_sent_and_not_shown() {
    let (addr, request) = server(Reply::Send(http("500 X", "", "")));
    let options = options(&format!("http://user:s%65cret@{addr}")).basic_auth("other", "word");
    let error = nomad::Client::new(&options).unwrap().members().unwrap_err().to_string();
    let request = request.recv_timeout(LONG).unwrap();
    assert!(request.contains("authorization: Basic dXNlcjpzZWNyZXQ=\r\n"), "{request}");
    assert!(error.contains(&format!("http://(hidden)@{addr}/")), "{error}");
    assert!(!format!("{request}{error}{options:?}").contains("cret@"));
}

#[cfg(target_os = "linux")]
#[test]
fn a_long_list_needs_less_memory_than_its_text() {
    const NAME: &str = "a_long_list_needs_less_memory_than_its_text";
    const COUNT: usize = 10_000;
    // The peak is that of a process, so the test runs alone in another one.
    if std::env::var_os(NAME).is_none() {
        let mut command = test_support::command(std::env::current_exe().unwrap());
        let output = command.args(["--exact", NAME]).env(NAME, "1").output().unwrap();
        return assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"), "{output:?}");
    }
    let used_bytes = |field: &str| {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim_end_matches("kB").trim().parse::<usize>().unwrap() << 10
    };
    let member = r#"{"Name":"web-12345.example","Addr":"10.100.100.100","Port":8301,"Tags":{"acls":"1",
        "build":"1.17.0:4e3f428b","dc":"dc1","ft_fs":"1","ft_si":"1","grpc_port":"8502","port":"8300",
        "id":"11111111-2222-4333-8444-555555555555","raft_vsn":"3","role":"consul","segment":"","vsn":"2",
        "vsn_max":"3","vsn_min":"2"},"Status":1,"ProtocolMin":1,"ProtocolMax":5,"ProtocolCur":2,
        "DelegateMin":2,"DelegateMax":5,"DelegateCur":4}"#;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = consul::Client::new(&options(&listener.local_addr().unwrap())).unwrap();
    thread::spawn(move || {
        for (count, stream) in [1, COUNT].into_iter().zip(listener.incoming()) {
            let mut stream = stream.unwrap();
            serve(&mut stream, Reply::Send(format!("HTTP/1.1 200 OK\r\n\r\n[{member}")));
            (1..count).for_each(|_| write!(stream, ",{member}").unwrap());
            stream.write_all(b"]").unwrap();
        }
    });
    // The first request loads the code.
    client.members(Pool::Lan).unwrap();
    let before = used_bytes("VmRSS:");
    assert_eq!(client.members(Pool::Lan).unwrap().members.len(), COUNT);
    let peak = used_bytes("VmHWM:").saturating_sub(before);
    assert!(peak < COUNT * member.len(), "{peak}");
}

#[test]
fn redirects_are_not_followed() {
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/v1/agent/members", other.local_addr().unwrap());
    for status in ["301 Moved Permanently", "302 Found", "307 Temporary Redirect"] {
        let redirect = http(status, &format!("Location: {url}\r\n"), "");
        let cause = members(Reply::Send(redirect)).unwrap_err().cause;
        assert!(matches!(&cause, Cause::Redirected(to) if *to == url), "{cause:?}");
    }
    other.set_nonblocking(true).unwrap();
    assert!(other.accept().is_err(), "the other host was contacted");
}

#[test]
fn proxies_are_not_used() {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", proxy.local_addr().unwrap());
    // The environment of this process cannot be changed safely, so another process repeats a test.
    let mut command = test_support::command(std::env::current_exe().unwrap());
    command.args(["--exact", "consul_lists_members"]);
    for name in ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"] {
        command.env(name, &url);
    }
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"), "{output:?}");
    proxy.set_nonblocking(true).unwrap();
    assert!(proxy.accept().is_err(), "the proxy was contacted");
}

#[test]
fn long_and_slow_answers_have_limits() {
    let endless = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n".to_owned();
    let cause = members(Reply::Endless(endless)).unwrap_err().cause;
    assert!(matches!(cause, Cause::TooLong), "{cause:?}");
    let cause = members(Reply::Endless("HTTP/1.1 200 OK\r\nA: ".to_owned())).unwrap_err().cause;
    assert!(matches!(cause, Cause::NotHttp), "{cause:?}");
    let limit = Duration::from_millis(100);
    for begin in ["", "HTTP/1.1 200 OK\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[{"] {
        let (addr, _request) = server(Reply::Stall(begin.to_owned()));
        let client = consul::Client::new(&options(&addr).timeout(limit)).unwrap();
        let cause = client.members(Pool::Lan).unwrap_err().cause;
        assert!(matches!(cause, Cause::TimedOut(after) if after == limit), "{begin:?}: {cause:?}");
    }
}

#[test]
fn a_port_without_tls_is_reported() {
    let (addr, _request) = server(Reply::Send(http("400 Bad Request", "", "")));
    let client = consul::Client::new(&options(&format!("https://{addr}")).skip_verify(true));
    let cause = client.unwrap().agent().unwrap_err().cause;
    assert!(matches!(cause, Cause::NotHttps), "{cause:?}");
}

#[test]
fn a_closed_port_is_reported() {
    let addr = test_support::closed_port();
    let cause = consul::Client::new(&options(&addr)).unwrap().nodes().unwrap_err().cause;
    assert!(matches!(cause, Cause::Refused), "{cause:?}");
}

#[cfg(unix)]
#[test]
fn unix_sockets_are_used_like_ports() {
    use std::os::unix::net::UnixListener;

    test_support::watch();
    let (_directory, path) = temporary("consul.sock");
    let ask = |timeout| {
        let options = options(&format!("unix://{}", path.display())).timeout(timeout);
        consul::Client::new(&options).unwrap().members(Pool::Lan)
    };
    let error = ask(LONG).unwrap_err();
    assert!(matches!(error.cause, Cause::Io(_)), "{error}");
    let listener = UnixListener::bind(&path).unwrap();
    let server = thread::spawn(move || {
        for reply in [Reply::Send(http("200 OK", "", MEMBERS)), Reply::Stall(String::new())] {
            serve(listener.accept().unwrap().0, reply);
        }
    });
    assert_eq!(ask(LONG).unwrap().members.len(), 1);
    let cause = ask(Duration::from_millis(100)).unwrap_err().cause;
    assert!(matches!(cause, Cause::TimedOut(_)), "{cause:?}");
    server.join().unwrap();
}

#[cfg(windows)]
#[test]
fn unix_sockets_are_refused_with_a_hint() {
    let error = consul::Client::new(&options("unix:///consul.sock")).unwrap_err();
    assert!(error.to_string().contains("use the HTTP port of the agent"), "{error}");
}

#[test]
fn unusable_options_are_reported_before_a_request() {
    let (directory, empty) = temporary("empty.pem");
    std::fs::write(&empty, "").unwrap();
    let check = |options: Options, expect: &str| {
        let error: OptionsError = consul::Client::new(&options).unwrap_err();
        assert!(error.to_string().contains(expect), "{error}");
    };
    let https = || options("https://127.0.0.1:1");
    check(options("ftp://127.0.0.1"), "use host:port, http://host:port");
    check(options("127.0.0.1:1").token("a\nb"), "check for line breaks");
    check(https().ca_file(&empty), "empty.pem: it has no certificate in PEM");
    check(https().ca_file(directory.path().join("none")), "none: ");
    check(https().ca_file("missing.pem"), "missing.pem: there is no such file");
    check(https().ca_path(directory.path()), "empty.pem: it has no certificate in PEM");
    check(https().skip_verify(true).client_cert(&empty, &empty), "no certificate in PEM");
    check(https().skip_verify(true).server_name("a b"), "is not a server name");
    assert!(!format!("{:?}", https()).contains("secret"));
}

#[test]
fn no_token_goes_to_another_server() {
    for group in [Group::Consul("dc1"), Group::Nomad("global")] {
        let (addr, request) = server(Reply::Send(http("500 X", "", "")));
        let own = options(&format!("c:d@127.0.63.9:{}", addr.port())).basic_auth("a", "b");
        raft::Client::new(&own).ask_http(addr.ip(), group).unwrap_err();
        let request = request.recv_timeout(LONG).unwrap();
        assert!(
            request.starts_with("GET /v1/status/leader?stale ") && !request.contains("secret"),
            "{request}"
        );
        assert!(!request.contains("authorization"), "{request}");
    }
}

#[test]
fn answers_of_an_rpc_port_are_read_or_refused() {
    let check = |answer: &[&[u8]], expect: &str| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (addr, answer) = (listener.local_addr().unwrap(), answer.concat());
        let server = thread::spawn(move || {
            let (mut stream, mut request) = (listener.accept().unwrap().0, Vec::new());
            // The client may have closed the connection.
            let _ = stream.write_all(&answer);
            let _ = stream.shutdown(std::net::Shutdown::Write);
            let _ = stream.read_to_end(&mut request);
            request.escape_ascii().to_string()
        });
        let status = raft::Client::new(&options(&addr)).ask_rpc(addr, Group::Consul("dc1"));
        let text = status.map_or_else(|error| error.to_string(), |status| format!("{status:?}"));
        assert!(text.contains(expect), "{text}");
        assert!(!server.join().unwrap().contains("secret"));
    };
    let ok = b"\x82\xa5Error\xa0\xa3Seq\0";
    check(
        &[ok, b"\xa3a:1", ok, b"\x92\xa3a:1\xa3b:1"],
        r#"leader: Some("a:1"), peers: ["a:1", "b:1"]"#,
    );
    check(&[ok, b"\xa0", ok, b"\xc0"], "leader: None, peers: []");
    check(&[b"\x81\xa5Error\xa4busy"], ": busy");
    check(&[ok, b"\xa0"], "the connection was closed");
    check(&[b"HTTP/1.1 400 Bad Request"], "not that of a server");
    check(&[b"\x81\xa1x", &[0x91; 10_000]], "not that of a server");
    check(&[ok, b"\xdb\xff\xff\xff\xff", &vec![b'a'; 100_000]], "too long");
}
