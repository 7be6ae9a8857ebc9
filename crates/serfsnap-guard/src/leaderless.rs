//! Reads the members of a Nomad server whose API refuses every token.
//!
//! Nomad keeps tokens in Raft, and a restarted server applies its log only when it has a leader. It has no recovery
//! token. But its gossip port lists the members for anyone with the key, and Nomad 1.6 joins without a token.

use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use agent_client::gossip::{self, State};
use agent_client::members::{Member, Status};
use cluster_recovery::read::Settings;
use serfsnap_files::failure::{Cause, Failure};
use serfsnap_files::layout;

use super::agent_info::AgentInfo;
use super::api::tags;
use super::config::is_true;
use super::keys::Keys;

/// A node id has 36 bytes.
const MAX_ID_BYTES: u64 = 128;

/// Asks the gossip port of the server. `last` is what the server said before, and `recorded` its address on record.
///
/// The node id proves that the answer comes from this server. `locate_files` corrects the path to it for a sidecar.
pub(crate) fn info(
    last: Option<&AgentInfo>,
    config: Option<&Settings>,
    recorded: Option<SocketAddr>,
    keys: &Keys,
    locate_files: impl FnOnce(&mut AgentInfo),
) -> Result<AgentInfo, Cause> {
    let known = last.cloned().or_else(|| config.map(configured)).ok_or(
        "give its configuration with --config, so that the guard can ask its gossip port instead",
    )?;
    // Encryption may have been switched on with the restart, so the keyring file decides.
    let mut info = AgentInfo {
        is_encrypted: None,
        has_leader: Some(false),
        raft_servers: Vec::new(),
        applied_index: None,
        ..known
    };
    locate_files(&mut info);
    let id = node_id(info.data_dir.as_deref()).or_else(|why| info.id.take().ok_or(why))?;
    let client = keys.client(&info)?;
    let addrs = [info.gossip.local_addr, config.and_then(bound), recorded];
    let mut why = "its gossip address is unknown".to_owned();
    for addr in addrs.into_iter().flatten() {
        let members: Vec<_> = match client.members(addr) {
            Ok(members) => members.iter().map(as_listed).collect(),
            Err(error) => {
                why = error.to_string();
                continue;
            }
        };
        let is_own =
            |member: &&Member| member.status == Status::Alive && member.tags.get("id") == Some(&id);
        let mut own = members.iter().filter(is_own);
        // Only the node that answers a ping for this name is the server itself. Others merely list it.
        if let Some(own) = own.find(|own| client.ping(addr, &own.name).is_ok()) {
            info.name.clone_from(&own.name);
            info.gossip.local_addr = Some(addr);
            return Ok(AgentInfo { id: Some(id), gossiped: Some(members), ..info });
        }
        why = format!("{addr} is the gossip port of another agent");
    }
    Err(format!("its gossip port cannot be asked instead: {why}").into())
}

/// Returns what the configuration says about the server.
fn configured(config: &Settings) -> AgentInfo {
    let of_server = config.text("server.data_dir").map(PathBuf::from);
    let mut info = AgentInfo::nomad_server(config.text("data_dir").map(Path::new), of_server);
    info.has_acls = true;
    info.gossip.rejoin_after_leave = is_true(config.text("server.rejoin_after_leave"));
    info
}

/// Returns where the gossip port listens. Without an address, it listens on all, and a template cannot be evaluated.
fn bound(config: &Settings) -> Option<SocketAddr> {
    let port =
        config.text("ports.serf").and_then(|port| port.parse().ok()).unwrap_or(layout::NOMAD_PORT);
    let host = config.text("addresses.serf").or(config.text("bind_addr")).unwrap_or("0.0.0.0");
    let ip: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
    Some(SocketAddr::new(if ip.is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { ip }, port))
}

fn node_id(data_dir: Option<&Path>) -> Result<String, Cause> {
    let path = data_dir.ok_or("its configuration has no `data_dir`")?.join(layout::NODE_ID);
    let mut id = String::new();
    match File::open(&path).and_then(|file| file.take(MAX_ID_BYTES).read_to_string(&mut id)) {
        Ok(_) => Ok(id.trim().to_ascii_lowercase()),
        Err(error) => Err(Failure::at(path, error).context("cannot be read").into()),
    }
}

/// Converts a member of the answer of a gossip port to what the API would list.
fn as_listed(member: &gossip::Member) -> Member {
    let status = match member.state {
        State::Alive | State::Suspect => Status::Alive,
        State::Left => Status::Left,
        _ => Status::Failed,
    };
    let addr = SocketAddr::new(member.addr, member.port).to_string().into_bytes();
    Member { name: member.name.clone(), addr: Some(addr), status, tags: tags(member) }
}
