//! Random events of an agent, for the recorder and for Serf.

use snapshot_engine::{Coordinate, Event, InvalidMember, LamportTime, Member};

use crate::hex;
use crate::judge::SerfEvent;
use crate::random::{Random, plain_name};

/// An event that can be passed to both recorders.
#[derive(Clone, Debug)]
pub(crate) struct AgentEvent {
    kind: Kind,
    name: Vec<u8>,
    host: &'static str,
    port: u16,
    time: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Join,
    Update,
    Failed,
    Leave,
    Reap,
    User,
    Query,
    Clock,
    Coordinate,
    Depart,
}

/// Hosts that both recorders accept: Serf has only IP addresses.
const HOSTS: [&str; 5] = ["10.0.0.1", "10.0.0.2", "127.0.0.1", "::1", "2001:db8::7"];
/// Hosts that only our recorder accepts, as other agents may use host names.
const NAMED_HOSTS: [&str; 2] = ["db-7.example.org", "fe80::1%eth0"];
/// The highest clock that the hardened mode accepts.
const HIGHEST: u64 = 1 << 63;

/// Returns a random event that both recorders accept.
pub(crate) fn shared(random: &mut Random) -> AgentEvent {
    use Kind::{Clock, Failed, Join, Leave, Query, User};
    let kinds = [Join, Join, Join, Join, Failed, Failed, Leave, User, User, Query, Clock, Clock];
    let kind = kinds[random.below(kinds.len())];
    event(random, kind, &HOSTS)
}

/// Returns a random event for our recorder.
pub(crate) fn any(random: &mut Random) -> AgentEvent {
    match random.below(12) {
        0 => event(random, Kind::Update, &NAMED_HOSTS),
        1 => event(random, Kind::Reap, &HOSTS),
        2 => event(random, Kind::Coordinate, &HOSTS),
        _ => shared(random),
    }
}

/// Returns the event that the agent itself leaves the cluster.
pub(crate) fn depart(random: &mut Random) -> AgentEvent {
    event(random, Kind::Depart, &HOSTS)
}

fn event(random: &mut Random, kind: Kind, hosts: &[&'static str]) -> AgentEvent {
    let time = match random.below(2000) {
        0 => HIGHEST,
        time => time as u64,
    };
    let (name, host) = (plain_name(random), hosts[random.below(hosts.len())]);
    let port = [7946, 17946, 1, 65535][random.below(4)];
    AgentEvent { kind, name, host, port, time }
}

impl AgentEvent {
    /// Passes the event to our recorder.
    pub(crate) fn record<R>(&self, to: impl FnOnce(Event<'_>) -> R) -> Result<R, InvalidMember> {
        let host = self.host;
        let addr = if host.contains(':') {
            format!("[{host}]:{}", self.port)
        } else {
            format!("{host}:{}", self.port)
        };
        let member = Member::new(&self.name, addr.as_bytes())?;
        let time = LamportTime(self.time);
        let event = match self.kind {
            Kind::Join => Event::MemberJoin(member),
            Kind::Update => Event::MemberUpdate(member),
            Kind::Failed => Event::MemberFailed(member),
            Kind::Leave => Event::MemberLeave(member),
            Kind::Reap => Event::MemberReap(member),
            Kind::User => Event::User(time),
            Kind::Query => Event::Query(time),
            Kind::Clock => Event::Clock(time),
            Kind::Coordinate => match Coordinate::new([0.25; 8], 1.5, 0.0, 1e-5) {
                Ok(coordinate) => Event::Coordinate(coordinate),
                Err(_) => Event::Clock(time),
            },
            Kind::Depart => Event::Leave,
        };
        Ok(to(event))
    }

    /// Passes the event to our recorder with the clock that a Serf agent has after it.
    ///
    /// A clock event contains the time of a message, and the agent's clock is one higher then.
    pub(crate) fn record_as_serf<R>(
        &self,
        to: impl FnOnce(Event<'_>) -> R,
    ) -> Result<R, InvalidMember> {
        let increment = u64::from(self.kind == Kind::Clock);
        Self { time: self.time + increment, ..self.clone() }.record(to)
    }

    /// Converts the event for the judge, if Serf has this kind.
    pub(crate) fn for_serf(&self) -> Option<SerfEvent> {
        let kind = match self.kind {
            Kind::Join => "join",
            Kind::Failed => "failed",
            Kind::Leave => "leave",
            Kind::User => "user",
            Kind::Query => "query",
            Kind::Clock => "clock",
            Kind::Depart => "depart",
            Kind::Update | Kind::Reap | Kind::Coordinate => return None,
        };
        Some(SerfEvent {
            kind,
            name: hex::encode(&self.name),
            ip: self.host.to_owned(),
            port: self.port,
            time: self.time,
        })
    }

    /// Returns the member that the event is about.
    pub(crate) fn member(&self) -> Option<&[u8]> {
        use Kind::{Failed, Join, Leave, Reap, Update};
        matches!(self.kind, Join | Update | Failed | Leave | Reap).then_some(&self.name)
    }
}
