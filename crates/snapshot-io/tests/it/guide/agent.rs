use std::error::Error;
use std::io::{Write, stderr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{env, thread};

use snapshot_io::{Event, Identity, InvalidMember, LamportClock, Options, Snapshotter};

fn main() -> Result<(), Box<dyn Error>> {
    let path = env::args_os().nth(1).ok_or("usage: agent SNAPSHOT")?;
    run(Path::new(&path))
}

fn run(path: &Path) -> Result<(), Box<dyn Error>> {
    let clock = Arc::new(LamportClock::default());
    let source = Arc::clone(&clock);
    let (log, recovery) = Options::new()
        .identity(Identity::of_node("web-1")?.in_cluster("prod")?)
        .clock_source(move || source.time())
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
    clock.witness(recovery.clocks.clock);
    let (engine, events) = Engine::start(clock);
    rejoin(&log, engine);
    for event in events {
        if let Err(error) = record(&log, event) {
            eprintln!("snapshot: {error}");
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

fn rejoin(log: &Snapshotter, engine: Arc<Engine>) {
    // The seed nodes of the configuration.
    let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    thread::spawn(move || rejoiner.run(|_name, addr| engine.contact(addr)));
}

// Replace everything below by your gossip engine. This one finds one cluster, reports its news, and stops.
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Left(&'static str),
    User(u64),
}

struct Engine(Arc<LamportClock>, Mutex<Option<Sender<Heard>>>);

impl Engine {
    fn start(clock: Arc<LamportClock>) -> (Arc<Self>, Receiver<Heard>) {
        let (sender, events) = channel();
        (Arc::new(Self(clock, Mutex::new(Some(sender)))), events)
    }

    fn contact(&self, addr: &str) -> bool {
        let Some(events) = self.1.lock().unwrap().take() else { return false };
        println!("joins at {addr}, at Lamport time {}", self.0.increment());
        let joined = ["web-2", "web-3", "web-4"].map(|name| Heard::Joined(name, "10.0.0.2:7946"));
        let news = [Heard::User(41), Heard::Failed("web-3"), Heard::Left("web-4")];
        joined.into_iter().chain(news).all(|event| events.send(event).is_ok())
    }
}
