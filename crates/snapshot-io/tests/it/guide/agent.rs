use std::error::Error;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{env, io, iter, thread};

use snapshot_io::{Event, Identity, LamportClock, Options, Rejoiner, Snapshotter};

fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
    let path = env::args_os().nth(1).ok_or("usage: agent SNAPSHOT")?;
    run(Path::new(&path))
}

fn run(path: &Path) -> Result<(), Box<dyn Error>> {
    let identity = Identity::of_node("web-1")?.in_cluster("prod")?;
    let (log, _) = Options::new().identity(identity).open(path)?;
    let (engine, events) = Engine::start(log.member_clock());
    let (rejoiner, run_again) = rejoin(&log, Arc::clone(&engine));
    let mut is_alone = false;
    for event in events {
        if matches!(event, Heard::Joined(..)) {
            is_alone = false;
        }
        let is_loss = matches!(event, Heard::Failed(_) | Heard::Left(_));
        record(&log, event);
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

fn record(log: &Snapshotter, event: Heard) {
    match event {
        Heard::Joined(name, addr) => _ = log.record_alive(name, addr),
        Heard::Failed(name) => _ = log.record_failed(name),
        Heard::Left(name) => _ = log.record_gone(name),
        Heard::User(time) if log.is_old_event(time) => {}
        Heard::User(time) => {
            log.record(Event::User(time.into()));
            println!("handles event {time}");
        }
    }
}
