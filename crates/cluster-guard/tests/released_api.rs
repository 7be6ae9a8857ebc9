//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::net::SocketAddr;

use cluster_guard::rules::{self, Verdict};
use cluster_guard::{
    Changes, Encryption, Guard, Member, Members, Next, Node, Notice, OwnList, Pool, Question,
    Reason, Record, Refusal, Run, Settings, State, Status,
};
use snapshot_engine::{Document, Instant, Now};
use snapshot_format::UnixMillis;

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn settings(addr: SocketAddr) -> Settings {
    let settings = Settings { pool: Pool::Serf, encryption: Encryption::Off, trust_names: true };
    gives::<String>(settings.pool.join_command(addr));
    match settings.pool {
        Pool::Consul | Pool::ConsulWan | Pool::Nomad | Pool::Serf => {}
    }
    match settings.encryption {
        Encryption::Off | Encryption::On | Encryption::KeyMissing => {}
    }
    settings
}

fn members(addr: SocketAddr, state: State) -> OwnList {
    match state {
        State::Alive | State::Leaving | State::Left | State::Failed => {}
    }
    let (name, id, area) = (Vec::new(), Some(String::new()), String::new());
    let member = Member { name, addr, id, is_server: true, area, state };
    let members: Members = [member].into_iter().collect();
    gives::<Option<&Member>>(members.named(b"web-1"));
    gives::<Option<&Member>>(members.iter().next());
    gives::<Option<&Member>>(members.alive().next());
    let list = OwnList { name: Vec::new(), members };
    gives::<(Option<&Member>, bool)>((list.own(), list.has_company()));
    list
}

fn record(record: &mut Record, now: Now, list: &OwnList, document: Document, time: UnixMillis) {
    gives::<Record>(Record::read_from(Some(b"web-1"), &document, time));
    gives::<Document>(record.write_to(document));
    let Changes { is_changed, new_ids, unclear, .. } = record.update(now, list);
    gives::<(bool, [Vec<Vec<u8>>; 2])>((is_changed, [new_ids, unclear]));
    gives::<(Option<&[u8]>, bool)>((record.own(), record.has_left()));
    gives::<Option<&Node>>(record.node(b"web-1"));
    gives::<Option<&Node>>(record.nodes().next());
    gives::<Option<&Node>>(record.kept().next());
}

fn nodes(addr: SocketAddr, state: &snapshot_engine::State, time: UnixMillis, status: Status) {
    match status {
        Status::Member | Status::Failed | Status::Left | Status::Removed | Status::Gone => {}
    }
    gives::<bool>(status.is_kept());
    let (name, id) = (Vec::new(), Some(String::new()));
    let node = Node { name, addr, id, is_server: true, status, last_seen: time };
    gives::<Record>(Record::new(None, [node.clone()]));
    gives::<Record>(Record::from_snapshot(None, state, [node], time));
}

fn guard(settings: Settings, record: Record, instant: Instant, now: Now, question: Question) {
    let run = Run { once: true, dry_run: true };
    let mut guard = Guard::new(settings, run, record, 7, instant);
    match guard.poll(instant) {
        Next::Ask { question, addr } => gives::<(Question, SocketAddr)>((question, addr)),
        Next::Join { addr } => gives::<SocketAddr>(addr),
        Next::Wait(at) => gives::<Option<Instant>>(at),
        Next::List | Next::SetAside | Next::Done => {}
    }
    guard.handle_list(now, Some(OwnList::default()));
    guard.handle_answer(instant, question, Some(Members::default()));
    guard.handle_join(instant, true);
    guard.handle_change(instant);
    guard.handle_leave(instant);
    gives::<Option<Notice>>(guard.poll_notice());
    gives::<(bool, u64)>((guard.take_changed(), guard.joins()));
    gives::<(&Record, Option<&OwnList>)>((guard.record(), guard.list()));
    gives::<Option<&[u8]>>(guard.missing().next());
}

fn notices(notice: Notice) {
    match notice {
        Notice::Missing { count } => gives::<usize>(count),
        Notice::Refused(refusal) => gives::<Refusal>(refusal),
        Notice::WouldJoin { name, addr }
        | Notice::Joined { name, addr }
        | Notice::JoinFailed { name, addr } => gives::<(Vec<u8>, SocketAddr)>((name, addr)),
        Notice::OneSided { name } | Notice::ListIsCut { name } | Notice::NewId { name } => {
            gives::<Vec<u8>>(name);
        }
        Notice::Whole
        | Notice::AgentNotListed
        | Notice::AgentSilent
        | Notice::AgentLeft
        | Notice::Moved
        | _ => {}
    }
}

