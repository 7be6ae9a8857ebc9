//! Measurements of the members of a cluster in a snapshot and in databases.
//!
//! Each store gets the same joins and leaves. The databases get them in large transactions and do not wait for the disk
//! before the end, which favours them: the snapshot writes every 10 ms and syncs every 5 s.

use std::fs;
use std::time::Instant;

use snapshot_bench::member_event;
use snapshot_format::{Lines, Record};
use snapshot_io::{Event, Options};

use super::TIME_LIMIT;
use crate::Outcome;

/// Number of events in a transaction.
#[cfg(feature = "databases")]
const BATCH: usize = 10_000;

/// Stores the events of a file, and prints the time until all are stored.
pub(super) fn store(kind: &str, events: &str, path: &str) -> Outcome {
    let source = fs::read(events)?;
    let lines: Vec<Record<'_>> =
        Lines::new(&source).map(|line| line.record()).collect::<Result<_, _>>()?;
    let events: Option<Vec<Event<'_>>> = lines.iter().map(member_event).collect();
    let events = events.ok_or("the input has lines other than members")?;
    let start = Instant::now();
    let alive = match kind {
        "snapshot" => snapshot(&events, path)?,
        #[cfg(feature = "databases")]
        "redb" => redb(&events, path)?,
        #[cfg(feature = "databases")]
        "sqlite" => sqlite(&events, path)?,
        _ => return Err(format!("unknown store {kind}").into()),
    };
    println!("seconds {:.9}\nalive {alive}", start.elapsed().as_secs_f64());
    Ok(())
}

fn snapshot(events: &[Event<'_>], path: &str) -> Outcome<u64> {
    let (snapshotter, _) = Options::new().open(path)?;
    for event in events {
        snapshotter.record(*event);
    }
    let alive = snapshotter.with_state(|state| state.alive().count() as u64);
    snapshotter.close().wait(TIME_LIMIT)?;
    Ok(alive)
}

#[cfg(feature = "databases")]
fn redb(events: &[Event<'_>], path: &str) -> Outcome<u64> {
    use redb::{Database, Durability, ReadableDatabase, ReadableTableMetadata, TableDefinition};

    const NODES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("nodes");
    let database = Database::create(path)?;
    let batches = events.chunks(BATCH);
    let last = batches.len() - 1;
    for (number, batch) in batches.enumerate() {
        let mut transaction = database.begin_write()?;
        if number < last {
            transaction.set_durability(Durability::None)?;
        }
        let mut nodes = transaction.open_table(NODES)?;
        for event in batch {
            match event {
                Event::MemberJoin(member) => {
                    nodes.insert(member.name().as_bytes(), member.addr().as_bytes())?;
                }
                Event::MemberLeave(member) => drop(nodes.remove(member.name().as_bytes())?),
                _ => return Err("only joins and leaves are stored".into()),
            }
        }
        drop(nodes);
        transaction.commit()?;
    }
    Ok(database.begin_read()?.open_table(NODES)?.len()?)
}

#[cfg(feature = "databases")]
fn sqlite(events: &[Event<'_>], path: &str) -> Outcome<u64> {
    use rusqlite::Connection;

    let mut database = Connection::open(path)?;
    database.pragma_update(None, "journal_mode", "wal")?;
    database.pragma_update(None, "synchronous", "off")?;
    // In KiB, if negative. All nodes fit; by default they would be read again for each transaction.
    database.pragma_update(None, "cache_size", -64 * 1024)?;
    let table = "CREATE TABLE nodes (name BLOB PRIMARY KEY, addr BLOB NOT NULL) WITHOUT ROWID";
    database.execute(table, ())?;
    for batch in events.chunks(BATCH) {
        let transaction = database.transaction()?;
        {
            let mut join = transaction.prepare("INSERT OR REPLACE INTO nodes VALUES (?, ?)")?;
            let mut leave = transaction.prepare("DELETE FROM nodes WHERE name = ?")?;
            for event in batch {
                match event {
                    Event::MemberJoin(member) => {
                        join.execute((member.name().as_bytes(), member.addr().as_bytes()))?
                    }
                    Event::MemberLeave(member) => leave.execute([member.name().as_bytes()])?,
                    _ => return Err("only joins and leaves are stored".into()),
                };
            }
        }
        transaction.commit()?;
    }
    let alive: i64 = database.query_row("SELECT count(*) FROM nodes", (), |row| row.get(0))?;
    Ok(u64::try_from(alive)?)
}
