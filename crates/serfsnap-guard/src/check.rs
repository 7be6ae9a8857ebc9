//! The self-check: finds out before an outage whether the guard could act in one.
//!
//! The API and the list are checked with each list, and the ids with each change of the record.

pub(crate) mod options;

use std::io::Write;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use agent_client::nomad::JoinRight;
use agent_client::{consul, http, nomad, raft};
use cluster_guard::raft::Report;
use cluster_guard::{Encryption, Pool, Record};
use serfsnap_files::failure::{self, Failure, Outcome};
use serfsnap_files::output::escape::count;
use serfsnap_files::output::stdio::Out;
use serfsnap_files::output::time::now;
use snapshot_engine::Now;

use super::agent::{Agent, Seen};
use super::agent_info::AgentInfo;
use super::api::Api;
use super::health::{Finding, Item};
use super::raft::{last_index, stored_index};
use super::{files, retry_join};

/// How often a running guard checks what costs nothing.
pub(crate) const INTERVAL: Duration = Duration::from_secs(30);
/// How often it checks the token and the Raft port while they work. These checks leave errors in the log of the agent.
const THOROUGH_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// How often a client that has a leader asks for it. The question goes to a server, from thousands of clients.
const LEADER_INTERVAL: Duration = Duration::from_secs(120);

const MAY_JOIN: &str = "the token may join";
const ONLY_WITH_LEADER: &str =
    "the token may join, but a restarted agent refuses it until there is a leader";

/// What the operator lets the guard join without ids.
#[derive(Clone, Copy)]
pub(crate) struct Trusts {
    pub(crate) names: bool,
    pub(crate) seeds: bool,
}

/// Runs `guard --check`. `stored` is the record, or why it cannot be used.
pub(crate) fn run(agent: &Agent, stored: Result<Record, Failure>, trusts: Trusts) -> Outcome {
    agent.health.report(Item::Record, record(stored.as_ref().err().map(Failure::to_string)));
    if let Some(listing) = agent.list(drop) {
        let mut record = stored.unwrap_or_default();
        record.update(Now { wall: now(), ..Now::default() }, &listing.list);
        agent.health.report(Item::Ids, ids(agent, &record, trusts));
        Checker { asks_members: true, ..Checker::default() }.check(agent, true);
    } else {
        let rest = "all other items need the agent's member list".to_owned();
        agent.health.report(Item::List, Finding::NotChecked(rest));
    }
    let (findings, mut out) = (agent.health.findings(), Out::new());
    let written = findings.iter().try_for_each(|(item, finding)| {
        out.say(&format!("{:<8} {:<7} {}", finding.word(), item.word(), finding.text()))
    });
    failure::printed(written.and_then(|()| out.flush()), agent.health.has_failures().into())
}

/// Checks regularly, and thoroughly at each request.
pub(crate) fn repeat(agent: &Agent, requests: &Receiver<()>) {
    let mut checker = Checker::default();
    loop {
        let is_requested = match requests.recv_timeout(INTERVAL) {
            Err(RecvTimeoutError::Disconnected) => return,
            request => request.is_ok(),
        };
        requests.try_iter().for_each(drop);
        if is_requested || agent.health.has_failures() {
            agent.follow_config();
        }
        checker.check(agent, is_requested);
    }
}

/// When the expensive checks ran last.
#[derive(Default)]
pub(crate) struct Checker {
    /// Whether it asks the gossip port for all members, which costs too much for a regular check.
    asks_members: bool,
    thorough: Option<Instant>,
    /// When a client had a leader, and how many servers.
    leader: Option<(Instant, usize)>,
}

impl Checker {
    /// Checks what needs requests of its own. While the agent is down, only that is reported.
    pub(crate) fn check(&mut self, agent: &Agent, is_requested: bool) {
        let (health, seen) = (&agent.health, agent.seen());
        if let Some(info) = seen.info.as_deref().filter(|_| !health.has_failed(Item::Api)) {
            let is_thorough =
                is_requested || self.thorough.is_none_or(|at| at.elapsed() > THOROUGH_INTERVAL);
            if agent.is_https() || health.has_failed(Item::Connect) {
                health.report(Item::Connect, connect(&agent.api));
            }
            health.report(Item::Gossip, gossip(agent, info, &seen, self.asks_members));
            if agent.api.pool() != Pool::Serf || info.snapshot.is_some() {
                health.report(Item::Files, files::check(info));
            }
            if agent.api.pool() == Pool::Consul && !info.is_server {
                health.report(Item::Seeds, seeds(&agent.seeds(), info));
            }
            // Thousands of clients must not ask a server regularly.
            let asks_raft = if info.is_server {
                is_thorough || health.has_failed(Item::Raft)
            } else {
                is_requested && seen.server.is_some() && agent.servers.is_some()
            };
            if asks_raft {
                health.report(Item::Raft, raft(agent, info, &seen));
            }
            let has_leader = info.has_leader.unwrap_or_else(|| self.ask_leader(agent, &seen));
            if is_thorough || health.has_failed(Item::Token) {
                health.report(Item::Token, token(&agent.api, info, has_leader));
            }
            if is_thorough {
                self.thorough = Some(Instant::now());
            }
            health.update(|values| values.last_check = now().0 / 1000);
        }
    }

