//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::Range;
use std::time::Duration;

use snapshot_engine::{
    Attempt, Candidate, Cause, Clocks, Coordinate, Document, DocumentReader, Dropped, Durability,
    Effect, Engine, Event, Finding, FindingKind, FoundIdentity, Health, Identity, Instant,
    InvalidEvent, InvalidMember, LamportTime, LogFile, LogStart, MAX_FINDINGS, Member, Membership,
    Mode, Name, Next, Now, Outcome, Policy, Position, Progress, Rejoin, Replay, Report, Sample,
    Sampler, State, Stats, UnixMillis, Verdict, Warning,
};
use snapshot_format::{Addr, Block, InvalidText, Line, Record, Text, Trust};

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn state(mut state: State, record: &Record<'_>, policy: &Policy, name: Name<'_>, seed: u64) {
    gives::<State>(State::new(policy, seed));
    gives::<bool>(state.apply(record));
    gives::<[usize; 2]>([state.len(), state.failed_len()]);
    gives::<(bool, u64)>((state.is_empty(), state.live_bytes()));
    gives::<(Clocks, Option<Coordinate>)>((state.clocks(), state.coordinate()));
    gives::<Option<Addr<'_>>>(state.addr_of(name));
    gives::<Option<(Addr<'_>, UnixMillis)>>(state.failure_of(name));
    gives::<Vec<(Name<'_>, Addr<'_>)>>(state.alive().collect());
    gives::<Vec<(Name<'_>, Addr<'_>, UnixMillis)>>(state.failed().collect());
    gives::<Vec<Record<'_>>>(state.records().collect());
    gives::<Vec<Candidate<'_>>>(state.rejoin_candidates(Some(name), seed).collect());
}

fn fields_of_the_state(candidate: &Candidate<'_>, clocks: Clocks) {
    gives::<(Name<'_>, Addr<'_>)>((candidate.name, candidate.addr));
    gives::<Option<UnixMillis>>(candidate.failed);
    let Clocks { clock, event_clock, query_clock } = clocks;
    gives::<[LamportTime; 3]>([clock, event_clock, query_clock]);
}

fn replay(mut replay: Replay, policy: &Policy, seed: u64, block: Block<'_>, line: Line<'_>) {
    gives::<[Replay; 2]>([Mode::Serf, Mode::Hardened].map(|mode| Replay::new(mode, policy, seed)));
    replay.block(block);
    gives::<Option<Finding>>(replay.line(&line, Trust::Unsealed));
    gives::<&State>(replay.state());
    gives::<(State, Report)>(replay.finish(Some(line)));
}

fn report(report: Report) {
    gives::<Verdict>(report.verdict());
    gives::<[bool; 3]>([report.is_wholly_sealed(), report.is_sealed(), report.is_snapshot()]);
    gives::<LogStart>(LogStart::from(&report));
    gives::<[u64; 5]>([
        report.bytes,
        report.lines,
        report.records,
        report.seals,
        report.sealed_until,
    ]);
    gives::<[u64; 2]>([report.findings_total, report.failed_dropped]);
    gives::<[Option<UnixMillis>; 2]>([report.first_seal, report.last_seal]);
    gives::<(Option<u64>, bool)>((report.left_at, report.left));
    gives::<Option<Range<u64>>>(report.torn);
    gives::<Vec<Finding>>(report.findings);
    let FoundIdentity { format, cluster, node, .. } = report.identity;
    gives::<(Option<u64>, [Option<Box<[u8]>>; 2])>((format, [cluster, node]));
}

fn findings(finding: Finding, verdict: Verdict) {
    gives::<usize>(MAX_FINDINGS);
    gives::<[&'static str; 2]>([finding.kind.as_str(), verdict.as_str()]);
    gives::<FindingKind>(finding.kind);
    gives::<[u64; 3]>([finding.line, finding.offset, finding.len]);
    gives::<Box<[u8]>>(finding.excerpt);
}

fn document(mut document: Document, record: &Record<'_>, name: Name<'_>, identity: Identity) {
    gives::<[bool; 2]>([document.apply(record), document.apply_before_leave(record)]);
    gives::<[bool; 2]>([document.forget_failed(name), document.has_left()]);
    gives::<&State>(document.state(true));
    gives::<u64>(document.dropped_comments());
    gives::<Vec<Vec<u8>>>(document.batches(UnixMillis(0)).collect());
    gives::<Document>(document.with_identity(identity));
}

fn document_reader(
    mut reader: DocumentReader,
    policy: &Policy,
    seed: u64,
    block: Block<'_>,
    line: Line<'_>,
) {
    gives::<DocumentReader>(DocumentReader::new(Mode::Hardened, policy, seed));
    reader.block(block);
    reader.line(line, Trust::Unsealed);
    gives::<&State>(reader.state(true));
    gives::<(Document, Report)>(reader.finish(Some(line)));
}

fn engine(mut engine: Engine, policy: Policy, state: State, start: LogStart, seed: u64) {
    gives::<Engine>(Engine::new(policy, state, start));
    gives::<&State>(engine.state());
    gives::<&Policy>(engine.policy());
    gives::<(Progress, Position)>((engine.progress(), engine.settled()));
    gives::<(Health, Stats)>((engine.health(), engine.stats()));
    gives::<Vec<Candidate<'_>>>(engine.rejoin_candidates(seed).collect());
    gives::<(Position, u64)>((engine.request_sync(), engine.request_rewrite()));
}

fn events_and_effects(engine: &mut Engine, now: Now, event: Event<'_>, events: &[Event<'_>]) {
    gives::<Position>(engine.handle_event(now, event));
    gives::<Position>(engine.handle_events(now, events));
    gives::<Option<Position>>(engine.put_off(&event));
    gives::<Option<Instant>>(engine.poll_timeout());
    let Some(effect) = engine.poll_effect(now) else { return };
    let outcome = match &effect {
        Effect::Write(LogFile::Log | LogFile::Next, bytes) => {
            gives::<&Vec<u8>>(bytes);
            Outcome::NoSpace
        }
        Effect::Sync(LogFile::Log | LogFile::Next) | Effect::SyncDir => Outcome::Failed,
        Effect::Check => Outcome::Gone,
        Effect::Create | Effect::Replace => Outcome::Busy,
        Effect::Discard | Effect::Pause => Outcome::Done,
    };
    engine.handle_outcome(now, effect, outcome);
}

fn starts(bytes: u64) -> [LogStart; 4] {
    [
        LogStart::Missing,
        LogStart::Sealed { bytes },
        LogStart::Unsealed { bytes },
        LogStart::Disabled,
    ]
}

fn event(event: Event<'_>) {
    gives::<Option<Member<'_>>>(event.member());
    match event {
        Event::MemberJoin(member)
        | Event::MemberUpdate(member)
        | Event::MemberFailed(member)
        | Event::MemberLeave(member)
        | Event::MemberReap(member) => gives::<Member<'_>>(member),
        Event::User(time) | Event::Query(time) | Event::Clock(time) => gives::<LamportTime>(time),
        Event::Coordinate(coordinate) => gives::<Coordinate>(coordinate),
        _ => gives::<Event<'_>>(Event::Leave),
    }
}

fn member<'a>(member: &Member<'a>, bytes: &'a [u8]) {
    gives::<(Name<'a>, Addr<'a>)>((member.name(), member.addr()));
    match Member::new(bytes, bytes) {
        Ok(member) => gives::<Member<'a>>(member),
        Err(InvalidMember::Name(error)) => gives::<InvalidText>(error),
        Err(InvalidMember::LongName { len }) => gives::<usize>(len),
        Err(error) => gives::<InvalidMember>(error),
    }
}

