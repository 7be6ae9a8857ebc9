//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::Duration;

use agent_client::{consul, gossip, http, members, nomad, rpc};

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn options(options: http::Options, text: String, path: PathBuf, time: Duration) {
    gives::<http::Options>(http::Options::new("127.0.0.1:8500"));
    let options = options.addr(text.clone()).token(text.clone()).ca_file(path.clone());
    let options = options.ca_path(path.clone()).client_cert(path.clone(), path);
    gives::<http::Options>(options.server_name(text).skip_verify(true).timeout(time));
    gives::<Result<http::Options, http::OptionsError>>(consul::options_from_env());
    gives::<Result<http::Options, http::OptionsError>>(nomad::options_from_env());
}

fn consul_client(client: &consul::Client, options: &http::Options) {
    gives::<Result<consul::Client, http::OptionsError>>(consul::Client::new(options));
    gives::<Result<consul::Client, http::OptionsError>>(consul::Client::from_env());
    gives::<Result<consul::Members, http::Error>>(client.members(consul::Pool::Lan));
    gives::<Result<consul::Agent, http::Error>>(client.agent());
    gives::<Result<(), http::Error>>(client.join("127.0.0.1:8301", consul::Pool::Wan));
    gives::<Result<Vec<consul::Node>, http::Error>>(client.nodes());
    gives::<Result<Vec<http::RaftServer>, http::Error>>(client.raft_servers());
}

fn consul_answers(members: consul::Members, agent: consul::Agent, node: consul::Node) {
    gives::<(Vec<members::Member>, bool)>((members.members, members.is_filtered));
    gives::<[String; 3]>([agent.name, agent.id, agent.datacenter]);
    gives::<(bool, Option<PathBuf>, Option<bool>)>((
        agent.is_server,
        agent.data_dir,
        agent.is_encrypted,
    ));
    gives::<[Option<String>; 2]>([agent.segment, agent.partition]);
    gives::<[String; 4]>([node.id, node.name, node.address, node.datacenter]);
}

fn nomad_client(client: &nomad::Client, options: &http::Options, agent: nomad::Agent) {
    gives::<Result<nomad::Client, http::OptionsError>>(nomad::Client::new(options));
    gives::<Result<nomad::Client, http::OptionsError>>(nomad::Client::from_env());
    gives::<Result<Vec<members::Member>, http::Error>>(client.members());
    gives::<Result<nomad::Agent, http::Error>>(client.agent());
    gives::<Result<(), http::Error>>(client.join("127.0.0.1:4648"));
    gives::<Result<Vec<http::RaftServer>, http::Error>>(client.raft_servers());
    gives::<[Option<String>; 2]>([agent.name, agent.id]);
    gives::<[String; 2]>([agent.region, agent.datacenter]);
    gives::<(Option<PathBuf>, Option<bool>)>((agent.data_dir, agent.is_encrypted));
}

fn raft(server: http::RaftServer) {
    gives::<Option<IpAddr>>(server.ip());
    gives::<[String; 2]>([server.id, server.address]);
}

