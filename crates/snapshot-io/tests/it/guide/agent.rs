use std::error::Error;
use std::io::Write;
use std::path::Path;
use std::time::Duration;
use std::{env, io, thread};

use snapshot_io::{Event, Identity, Options};

fn main() -> Result<(), Box<dyn Error>> {
    // By default, this logger panics if its own disk is full.
    tracing_subscriber::fmt().with_writer(io::stderr).log_internal_errors(false).init();
    run(env::args_os().nth(1).ok_or("usage: agent SNAPSHOT")?.as_ref())
}

fn run(path: &Path) -> Result<(), Box<dyn Error>> {
    let identity = Identity::of_node("web-1")?.in_cluster("prod")?;
    let (log, _) = Options::new().identity(identity).open(path)?;
    let (mut engine, events) = Engine::start(log.member_clock());
    let rejoiner = log.rejoin().with_seeds(["10.0.0.9:7946"]);
    thread::spawn(move || rejoiner.run(|_name, addr| engine.contact(addr)));
    for event in events {
        match event {
            Heard::Joined(name, addr) => _ = log.record_alive(name, addr),
            Heard::Failed(name) => _ = log.record_failed(name),
            Heard::Left(name) => _ = log.record_gone(name),
            Heard::User(time) if log.is_old_event(time) => {}
            Heard::User(time) => {
                let written = log.written(log.record(Event::User(time.into())));
                // A full or hanging disk must not hold up the events of the members.
                _ = log.health().stale.is_none().then(|| written.wait(Duration::from_millis(100)));
                _ = writeln!(io::stdout(), "handles event {time}");
            }
        }
    }
    Ok(log.close().wait(Duration::from_secs(5))?)
}