fn health(health: Health, warning: Warning) {
    gives::<Option<Cause>>(health.stale);
    gives::<bool>(health.is_good());
    gives::<Health>(health.with(warning));
    gives::<Vec<Warning>>(health.warnings().collect());
}

fn policy(policy: Policy, event: &Event<'_>) {
    match policy.admit(event) {
        Err(InvalidEvent::ClockTooHigh(time)) => gives::<LamportTime>(time),
        other => gives::<Result<(), InvalidEvent>>(other),
    }
    match policy.durability {
        Durability::Interval(interval) => gives::<Duration>(interval),
        Durability::Always | Durability::Os => {}
    }
    gives::<[Duration; 3]>([policy.flush_interval, policy.failed_retention, policy.check_interval]);
    gives::<(u64, LamportTime)>((policy.min_compact_size, policy.max_clock));
    gives::<([usize; 2], bool)>((
        [policy.max_pending, policy.max_failed],
        policy.rejoin_after_leave,
    ));
    gives::<Identity>(policy.identity);
}

fn identity(identity: &Identity, bytes: Option<&[u8]>) {
    gives::<Result<Identity, InvalidText>>(Identity::new(bytes, bytes));
    gives::<(Option<Text<'_>>, Option<Name<'_>>)>((identity.cluster(), identity.node()));
    gives::<usize>(Identity::MAX_LEN);
}

