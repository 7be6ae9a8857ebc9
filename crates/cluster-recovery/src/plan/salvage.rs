//! Goes back to the newest snapshot of Raft if no intact log reaches as far.
//!
//! A server starts from a snapshot if it gets a new, empty `raft.db` with the snapshot's term. Without that file its
//! term would begin at 1, and it would take each new snapshot for older than this one.
//!
//! A server with an empty log has forgotten what it confirmed, so its vote is dangerous:
//!
//! - s1 and s2 had the newest writes, and s3 is stale. If s1 gets an empty log, it elects s3, which erases the writes
//!   on s2. So no log is emptied while one is intact, and every voter must be given or named as lost.
//! - s1 and s2 have older snapshots than s3. With empty logs they elect each other. So only the servers with the newest
//!   snapshot get one, and the `raft` of the others moves away with their snapshots.

use super::draft::{Agent, Draft};
use super::lost::{self, Lost};
use super::{Fallback, Kind, Question, Refusal, Side, emptying, history, keys};
use crate::details::Hole;
use crate::facts::{Facts, Raft};
use crate::log::{Configuration, Log, Store};

/// Returns the log with which a server would start if its damaged one were replaced by an empty one.
pub(super) fn log_of(facts: &Facts) -> Option<Log> {
    let details = &facts.details.raft;
    let snapshot = details.snapshot.as_ref().filter(|_| matches!(facts.raft, Raft::Damaged(_)))?;
    Some(Log {
        store: details.store.unwrap_or(Store::Bolt),
        current_term: snapshot.at.term,
        last: snapshot.at,
        snapshot: Some(snapshot.at),
        terms: Vec::new(),
        configurations: vec![Configuration { at: snapshot.at, servers: snapshot.servers.clone() }],
        blocks: Vec::new(),
    })
}

/// Uses the snapshots of damaged servers in place of their logs, if one has confirmed writes that no intact log has.
pub(super) fn consider(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let intact = draft.newest().map(|newest| newest.last);
    let damaged = draft.agents.iter().filter(|agent| agent.log.is_none() && !agent.is_discarded);
    let snapshots = damaged.filter_map(|agent| agent.stored);
    let beyond = snapshots
        .map(|log| log.last)
        .filter(|end| intact.is_none_or(|last| *end > last || end.index > last.index));
    match (beyond.max(), intact, draft.choices.back_to) {
        (Some(end), Some(last), Some(index)) if index == last.index && index != end.index => {
            let text = format!(
                "the confirmed writes after entry {index} are given up, although a snapshot has them up to entry {}",
                end.index
            );
            draft.plan.warnings.push(text);
        }
        (Some(_), ..) => {
            let kept = draft.agents.iter_mut().filter(|agent| !agent.is_discarded);
            kept.for_each(|agent| agent.log = agent.stored);
        }
        (None, _, Some(index)) if !ends_at(draft, index) => {
            return Err(Refusal::new(format!(
                "--back-to {index} has no effect, because no snapshot reaches beyond the intact logs; leave it out; to \
                 replace the data with that of a backup, use `snapshot restore` once the cluster serves"
            )));
        }
        (None, ..) => {}
    }
    Ok(())
}

/// Keeps only the servers with the newest snapshot, and plans their empty logs, if the operator has agreed to the loss.
pub(super) fn go_back(draft: &mut Draft<'_>, lost: &mut Lost) -> Result<(), Refusal> {
    give_up_intact_logs(draft, lost)?;
    history::settle(draft, &lost.with_logs(draft))?;
    let fresh = draft.fresh();
    let kept: Vec<_> =
        fresh.iter().copied().filter(|at| emptying::is_possible(draft, *at)).collect();
    let Some(fallback) = kept.first().or(fresh.first()).and_then(|at| fallback(&draft.agents[*at]))
    else {
        return Ok(());
    };
    let index = fallback.at.index;
    draft.plan.salvaged = Some(fallback.clone());
    // The files of these servers were read, and have nothing newer.
    let servers = draft.agents.iter().filter(|agent| agent.facts.is_server);
    lost.ids.extend(servers.filter_map(|agent| agent.id.clone()));
    let voters = draft.newest().into_iter().flat_map(Log::voters);
    let absent = voters.filter(|voter| draft.holder(voter).is_none());
    draft.plan.missing = absent.map(|voter| lost::missing(draft, voter)).collect();
    lost::require_named(draft, lost)?;
    let question = Question::BackTo { fallback: Box::new(fallback), give_up: None };
    if kept.is_empty() {
        return Err(Refusal::new(format!(
            "no log is intact, and `recover` cannot write a new raft/wal for Nomad; restore the snapshot of entry {index} into \
             a new cluster{}{}",
            keys::for_restore(draft.product),
            plain_start(draft, index)
        )).asking(question));
    }
    if draft.choices.back_to != Some(index) {
        return Err(Refusal::new(format!(
            "no log is intact, but a snapshot has the data up to entry {index}; to go back to it and lose all later \
             writes, use --back-to {index}{}",
            plain_start(draft, index)
        )).asking(question));
    }
    for (at, log) in draft.logs() {
        if kept.contains(&at) {
            if log.store == Store::Wal {
                draft.move_away(at, "raft/wal");
            }
            draft.write_empty_log(at, log.last.term);
        } else {
            draft.discard_log(at);
        }
    }
    emptying::warn_of_new_store(draft, &kept);
    draft.plan.warnings.push(format!("all writes after entry {index} are lost"));
    Ok(())
}