    fn ask_leader(&mut self, agent: &Agent, seen: &Seen) -> bool {
        let Api::Consul(client, _) = &agent.api else { return false };
        let servers = seen.servers_alive;
        if self.leader.is_none_or(|(at, then)| at.elapsed() > LEADER_INTERVAL || then != servers) {
            // An error means that the client reaches no leader, which is what the metric says.
            let has_leader = servers > 0 && client.current().has_leader().unwrap_or(false);
            self.leader = has_leader.then(|| (Instant::now(), servers));
            agent.health.update(|values| values.has_leader = has_leader);
        }
        self.leader.is_some()
    }
}

/// Returns what follows the advice to join the agent by hand. A client brings no Raft data along, and needs nothing.
pub(crate) fn join_condition(pool: Pool, is_server: bool) -> String {
    let condition = pool.join_condition().filter(|_| is_server);
    condition.map(|text| format!("; {text}")).unwrap_or_default()
}

/// Checks that the record has nodes that may be joined.
pub(crate) fn ids(agent: &Agent, record: &Record, trusts: Trusts) -> Finding {
    let (pool, info) = (agent.api.pool(), agent.seen().info.unwrap_or_default());
    let has_seeds = agent.seeds().iter().any(|entry| retry_join::split(entry).is_ok());
    let servers = record.kept().filter(|node| node.is_server && node.id.is_some()).count();
    let without_id = record.kept().filter(|node| node.id.is_none()).count() as u64;
    // The only server of a cluster needs no other.
    let needs_server = !info.is_server || info.raft_servers.len() > 1 || without_id > 0;
    let condition = join_condition(pool, info.is_server);
    if record.has_left() && !info.gossip.rejoin_after_leave && !has_seeds {
        Finding::Failed(format!(
            "nothing is joined after a leave: join the agent by hand once{condition}"
        ))
    } else if pool == Pool::Serf {
        if trusts.names || agent.keys.encryption(&info) != Encryption::Off {
            return Finding::Ok("Serf has no node ids; names and addresses decide".to_owned());
        }
        Finding::Failed(
            "Serf has no node ids, so nothing is joined: encrypt gossip, or give --trust-names"
                .to_owned(),
        )
    } else if servers == 0 && needs_server && !(has_seeds && trusts.seeds) {
        let advice = if info.is_server { "" } else { ", or with retry_join" };
        Finding::Failed(format!(
            "no other server's id is on record: join the agent by hand once{advice}{condition}"
        ))
    } else if without_id > 0 {
        Finding::Warning(format!(
            "the record lacks the id of {}, which can be joined only through others",
            count(without_id, "node")
        ))
    } else {
        Finding::Ok(format!("the record has the ids of {}", count(servers as u64, "other server")))
    }
}

pub(crate) fn record(problem: Option<String>) -> Finding {
    problem.map_or_else(|| Finding::Ok("the record can be written".to_owned()), Finding::Failed)
}

fn gossip(agent: &Agent, info: &AgentInfo, seen: &Seen, asks_members: bool) -> Finding {
    if info.uses_mesh_gateways {
        return Finding::Failed(
            "the guard cannot ask through mesh gateways: do not guard this WAN pool".to_owned(),
        );
    }
    let client = match agent.keys.client(info) {
        Ok(client) => client,
        Err(why) => return Finding::Failed(why.to_string()),
    };
    // Serf does not say to which address it is bound.
    let listed = seen.own.as_ref().filter(|_| agent.api.pool() == Pool::Serf);
    let Some(addr) = info.gossip.local_addr.or(listed.map(|own| own.member.addr)) else {
        return Finding::NotChecked("the agent does not say where it gossips".to_owned());
    };
    let ask = |()| if asks_members { client.ask_with(addr, drop).map(drop) } else { Ok(()) };
    match client.ping(addr, &info.name).and_then(ask) {
        Ok(()) => Finding::Ok(format!("{addr} answers with the keys and the label of the guard")),
        Err(error) => Finding::Failed(format!(
            "the guard cannot ask even its own agent, so check --keyring and --label: {error}"
        )),
    }
}

/// Checks that a join could be sent. The connection that the guard keeps outlasts a change of certificates.
fn connect(api: &Api) -> Finding {
    match api.connect() {
        Ok(()) => Finding::Ok("the agent answers on a new connection".to_owned()),
        Err(why) => Finding::Failed(format!("a join needs a new connection, which fails: {why}")),
    }
}