fn numbers(progress: Progress, stats: Stats) {
    gives::<[Position; 3]>([progress.accepted, progress.written, progress.durable]);
    gives::<[u64; 5]>([
        stats.log_bytes,
        stats.pending_bytes,
        stats.records,
        stats.refused,
        stats.writes,
    ]);
    gives::<[u64; 5]>([
        stats.syncs,
        stats.rewrites,
        stats.failures,
        stats.overflows,
        stats.foreign_writes,
    ]);
    gives::<Duration>(stats.rewriting);
}

fn rejoin(
    mut rejoin: Rejoin,
    candidates: Vec<Candidate<'_>>,
    seed: u64,
    now: Instant,
    name: &[u8],
) {
    gives::<Rejoin>(Rejoin::new(candidates.into_iter(), seed, now));
    for membership in [Membership::Alive, Membership::Failed, Membership::Gone] {
        rejoin.handle_member(now, name, membership);
    }
    rejoin.handle_alone(now);
    gives::<usize>(rejoin.wanted());
    match rejoin.poll(now) {
        Next::Try { attempt, name, addr } => {
            gives::<(Attempt, [&[u8]; 2])>((attempt, [name, addr]));
            rejoin.handle_result(now, attempt, true);
        }
        Next::Wait(until) => gives::<Option<Instant>>(until),
        Next::Done => rejoin.cancel(),
    }
}

fn sampler(mut sampler: Sampler, now: Instant, event: &Event<'_>) {
    gives::<Sampler>(Sampler::new(true, true, now));
    sampler.handle_event(now, event);
    gives::<bool>(sampler.ignores_members());
    gives::<Option<Instant>>(sampler.poll_timeout());
    match sampler.poll(now) {
        Some(Sample::Clock | Sample::Coordinate) | None => {}
    }
}

fn times(Now { instant, wall }: Now, later: Duration) {
    gives::<(Instant, UnixMillis)>((instant + later, wall));
    let Instant(since_the_start) = instant;
    gives::<Duration>(since_the_start);
}

fn comments(document: Document) {
    gives::<Vec<&[u8]>>(document.comments().collect());
    gives::<Document>(document.with_comments(["a comment"]));
}

fn new_names(engine: &mut Engine, event: &Event<'_>, rejoin: &Rejoin, report: &Report) {
    gives::<Option<Position>>(engine.defer_event(event));
    gives::<usize>(rejoin.remaining());
    gives::<bool>(report.ends_in_zeros);
    gives::<FindingKind>(FindingKind::Interpreted);
    gives::<[Effect; 4]>(Effect::COMMIT);
}

fn identity_on_demand(engine: &mut Engine) {
    engine.request_identity();
    gives::<bool>(engine.is_identity_due());
}

fn names_of_any_kind(text: &String, bytes: [u8; 2]) {
    gives::<Result<Member<'_>, InvalidMember>>(Member::of(text, &bytes));
    gives::<Result<Member<'_>, InvalidMember>>(Member::of("web-1", text));
    let named: Result<Identity, InvalidText> = Identity::of_node(text);
    gives::<Result<Identity, InvalidText>>(named.and_then(|name| name.in_cluster(bytes)));
}

