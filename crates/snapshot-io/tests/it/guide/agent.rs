use std::error::Error;
use std::path::Path;
use std::time::Duration;
use std::{env, io, thread};

use snapshot_io::{Event, Identity, Options};

fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_writer(io::stderr).init();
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
                let position = log.record(Event::User(time.into()));
                // If the disk fails, the library logs that, and this agent continues.
                _ = log.written(position).wait(Duration::from_secs(5));
                println!("handles event {time}");
            }
        }
    }
    Ok(log.close().wait(Duration::from_secs(5))?)
}
