//! All that Serf's `snapshot.go` does, in the order of an agent's life; `docs/COMPATIBILITY.md` has the table.
//!
//! `cargo run -p snapshot-io --example snapshotter`

use std::error::Error;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use snapshot_io::{Coordinate, Event, Identity, Member, Options, Snapshotter, tee};

const PATIENCE: Duration = Duration::from_secs(5);

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> Outcome {
    let dir = tempfile::tempdir()?;
    run(&dir.path().join("serf.snapshot"), &mut io::stdout())
}

/// Starts an agent three times: it shuts down, it leaves, and it stays alone.
pub(crate) fn run(path: &Path, out: &mut impl Write) -> Outcome {
    let log = start(path, out)?;
    pass_events_on(&log, out)?;
    // `updateCoordinate`.
    log.set_coordinate(Coordinate::new([0.25; 8], 1.5, 0.0, 0.001)?);
    // `compact`, which otherwise runs when the file has grown.
    log.compact().wait(PATIENCE)?;
    // `shutdownCh` and `Wait`.
    log.close().wait(PATIENCE)?;

    let log = start(path, out)?;
    // `Leave`.
    log.leave().wait(PATIENCE)?;
    log.close().wait(PATIENCE)?;
    writeln!(out, "  leaves")?;

    Ok(start(path, out)?.close().wait(PATIENCE)?)
}

/// `NewSnapshotter`, and what Serf's `Create` asks it.
fn start(path: &Path, out: &mut impl Write) -> Outcome<Snapshotter> {
    let (log, recovery) = Options::new()
        .identity(Identity::of_node("web-1")?.in_cluster("prod")?)
        .min_compact_size(128 * 1024)
        .rejoin_after_leave(false)
        .open(path)?;
    // `LastClock`, `LastEventClock` and `LastQueryClock`.
    let clocks = recovery.clocks;
    writeln!(out, "starts after event {} and query {}", clocks.event_clock, clocks.query_clock)?;
    // `AliveNodes`.
    for node in log.rejoin_candidates(usize::MAX) {
        writeln!(out, "  knows {} at {}", node.name.escape_ascii(), node.addr)?;
    }
    // Up to 0.8.1, `replay` gives this to `coordClient`. Give it to your engine before that starts.
    if let Some(coordinate) = recovery.coordinate {
        writeln!(out, "  has a coordinate of height {}", coordinate.height())?;
    }
    Ok(log)
}

/// `teeStream`: the engine sends to one channel, and the application receives from another.
fn pass_events_on(log: &Snapshotter, out: &mut impl Write) -> Outcome {
    let ((engine, input), (output, application)) = (channel(), channel());
    // `clock`, which the engine and the snapshotter share.
    let (clock, log) = (log.member_clock(), log.clone());
    let stream = thread::spawn(move || {
        let record = |log: &Snapshotter, event: &Event<'_>| _ = log.record(*event);
        tee(&log, input, record, |event| match output.send(event) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        });
    });
    let web_2 = Member::new(b"web-2", b"10.0.0.2:7946")?;
    let web_3 = Member::new(b"web-3", b"10.0.0.3:7946")?;
    for event in [Event::MemberJoin(web_2), Event::MemberJoin(web_3), Event::MemberLeave(web_3)] {
        clock.increment();
        engine.send(event)?;
    }
    engine.send(Event::User(41.into()))?;
    engine.send(Event::Query(7.into()))?;
    drop(engine);
    writeln!(out, "  the application gets {} events", application.iter().count())?;
    stream.join().map_err(|_| "the stream has panicked".into())
}