fn watching(replay: &mut Replay, block: Block<'_>, state: &State) {
    replay.watch_block(block, &mut |_: &Replay, _: &Line<'_>| {});
    gives::<u64>(state.alive_bytes());
}

fn poison_and_zeros(report: &Report) {
    gives::<[bool; 2]>([report.has_damage_besides_poison(), report.ends_in_zeros]);
    gives::<(u64, Clocks)>((report.poisoned_lines, report.poisoned_clocks));
}

fn modes(replay: &Replay, reader: &DocumentReader) {
    gives::<[Mode; 2]>([replay.mode(), reader.mode()]);
}

fn checks_on_demand(engine: &mut Engine) {
    gives::<[u64; 2]>([engine.request_check(), engine.checks()]);
    engine.trust_checks();
}

fn dropped_events(position: Position, cause: Dropped) {
    gives::<Option<Dropped>>(position.dropped());
    gives::<[Dropped; 3]>([Dropped::Closed, Dropped::Left, Dropped::ClockTooHigh]);
    gives::<Position>(cause.into());
    gives::<Box<dyn Error + Send + Sync>>(cause.into());
}

fn further_health() {
    gives::<[Cause; 2]>([Cause::Closed, Cause::WriterStopped]);
    gives::<[Warning; 2]>([Warning::CallbackPanicked, Warning::Stalled]);
}

fn owner_and_seeds(mut rejoin: Rejoin, bytes: &[u8]) {
    rejoin.add_seed(bytes);
    gives::<bool>(rejoin.is_cancelled());
    gives::<Rejoin>(rejoin.with_owner(bytes));
}

fn state_from_records(state: &mut State, records: Vec<Record<'_>>) {
    state.extend(records);
}

fn common_traits(candidate: &Candidate<'_>, member: &Member<'_>, finding: &Finding) {
    fn is_cloned<T: Clone>() {}
    fn is_compared<T: Eq>() {}
    fn is_hashed<T: Hash>() {}
    fn is_plain<T: Copy + Debug + Eq + Hash>() {}
    is_cloned::<(Engine, Effect)>();
    is_compared::<(State, Event<'_>)>();
    is_hashed::<(Candidate<'_>, Effect, InvalidMember, InvalidEvent, Finding, Now)>();
    is_hashed::<(Durability, Policy, Identity, Report, FoundIdentity)>();
    is_plain::<Dropped>();
    gives::<[&dyn Display; 4]>([candidate, member, finding, &Verdict::Clean]);
}

#[cfg(feature = "std")]
fn io_errors(member: InvalidMember, event: InvalidEvent, dropped: Dropped) {
    gives::<[std::io::Error; 3]>([member.into(), event.into(), dropped.into()]);
}

/// A program needs no dependency on snapshot-format to name its types.
mod reexports {
    use snapshot_engine::{
        Addr, Block, Decoder, InvalidCoordinate, InvalidText, Line, Lines, MAX_NAME, ParseError,
        Problem, Record, Seal, SealFault, Text, Trust, Verbatim, format,
    };

    use super::gives;

    fn types(sealer: format::Sealer) {
        fn exists<T>() {}
        exists::<(Addr<'_>, Block<'_>, Line<'_>, Lines<'_>, Record<'_>, Text<'_>, Verbatim<'_>)>();
        exists::<(Decoder, InvalidCoordinate, InvalidText, ParseError, Problem)>();
        exists::<(Seal, SealFault, Trust)>();
        gives::<(snapshot_format::Sealer, usize)>((sealer, MAX_NAME));
    }
}

#[cfg(feature = "serde")]
fn serialization<'a>(_: &'a [u8]) {
    fn writes_and_borrows<'de, T: serde::Serialize + serde::Deserialize<'de>>() {}
    fn writes_and_reads<T: serde::Serialize + serde::de::DeserializeOwned>() {}
    writes_and_borrows::<(Candidate<'a>, Event<'a>, Member<'a>, Record<'a>)>();
    writes_and_reads::<(State, Clocks, Policy, Durability, Identity, Membership, Mode)>();
    writes_and_reads::<(Report, Verdict, Finding, FindingKind, FoundIdentity)>();
    writes_and_reads::<(Health, Cause, Warning, Dropped, Stats)>();
}

fn work_on_demand(engine: &mut Engine, sampler: &mut Sampler, now: Instant) {
    gives::<Position>(engine.request_write());
    sampler.request_all(now);
}

fn read_only_disks(engine: &mut Engine) {
    engine.handle_unwritable();
    gives::<Cause>(Cause::NotWritable);
}

fn rejoin_in_a_loop(rejoin: &mut Rejoin, shared: &Rejoin, now: Instant, event: &Event<'_>) {
    rejoin.handle_event(now, event);
    gives::<Option<Instant>>(shared.poll_timeout());
}

fn last_messages(state: &State) {
    gives::<[Option<LamportTime>; 2]>([state.last_event(), state.last_query()]);
}

fn samples_and_paced_retries(engine: &mut Engine, now: Now, value: Event<'_>, is_paced: bool) {
    gives::<Position>(engine.handle_sample(now, value));
    engine.pace_requests(is_paced);
    engine.request_cheap_retry();
    gives::<Cause>(Cause::Superseded);
}

fn rejoin_with_the_policy(engine: &mut Engine, now: Now, seed: u64) {
    gives::<Rejoin>(engine.rejoin(now, seed));
}

fn ports(replay: &mut Replay, reader: &DocumentReader, choose: impl FnOnce(&Replay) -> String) {
    gives::<[String; 2]>([replay.port_so_far(), reader.port_so_far()]);
    replay.add_ports(choose);
}

fn ignored_leave(engine: &mut Engine) {
    engine.handle_ignored_leave();
}

fn missing_nodes(policy: &Policy, engine: &mut Engine) {
    gives::<Option<Duration>>(policy.fail_missing_after);
    engine.handle_close();
}