fn refusals(refusal: Refusal) {
    let Refusal { name, addr, reason, command, .. } = refusal;
    gives::<(Vec<u8>, SocketAddr, Option<String>)>((name, addr, command));
    match reason {
        Reason::OtherArea { member, area } => gives::<(Vec<u8>, String)>((member, area)),
        Reason::Stranger { member } => gives::<Vec<u8>>(member),
        Reason::Conflict { member, there, here } => {
            gives::<(Vec<u8>, [SocketAddr; 2])>((member, [there, here]));
        }
        Reason::ListIsCut
        | Reason::Moved
        | Reason::KeyMissing
        | Reason::NamesOnly
        | Reason::NotMissing
        | Reason::IdUnknown
        | Reason::NotThere
        | Reason::OtherId
        | Reason::AlreadyMember
        | _ => {}
    }
}

fn joining(settings: Settings, list: &OwnList, record: &Record, node: &Node, there: &Members) {
    match rules::check(settings, list, record, node, there) {
        Verdict::Refuse(refusal) => gives::<Refusal>(refusal),
        Verdict::Join => {}
    }
    gives::<bool>(rules::has_moved(settings.pool, list, record));
}

#[cfg(feature = "std")]
mod threads {
    use std::net::SocketAddr;

    use cluster_guard::{
        Agents, Guard, Handle, Journal, Members, Notice, OwnList, Record, Run, Runner, Settings,
    };

    use super::gives;

    struct Engine;

    impl Agents for Engine {
        fn list(&self) -> Option<OwnList> {
            None
        }

        fn ask(&self, _: SocketAddr) -> Option<Members> {
            None
        }

        fn join(&self, _: SocketAddr) -> bool {
            false
        }
    }

    struct Log;

    impl Journal for Log {
        fn save(&mut self, _: &Record) {}

        fn set_aside(&mut self) {}

        fn notice(&mut self, _: &Notice) {}
    }

    /// A journal that also has the method with a default body.
    struct Progress;

    impl Journal for Progress {
        fn save(&mut self, _: &Record) {}

        fn set_aside(&mut self) {}

        fn notice(&mut self, _: &Notice) {}

        fn progress(&mut self, _: &Guard) {}
    }

    fn runner(settings: Settings, record: Record) {
        let runner = Runner::new(settings, Run::default(), record);
        let handle = runner.handle();
        gives::<&Handle>(&handle);
        handle.members_changed();
        handle.agent_leaves();
        handle.stop();
        runner.run(Engine, &mut Log);
    }
}

fn reading_a_record(block: snapshot_format::Block<'_>, torn: Option<snapshot_format::Line<'_>>) {
    use cluster_guard::file::{Condition, Contents, Reader};
    let mut reader = Reader::new(1_u64);
    reader.block(block);
    let contents: Contents = reader.finish(torn);
    gives::<Option<String>>(contents.other_pool(Pool::Nomad, Some(b"web-1")));
    gives::<(Record, Document)>((contents.record, contents.head));
    gives::<(Condition, snapshot_engine::Report)>((contents.condition, contents.report));
    gives::<[Condition; 3]>([Condition::Usable, Condition::Empty, Condition::Ruined]);
    gives::<[Condition; 3]>([Condition::Foreign, Condition::Bare, Condition::Blank]);
}