fn http_errors(error: http::Error) {
    gives::<String>(error.request);
    match error.cause {
        http::Cause::TimedOut(time) => gives::<Duration>(time),
        http::Cause::Io(error) => gives::<io::Error>(error),
        http::Cause::Forbidden { right, text } => gives::<(&'static str, String)>((right, text)),
        http::Cause::Status { status, text } => gives::<(u16, String)>((status.as_u16(), text)),
        http::Cause::Tls(text)
        | http::Cause::TooManyRequests(text)
        | http::Cause::Redirected(text)
        | http::Cause::NotJoined(text)
        | http::Cause::Malformed(text) => gives::<String>(text),
        http::Cause::Refused
        | http::Cause::CutShort
        | http::Cause::NotHttp
        | http::Cause::HttpsNeeded
        | http::Cause::NotHttps
        | http::Cause::NoMembers
        | http::Cause::TooLong
        | _ => {}
    }
}

fn options_errors(error: http::OptionsError) {
    match error {
        http::OptionsError::Address(text) | http::OptionsError::ServerName(text) => {
            gives::<String>(text);
        }
        http::OptionsError::Variable { name, expected } => {
            gives::<(String, &'static str)>((name, expected));
        }
        http::OptionsError::File { path, why } => gives::<(PathBuf, String)>((path, why)),
        http::OptionsError::Token
        | http::OptionsError::HalfClientCert
        | http::OptionsError::NoSystemRoots
        | _ => {}
    }
}

fn gossip_client(keyring: gossip::Keyring, label: Vec<u8>, addr: SocketAddr, stream: TcpStream) {
    gives::<Result<gossip::Keyring, gossip::KeyringError>>(gossip::Keyring::new(["a2V5"]));
    gives::<Result<gossip::Keyring, gossip::KeyringError>>(gossip::Keyring::read_file("keyring"));
    gives::<Result<gossip::Keyring, gossip::KeyringError>>(gossip::Keyring::read(&label[..]));
    let client = gossip::Client::new().keyring(keyring).label(label).timeout(Duration::ZERO);
    gives::<Result<Vec<gossip::Member>, gossip::Error>>(client.members(addr));
    gives::<Result<Option<gossip::Member>, gossip::Error>>(client.identify(addr, stream));
}

fn gossip_member(member: gossip::Member) {
    gives::<Option<&[u8]>>(member.tag("role"));
    gives::<BTreeMap<&[u8], &[u8]>>(member.tags());
    gives::<(IpAddr, u16, bool, u32)>((
        member.addr,
        member.port,
        member.was_removed,
        member.incarnation,
    ));
    gives::<[Vec<u8>; 2]>([member.name, member.meta]);
    let gossip::ProtocolVersions { min, max, current, .. } = member.gossip_protocol;
    gives::<[u8; 3]>([min, max, current]);
    gives::<gossip::ProtocolVersions>(member.serf_protocol);
    match member.state {
        gossip::State::Alive
        | gossip::State::Suspect
        | gossip::State::Dead
        | gossip::State::Left
        | _ => {}
    }
}

fn gossip_errors(error: gossip::Error, keyring: gossip::KeyringError) {
    gives::<SocketAddr>(error.addr);
    match error.cause {
        gossip::Cause::TimedOut(time) => gives::<Duration>(time),
        gossip::Cause::Io(error) => gives::<io::Error>(error),
        gossip::Cause::Rejected(text) => gives::<String>(text),
        gossip::Cause::Malformed(text) => gives::<&'static str>(text),
        gossip::Cause::Refused
        | gossip::Cause::NoAnswer
        | gossip::Cause::NotGossip
        | gossip::Cause::KeyNeeded
        | gossip::Cause::WrongKey
        | gossip::Cause::NotEncrypted
        | gossip::Cause::LabelTooLong
        | gossip::Cause::NoRandomNumbers
        | _ => {}
    }
    match keyring {
        gossip::KeyringError::Io(error) => gives::<io::Error>(error),
        gossip::KeyringError::InvalidKey { number } => gives::<usize>(number),
        gossip::KeyringError::WithPath { path, error } => {
            gives::<(PathBuf, Box<gossip::KeyringError>)>((path, error));
        }
        gossip::KeyringError::NotAKeyring | gossip::KeyringError::Empty | _ => {}
    }
}

fn member_lists(json: &[u8], tags: &mut members::Tags) {
    gives::<Vec<u8>>(members::host_port("127.0.0.1", 8301));
    gives::<Result<members::List, members::ParseError>>(members::parse_json(json));
    gives::<members::Status>(members::Status::parse("alive"));
    tags.add("role", "consul");
    gives::<Option<&str>>(tags.get("role"));
    let status = members::Status::Alive;
    gives::<bool>(status.is_reachable());
    let tags = members::Tags::default();
    let member = members::Member { name: Vec::new(), addr: Some(Vec::new()), status, tags };
    gives::<Option<SocketAddr>>(member.socket_addr());
    gives::<members::List>(members::List { members: vec![member], product: None });
}

fn member_words(status: members::Status, product: members::Product, error: members::ParseError) {
    match status {
        members::Status::Other(text) => gives::<String>(text),
        members::Status::Alive
        | members::Status::Leaving
        | members::Status::Left
        | members::Status::Failed => {}
    }
    match product {
        members::Product::Consul | members::Product::Nomad | members::Product::Serf => {}
    }
    match error {
        members::ParseError::NotUtf8 { line } => gives::<usize>(line),
        members::ParseError::Syntax { line, column } => gives::<[usize; 2]>([line, column]),
        members::ParseError::Incomplete { number, name, field } => {
            gives::<(usize, String, &'static str)>((number, name, field));
        }
        members::ParseError::NoMembers
        | members::ParseError::Event
        | members::ParseError::Catalog
        | _ => {}
    }
}

fn rpc_client(client: &mut rpc::Client, key: Option<String>, time: Duration) {
    gives::<Result<rpc::Client, rpc::Error>>(rpc::Client::connect("127.0.0.1:7373", key, time));
    gives::<Result<TcpStream, rpc::Error>>(rpc::open("127.0.0.1:7373"));
    gives::<Result<Vec<members::Member>, rpc::Error>>(client.members());
    gives::<Result<rpc::Stats, rpc::Error>>(client.stats());
    gives::<Result<bool, rpc::Error>>(client.is_leaving(b"web-1"));
    gives::<Result<u64, rpc::Error>>(client.join(&["127.0.0.1:7946"]));
    gives::<Result<(), rpc::Error>>(client.subscribe());
    gives::<Result<Option<(rpc::Change, Vec<members::Member>)>, rpc::Error>>(
        client.next_change(time),
    );
}

fn rpc_protocol(protocol: &mut rpc::Protocol, key: Option<String>) {
    gives::<[rpc::Protocol; 2]>([rpc::Protocol::new(key.clone()), rpc::Protocol::following(key)]);
    gives::<&mut [u8]>(protocol.space());
    protocol.filled(1);
    gives::<Vec<u8>>(protocol.take_output());
    protocol.request_members();
    protocol.request_events();
    protocol.request_join(&["127.0.0.1:7946"]);
    protocol.request_stats(Some("web-1"));
    gives::<[bool; 2]>([protocol.awaits_members(), protocol.awaits_stats()]);
    gives::<[bool; 2]>([protocol.is_subscribed(), protocol.awaits_anything()]);
    gives::<Result<Option<rpc::Incoming>, rpc::Error>>(protocol.poll());
}

fn rpc_messages(incoming: rpc::Incoming, stats: rpc::Stats) {
    match incoming {
        rpc::Incoming::Members(members) | rpc::Incoming::Own(members) => {
            gives::<Vec<members::Member>>(members);
        }
        rpc::Incoming::Stats(stats) => gives::<rpc::Stats>(stats),
        rpc::Incoming::Joined(joined) => gives::<Result<u64, String>>(joined),
        rpc::Incoming::Changed(change, members) => {
            gives::<(rpc::Change, Vec<members::Member>)>((change, members));
        }
        rpc::Incoming::User(time) | rpc::Incoming::Query(time) => gives::<u64>(time),
        rpc::Incoming::Subscribed | rpc::Incoming::Other | _ => {}
    }
    gives::<(Vec<u8>, bool)>((stats.node, stats.is_encrypted));
    gives::<[u64; 3]>([stats.member_time, stats.event_time, stats.query_time]);
}

fn rpc_words(change: rpc::Change, error: rpc::Error) {
    gives::<Option<rpc::Change>>(rpc::Change::parse(b"member-join"));
    gives::<bool>(change.is_alive());
    match change {
        rpc::Change::Join
        | rpc::Change::Update
        | rpc::Change::Failed
        | rpc::Change::Leave
        | rpc::Change::Reap => {}
    }
    match error {
        rpc::Error::Refused { command, error } => gives::<(&'static str, String)>((command, error)),
        rpc::Error::Silent(time) => gives::<Duration>(time),
        rpc::Error::NotJoined(text) | rpc::Error::Garbled(text) | rpc::Error::Io(text) => {
            gives::<String>(text);
        }
        rpc::Error::TooManyEvents | rpc::Error::TooLong | rpc::Error::Closed | _ => {}
    }
}

fn addresses_of_other_systems(error: http::OptionsError) {
    if let http::OptionsError::NoUnixSockets(path) = error {
        gives::<PathBuf>(path);
    }
}

fn further_options(options: http::Options, other: http::Options, path: &std::path::Path) {
    let options = options.or_token_file(path).basic_auth("user", "password");
    let options: http::Options = options.server_name_from(path).keep_connection().or(other);
    gives::<bool>(options.is_https());
    gives::<Result<http::Options, http::OptionsError>>(options.token_file(path));
    gives::<http::Cause>(http::Cause::Options(http::OptionsError::NoPort(String::new())));
}

fn health_of_agents(consul: &consul::Client, nomad: &nomad::Client, pool: consul::Pool) {
    type Answers<T> = [Result<T, http::Error>; 2];
    gives::<Answers<Option<u64>>>([consul.member_time(pool), nomad.member_time()]);
    gives::<Answers<agent_client::raft::Status>>([consul.raft_status(), nomad.raft_status()]);
    gives::<Answers<bool>>([consul.has_leader(), consul.servers_know_token()]);
    gives::<[u64; 2]>([consul.connections(), nomad.connections()]);
}

fn settings_of_agents(consul: consul::Agent, nomad: nomad::Agent) {
    gives::<[http::Gossip; 3]>([consul.lan, consul.wan, nomad.gossip]);
    gives::<[http::Raft; 2]>([consul.raft, nomad.raft]);
    gives::<[bool; 3]>([consul.has_acls, consul.uses_mesh_gateways, nomad.has_acls]);
    gives::<Option<PathBuf>>(nomad.server_data_dir);
}

fn statistics(gossip: http::Gossip, counts: &http::Counts, raft: http::Raft) {
    gives::<(http::Counts, Option<SocketAddr>)>((gossip.counts, gossip.local_addr));
    gives::<(Vec<String>, Option<Duration>)>((gossip.retry_join, gossip.reconnect_timeout));
    gives::<[bool; 2]>([gossip.rejoin_after_leave, gossip.leave_on_terminate]);
    gives::<[bool; 2]>([gossip.sends_unencrypted, gossip.accepts_unencrypted]);
    gives::<[Option<u64>; 3]>([counts.members, counts.failed, counts.left]);
    gives::<[Option<u64>; 2]>([counts.servers, counts.member_time]);
    gives::<(Option<bool>, Vec<http::RaftServer>)>((raft.has_leader, raft.servers));
}

fn gossip_answers(client: gossip::Client, addr: SocketAddr, answer: gossip::Answer) {
    let client: gossip::Client = client.send_unencrypted(true).accept_unencrypted(true);
    gives::<Result<gossip::Answer, gossip::Error>>(client.ask(addr));
    gives::<Result<gossip::Answer<u8>, gossip::Error>>(client.ask_with(addr, |_| 0));
    gives::<Result<(), gossip::Error>>(client.ping(addr, b"web-1"));
    gives::<Vec<gossip::Member>>(answer.members);
    gives::<[Vec<Vec<u8>>; 2]>([answer.left, answer.failed]);
}

fn raft_client(options: &http::Options, addr: SocketAddr, group: agent_client::raft::Group<'_>) {
    use agent_client::raft::{Client, Error, Group, Status};
    match group {
        Group::Consul(area) | Group::Nomad(area) => gives::<&str>(area),
    }
    let client = Client::new(options);
    gives::<Result<Status, Error>>(client.ask_rpc(addr, group));
    gives::<Result<Status, Error>>(client.ask_http(addr.ip(), group));
}

fn raft_answers(status: agent_client::raft::Status, addr: SocketAddr, error: http::Error) {
    use agent_client::raft::Error;
    gives::<(Option<String>, Vec<String>)>((status.leader, status.peers));
    gives::<[Error; 2]>([Error::Options(http::OptionsError::Token), Error::Http(error)]);
    gives::<[Error; 2]>([Error::Closed(addr), Error::Rpc(addr, io::ErrorKind::Other.into())]);
}

fn rights_to_join(consul: &consul::Client, nomad: &nomad::Client, pool: consul::Pool) {
    use nomad::JoinRight;
    fn is_plain<T: Copy + std::fmt::Debug + Eq>() {}
    gives::<Result<(), http::Error>>(consul.check_join_right(pool));
    gives::<Result<JoinRight, http::Error>>(nomad.join_right());
    gives::<[JoinRight; 3]>([JoinRight::Anyone, JoinRight::Deprecated, JoinRight::Token]);
    is_plain::<JoinRight>();
}

fn boxed_rpc_errors(error: rpc::Error) {
    gives::<Box<dyn std::error::Error + Send + Sync>>(error.into());
}

fn raft_indexes(client: &agent_client::raft::Client, addr: SocketAddr, raft: &http::Raft) {
    use agent_client::raft::{Error, Group};
    gives::<Result<u64, Error>>(client.ask_last_index(addr, Group::Nomad("global")));
    gives::<Option<u64>>(raft.applied_index);
}