/// Asks a server about Raft, in the way in which the guard asks servers before a join. A server is asked itself.
fn raft(agent: &Agent, info: &AgentInfo, seen: &Seen) -> Finding {
    let server = if info.is_server { &seen.own } else { &seen.server };
    let server = server.as_ref().filter(|server| server.tags.get("port").is_some());
    let (Some(server), Some(own), Some(client)) = (server, &seen.own, &agent.servers) else {
        return Finding::NotChecked("the agent lists no RPC port".to_owned());
    };
    let client = client.current();
    let asked = server.ask(&client, own.member.addr).and_then(|status| {
        // Before a join, the guard asks its own server through the API.
        if info.is_server {
            agent.api.raft_status().map_err(|fault| fault.to_string())
        } else {
            Ok(status)
        }
    });
    match asked {
        Ok(status) if info.is_server => {
            index(&client, agent.api.pool(), &own.report(Ok(status)), info)
        }
        Ok(_) => Finding::Ok("the guard can ask a server for its leader and peers".to_owned()),
        Err(why) if !info.is_server => Finding::Warning(format!(
            "this client is not joined while a server is missing, because the guard cannot ask the servers about Raft: \
             {why}"
        )),
        Err(why) if info.raft_servers.len() == 1 => {
            Finding::Warning(format!("a second server could not be asked about Raft: {why}"))
        }
        Err(why) => Finding::Failed(format!(
            "servers are not joined, because the guard cannot ask them about Raft: {why}"
        )),
    }
}

/// Reads Raft's index in each way that the return of a removed server can need.
fn index(client: &raft::Client, pool: Pool, own: &Report, info: &AgentInfo) -> Finding {
    let may_need_files = info.applied_index.is_none() || (pool == Pool::Nomad && info.has_acls);
    let index = if may_need_files {
        stored_index(client, pool, own, info)
    } else {
        last_index(client, pool, own)
    };
    match index {
        Ok(_) => {
            Finding::Ok("the guard can ask a server for its leader, peers and index".to_owned())
        }
        // The only server of a cluster cannot be removed.
        Err(why) if info.raft_servers.len() == 1 => Finding::Warning(why.to_string()),
        Err(why) => Finding::Failed(why.to_string()),
    }
}

fn token(api: &Api, info: &AgentInfo, has_leader: bool) -> Finding {
    let found = match api {
        Api::Consul(client, pool) if info.has_acls => {
            consul_token(&client.current(), *pool, has_leader)
        }
        Api::Nomad(client) if info.has_acls => nomad_token(&client.current(), info),
        _ => Ok(Finding::Ok("a join needs no token, because ACLs are off".to_owned())),
    };
    found.unwrap_or_else(|why| Finding::Failed(format!("the agent would refuse a join: {why}")))
}

fn consul_token(
    client: &consul::Client,
    pool: consul::Pool,
    has_leader: bool,
) -> Result<Finding, http::Error> {
    client.check_join_right(pool)?;
    Ok(match has_leader.then(|| client.servers_know_token()) {
        None => Finding::Ok(MAY_JOIN.to_owned()),
        Some(Ok(false)) => Finding::Ok(format!("{MAY_JOIN}, even without a leader")),
        Some(Ok(true)) => {
            Finding::Warning(format!("{ONLY_WITH_LEADER}; use the agent's recovery token"))
        }
        Some(Err(error)) => {
            Finding::NotChecked(format!("{MAY_JOIN}, but maybe only with a leader: {error}"))
        }
    })
}

fn nomad_token(client: &nomad::Client, info: &AgentInfo) -> Result<Finding, http::Error> {
    Ok(match client.join_right()? {
        _ if info.gossiped.is_some() => Finding::Warning(
            "Nomad refuses every token until it has a leader, so the guard asks its gossip port"
                .to_owned(),
        ),
        JoinRight::Deprecated => Finding::Warning(format!(
            "{MAY_JOIN}, but Nomad refuses it from version 2.1; give it `agent:write`"
        )),
        JoinRight::Token => Finding::Warning(format!("{ONLY_WITH_LEADER}; keep retry_join")),
        _ => Finding::Ok(MAY_JOIN.to_owned()),
    })
}

/// Checks what brings a client back when the nodes on record cannot.
fn seeds(entries: &[String], info: &AgentInfo) -> Finding {
    let unusable = entries.iter().find_map(|entry| retry_join::split(entry).err());
    let gossip = &info.gossip;
    if entries.iter().any(|entry| retry_join::split(entry).is_ok()) {
        Finding::Ok("if no known server is left, the guard asks retry_join and --seed".to_owned())
    } else if let Some(why) = unusable {
        Finding::Warning(format!(
            "the guard cannot use retry_join: {why}; give --seed in case all servers get new addresses"
        ))
    } else if gossip.leave_on_terminate && !gossip.rejoin_after_leave {
        Finding::Warning(
            "this client leaves when it is stopped, and is then not joined: set rejoin_after_leave or retry_join, or \
             give --seed"
                .to_owned(),
        )
    } else {
        Finding::Ok("there is no retry_join or --seed, so only known servers are tried".to_owned())
    }
}
