use std::error::Error;
use std::io::{Write, stderr};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{env, iter, thread};

use snapshot_io::{Event, Identity, InvalidMember, LamportClock, Options, Rejoiner, Snapshotter};

fn main() -> Result<(), Box<dyn Error>> {
    let path = env::args_os().nth(1).ok_or("usage: agent SNAPSHOT")?;
    run(Path::new(&path))
}

fn run(path: &Path) -> Result<(), Box<dyn Error>> {
    let (log, recovery) = Options::new()
        .identity(Identity::of_node("web-1")?.in_cluster("prod")?)
        // Unlike `eprintln!`, this does not panic if standard error is closed.
        .on_health(|health| _ = writeln!(stderr(), "snapshot: {health}"))
        .on_error(|error| _ = writeln!(stderr(), "snapshot: {error}"))
        .open(path)?;
    for found in &recovery.report.findings {
        eprintln!("snapshot: line {}: {}", found.line, found.kind);
    }
    if let Some(kept) = &recovery.kept_aside {
        eprintln!("snapshot: the old file is kept as {}", kept.display());
    }
    let (engine, events) = Engine::start(log.member_clock());
    let (rejoiner, run_again) = rejoin(&log, Arc::clone(&engine));
    let mut is_alone = false;
    for event in events {
        if matches!(event, Heard::Joined(..)) {
            is_alone = false;
        }
        let is_loss = matches!(event, Heard::Failed(_) | Heard::Left(_));
        if let Err(error) = record(&log, event) {
            eprintln!("snapshot: {error}");
        }
        if is_loss {
            // Call `alone` once for each isolation, however many losses are still queued.
            if !is_alone && !engine.has_peers() {
                is_alone = true;
                rejoiner.alone();
            }
            run_again();
        }
    }
    Ok(log.close().wait(Duration::from_secs(5))?)
}

fn record(log: &Snapshotter, event: Heard) -> Result<(), InvalidMember> {
    match event {
        Heard::Joined(name, addr) => _ = log.record_alive(name, addr)?,
        Heard::Failed(name) => _ = log.record_failed(name)?,
        Heard::Left(name) => _ = log.record_gone(name)?,
        Heard::User(time) if log.is_old_event(time) => {}
        Heard::User(time) => {
            log.record(Event::User(time.into()));
            println!("handles event {time}");
        }
    }
    Ok(())
}