fn writing_a_record(record: &mut Record, head: Document, pool: Pool, number: u64) {
    use cluster_guard::file::{Saved, with_pool};
    gives::<(bool, &'static str)>((record.forget(b"web-1"), pool.as_str()));
    gives::<Option<Vec<u8>>>(record.lines().next());
    gives::<Option<(Saved, Vec<Vec<u8>>)>>(
        Saved::new(&head, record, number, number).update(record),
    );
    gives::<Document>(with_pool(head, pool));
}

fn configuring(guard: Guard, encryption: Encryption, now: Instant, addrs: Vec<SocketAddr>) {
    let config = cluster_guard::AgentConfig::new(encryption);
    gives::<(Encryption, bool)>((config.encryption, config.rejoin_after_leave));
    gives::<Option<std::time::Duration>>(config.reconnect_timeout);
    let mut guard: Guard = guard.with_raft_rule().with_seeds();
    guard.configure(config);
    gives::<bool>(guard.take_seed_request());
    guard.handle_seeds(now, addrs);
}

fn checks_and_pings(guard: &mut Guard, now: Instant, question: Question) {
    gives::<[bool; 2]>([guard.needs_whole_list(), guard.needs_whole_answer(question)]);
    guard.handle_check(now, true);
    guard.handle_ping(now, question, true);
    guard.handle_removal(b"web-1");
    let cluster_guard::Counts { known, alive, missing, servers_alive, .. } = guard.counts();
    gives::<[usize; 4]>([known, alive, missing, servers_alive]);
}

fn raft_rule(guard: &mut Guard, question: Question, record: &Record, all: &Members, one: Member) {
    use cluster_guard::raft::{self, Report, View};
    let peers = std::collections::BTreeSet::<String>::new();
    let view = View { own: String::new(), leader: Some(String::new()), peers };
    let reports = vec![Report { server: one, view: Ok::<_, String>(view) }];
    gives::<Vec<SocketAddr>>(raft::servers_to_ask(record, all, all));
    gives::<Option<Reason>>(raft::check(Pool::Consul, record, all, all, &reports));
    gives::<&[SocketAddr]>(guard.servers_to_ask(question));
    guard.handle_reports(question, reports);
}

fn further_notices(name: fn() -> Vec<u8>, addr: SocketAddr, count: usize) {
    gives::<Notice>(Notice::Forgotten { name: name() });
    gives::<Notice>(Notice::Vouched { servers: vec![name()] });
    gives::<[Notice; 2]>([Notice::NoServer { seeds: count }, Notice::WouldJoinSeed { addr }]);
    gives::<Notice>(Notice::JoinedSeed { name: name(), addr });
    gives::<[Notice; 2]>([Notice::AgentLeftUntilRestart, Notice::OtherFederation { count }]);
}

fn further_reasons(name: fn() -> Vec<u8>, text: fn() -> String) {
    gives::<Reason>(Reason::TwoLeaders { servers: [name(), name()], leaders: [text(), text()] });
    let peers = [vec![text()], vec![text()]];
    gives::<Reason>(Reason::TwoQuorums { servers: [name(), name()], peers });
    gives::<Reason>(Reason::RaftUnknown { server: name(), why: text() });
    gives::<Reason>(Reason::KnownServerElsewhere { server: name() });
}

#[cfg(feature = "std")]
mod threads_with_raft {
    use std::net::SocketAddr;

    use cluster_guard::raft::Report;
    use cluster_guard::{AgentConfig, Agents, Guard, Handle, Journal, Runner};

    use super::gives;

    fn runner(runner: Runner, handle: &Handle, config: AgentConfig) {
        gives::<Runner>(runner.with_raft_rule());
        handle.configure(config);
        handle.node_removed(b"web-1".to_vec());
    }

    fn defaults(agents: &impl Agents, journal: &mut impl Journal, guard: &Guard, at: SocketAddr) {
        gives::<(Option<Report>, Option<bool>)>((agents.ask_raft(at), agents.ping(at)));
        gives::<(bool, Vec<SocketAddr>)>((agents.has_changed(), agents.seeds()));
        journal.progress(guard);
        gives::<Vec<Vec<u8>>>(journal.nodes_to_forget());
    }
}

fn files_of_the_agent(guard: &mut Guard, record: &Record, nodes: Vec<Node>, time: UnixMillis) {
    use cluster_guard::Files;
    fn is_plain<T: Copy + std::fmt::Debug + Eq>() {}
    for files in [Files::Kept { since: time }, Files::SnapshotLost, Files::Unreadable] {
        guard.handle_files(files);
    }
    is_plain::<Files>();
    gives::<Record>(record.with_inferred_nodes(&b"web-1"[..], nodes, time));
    gives::<Notice>(Notice::NewLife);
}

fn trusted_seeds(guard: Guard) {
    gives::<Guard>(guard.with_trusted_seeds());
}

fn reasons_against_a_return(name: fn() -> Vec<u8>) {
    gives::<[Reason; 2]>([Reason::NoPeer { server: name() }, Reason::CannotReturn]);
    gives::<Reason>(Reason::MayHaveGone { server: name() });
    gives::<[Reason; 2]>([Reason::NewAddress, Reason::NewFiles]);
    gives::<Reason>(Reason::Unproven { member: name() });
}

#[cfg(feature = "std")]
mod threads_with_files {
    use cluster_guard::{Files, Handle, Runner};

    use super::gives;

    fn runner(runner: Runner, handle: &Handle, files: Files) {
        gives::<Runner>(runner.with_trusted_seeds());
        handle.report_files(files);
    }
}

fn leaders_and_indexes(guard: &mut Guard, question: Question, server: SocketAddr, index: u64) {
    guard.handle_leader(true);
    guard.handle_index(question, server, index);
    gives::<Reason>(Reason::Ahead);
}

fn lasting_splits(guard: &Guard, area: Vec<u8>, servers: Vec<Vec<u8>>) {
    let cluster_guard::Counts { blocked, missing_areas, .. } = guard.counts();
    gives::<[usize; 2]>([blocked, missing_areas]);
    gives::<Notice>(Notice::AreaMissing { area, servers });
}

#[cfg(feature = "std")]
mod threads_with_indexes {
    use cluster_guard::raft::Report;
    use cluster_guard::{Agents, Handle};

    use super::gives;

    fn runner(agents: &impl Agents, handle: &Handle, report: &Report) {
        gives::<Option<u64>>(agents.ask_index(report));
        handle.report_leader(true);
    }
}

fn index_rule_and_conditions(guard: Guard, pool: Pool) {
    gives::<Guard>(guard.with_index_rule());
    gives::<Reason>(Reason::IndexUnknown);
    gives::<Option<&'static str>>(pool.join_condition());
}

#[cfg(feature = "std")]
fn threads_with_the_index_rule(runner: cluster_guard::Runner) {
    gives::<cluster_guard::Runner>(runner.with_index_rule());
}
