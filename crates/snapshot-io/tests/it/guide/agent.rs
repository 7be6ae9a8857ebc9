use std::error::Error;
use std::io::{Write, stderr};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{env, iter, thread};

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
    let rejoin_after_loss = rejoin(&log, engine);
    for event in events {
        let is_loss = matches!(event, Heard::Failed(_) | Heard::Left(_));
        if let Err(error) = record(&log, event) {
            eprintln!("snapshot: {error}");
        }
        if is_loss {
            rejoin_after_loss();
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

/// Starts a thread for the contacts. Returns the function to call after a member has failed or left.
fn rejoin(log: &Snapshotter, engine: Arc<Engine>) -> impl Fn() + use<> {
    // The seed nodes of the configuration.
    let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    let (request_run, requests) = mpsc::sync_channel(1);
    let (runner, dialler) = (rejoiner.clone(), Arc::clone(&engine));
    thread::spawn(move || {
        // One run now, and one for each request.
        for () in iter::once(()).chain(requests) {
            runner.run(|_name, addr| dialler.contact(addr));
        }
    });
    move || {
        if !engine.has_peers() {
            rejoiner.alone();
        }
        // If the channel is full, another run is requested already.
        _ = request_run.try_send(());
    }
}

// Replace everything below by your gossip engine. This one finds a cluster, loses it, finds one peer again, and stops.
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

enum Heard {
    Joined(&'static str, &'static str),
    Failed(&'static str),
    Left(&'static str),
    User(u64),
}

struct Engine {
    clock: Arc<LamportClock>,
    has_joined: AtomicBool,
    events: Mutex<Option<mpsc::Sender<Heard>>>,
}

impl Engine {
    fn start(clock: Arc<LamportClock>) -> (Arc<Self>, mpsc::Receiver<Heard>) {
        let (sender, events) = mpsc::channel();
        let engine = Self { clock, has_joined: false.into(), events: Some(sender).into() };
        (Arc::new(engine), events)
    }

    /// Returns the present state, which can be ahead of the events in the channel.
    fn has_peers(&self) -> bool {
        self.events.lock().unwrap().is_none()
    }

    fn contact(&self, addr: &str) -> bool {
        let mut events = self.events.lock().unwrap();
        if self.has_joined.swap(true, Ordering::Relaxed) {
            let Some(events) = events.take_if(|_| addr == "10.0.0.2:7946") else { return false };
            println!("finds web-2 again");
            return events.send(Heard::Joined("web-2", "10.0.0.2:7946")).is_ok();
        }
        println!("joins at {addr}, at Lamport time {}", self.clock.increment());
        let news = [
            Heard::Joined("web-2", "10.0.0.2:7946"),
            Heard::Joined("web-3", "10.0.0.3:7946"),
            Heard::Joined("web-4", "10.0.0.4:7946"),
            Heard::User(41),
            Heard::Failed("web-3"),
            Heard::Left("web-4"),
            Heard::Failed("web-2"),
        ];
        events.as_ref().is_some_and(|events| news.into_iter().all(|it| events.send(it).is_ok()))
    }
}