/// Returns the advice for a single server that keeps more than the entry `index` if it just starts. Otherwise it is empty.
pub(super) fn plain_start(draft: &Draft<'_>, index: u64) -> String {
    let servers: Vec<_> = draft.agents.iter().filter(|agent| agent.facts.is_server).collect();
    let [server] = servers.as_slice() else { return String::new() };
    let wal = &server.facts.details.raft.wal;
    let Some(kept) = wal.before_hole.filter(|kept| *kept > index) else { return String::new() };
    // The name may come from another machine, and is pasted into a shell.
    let is_plain = |name: &str| name.bytes().all(|it| it.is_ascii_hexdigit() || it == b'-');
    let hole =
        wal.hole.as_ref().filter(|hole| hole.file.strip_suffix(".wal").is_some_and(is_plain));
    // raft-wal leaves the dropped batches in the file, and revives them if a later end of the log falls on one.
    let how = match hole {
        Some(Hole { file, kept_bytes, size_bytes, head: Some(head) }) => {
            let file = server.facts.path(draft.product, &format!("raft/wal/{file}"));
            format!(
                "make a copy of its data directory, zero the rest of the file there with `{} && truncate -s \
                 {kept_bytes} {file} && truncate -s {size_bytes} {file} && sync`, which does nothing once the file has \
                 changed, and ask again",
                head.check(&file)
            )
        }
        _ => "run `serfsnap facts` again, and ask again".to_owned(),
    };
    format!(
        "; if {} is the only server, a plain start loses less, because it keeps the entries up to {kept}, but the \
         dropped entries can later damage the new ones: so first {how}",
        server.title()
    )
}

/// Stops the plan if intact logs end before the snapshot, unless the operator has named them all as lost.
///
/// Either side loses something: the logs lack confirmed writes, and may in turn have some of another history.
fn give_up_intact_logs(draft: &mut Draft<'_>, lost: &Lost) -> Result<(), Refusal> {
    let (salvaged, intact): (Vec<_>, Vec<_>) =
        draft.logs().into_iter().partition(|(at, _)| draft.agents[*at].is_salvaged());
    let newest = |logs: &[(usize, &Log)]| logs.iter().map(|(at, log)| (log.last, *at)).max();
    let (Some((end, holder)), Some((reach, _))) = (newest(&salvaged), newest(&intact)) else {
        return Ok(());
    };
    if intact.iter().any(|(at, _)| !lost.agents.contains(at)) {
        let numbers =
            |logs: &[(usize, &Log)]| logs.iter().map(|(at, _)| draft.agents[*at].number).collect();
        let words = intact.iter().map(|(at, _)| lost::word_for_agent(draft, *at)).collect();
        let sides = vec![
            Side { keep: numbers(&salvaged), lost: words, back_to: Some(end.index) },
            Side { keep: numbers(&intact), lost: Vec::new(), back_to: Some(reach.index) },
        ];
        draft.plan.salvaged = fallback(&draft.agents[holder]);
        return Err(Refusal::new(format!(
            "the snapshot of {} has confirmed writes up to entry {}, but its log is damaged, and the intact logs end \
             at entry {}; add any other server, or choose the side whose data counts",
            draft.title(holder),
            end.index,
            reach.index
        )).asking(Question::Side(sides)));
    }
    for (at, _) in intact {
        let text = format!(
            "{} is named as lost, so its log is given up for the snapshot",
            draft.title(at)
        );
        draft.cause(Kind::RaftData, text);
        draft.discard_log(at);
    }
    Ok(())
}

fn fallback(agent: &Agent<'_>) -> Option<Fallback> {
    let snapshot = agent.facts.details.raft.snapshot.as_ref()?;
    Some(Fallback {
        agent: agent.number,
        folder: snapshot.folder.clone(),
        at: snapshot.at,
        time: snapshot.time,
        store: agent.log?.store,
    })
}

/// Returns whether the intact logs end at an entry, as they do if the same command has already gone back to it.
///
/// The logs of the side that `--lost` leaves may end there, too.
fn ends_at(draft: &Draft<'_>, index: u64) -> bool {
    let longest = draft.logs().into_iter().map(|(_, log)| log.last.index).max();
    let kept = draft.agents.iter().filter(|agent| !lost::is_named(draft, agent));
    let newest = [draft.newest(), kept.filter_map(|agent| agent.log).max_by_key(|log| log.last)];
    longest == Some(index) || newest.into_iter().flatten().any(|log| log.last.index == index)
}
