//! Measurements of recording.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use snapshot_bench::{Names, member_event};
use snapshot_engine::{Mode, Replay};
use snapshot_format::{Lines, Record};
use snapshot_io::{Durability, Durable, Event, Member, Options, Policy, Position, Snapshotter};
use test_support::Rng;

use super::{SEED, TIME_LIMIT, peak_bytes};
use crate::Outcome;

/// An address for nodes whose address does not matter.
const ADDR: &[u8] = b"10.0.0.1:7946";

/// How long a rate is measured: long enough for several compactions.
const RATE_TIME: Duration = Duration::from_secs(1);

/// Records events without a pause, `at_a_time` per call, and waits only for the close.
pub(super) fn burst(events: &str, log: &str, at_a_time: usize) -> Outcome {
    let source = fs::read(events)?;
    let lines = records(&source)?;
    let options = Options::new().durability(Durability::Interval(Duration::from_secs(5)));
    let (snapshotter, _) = options.open(log)?;
    let start = Instant::now();
    let mut some = Vec::with_capacity(at_a_time);
    for lines in lines.chunks(at_a_time) {
        some.clear();
        for line in lines {
            some.push(member_event(line).ok_or("the input has lines other than members")?);
        }
        match some[..] {
            [event] => snapshotter.record(event),
            _ => snapshotter.record_all(&some),
        };
    }
    let took = start.elapsed();
    let stats = snapshotter.stats();
    snapshotter.close().wait(TIME_LIMIT)?;
    println!("seconds {:.9}\nevents {}", took.as_secs_f64(), lines.len());
    println!("overflows {}\nrewrites {}", stats.overflows, stats.rewrites);
    Ok(())
}

/// Prints the share of the nodes that have a wrong state in a log, which any library has written for these events.
pub(super) fn wrong(events: &str, log: &str) -> Outcome {
    let source = fs::read(events)?;
    let lines = records(&source)?;
    let (right, all) = right_nodes(&lines, log)?;
    println!("share {}", (all - right) as f64 / all as f64);
    Ok(())
}

/// Records joins, 1,000 per call, until all are synced.
pub(super) fn joins(events: &str, log: &str) -> Outcome {
    let source = fs::read(events)?;
    let lines = records(&source)?;
    let (snapshotter, _) = Options::new().open(log)?;
    let start = Instant::now();
    for lines in lines.chunks(1000) {
        let events: Option<Vec<_>> = lines.iter().map(member_event).collect();
        snapshotter.record_all(&events.ok_or("the input has lines other than members")?);
    }
    snapshotter.close().wait(TIME_LIMIT)?;
    println!("seconds {:.9}", start.elapsed().as_secs_f64());
    println!("kept {}", right_nodes(&lines, log)?.0);
    Ok(())
}

/// Records a join after each pause, until the input ends. Its name is the Unix time in nanoseconds.
pub(super) fn steadily(pause_ms: u64, log: &str) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    let input = thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink()));
    while !input.is_finished() {
        test_support::pause(Duration::from_millis(pause_ms));
        let name = SystemTime::UNIX_EPOCH.elapsed()?.as_nanos().to_string();
        snapshotter.record(Event::MemberJoin(Member::new(name.as_bytes(), ADDR)?));
    }
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Records `rate` changes a second among 100 nodes, and prints the cost for the library's writer and for the disk.
pub(super) fn load(rate: u32, seconds: u32, log: &str) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    let (before, start) = (snapshotter.stats(), Instant::now());
    let wait_until = |due: Duration| {
        while let Some(left) = due.checked_sub(start.elapsed()) {
            thread::park_timeout(left);
        }
    };
    for number in 0..rate * seconds {
        wait_until(Duration::from_secs(number.into()) / rate);
        let addr = format!("10.0.0.1:{}", 1 + number % 60_001);
        snapshotter.record_alive(format!("node-{}", number % 100), addr)?;
    }
    wait_until(Duration::from_secs(seconds.into()));
    let mut nanoseconds = 0.0;
    for task in fs::read_dir("/proc/self/task")? {
        let task = task?.path();
        if fs::read_to_string(task.join("comm"))?.starts_with("snapshot-writer") {
            let times = fs::read_to_string(task.join("schedstat"))?;
            nanoseconds = times.split(' ').next().unwrap_or_default().parse()?;
        }
    }
    let after = snapshotter.stats();
    println!("cpu_seconds {}\nwrites {}", nanoseconds / 1e9, after.writes - before.writes);
    println!("syncs {}\nrewrites {}", after.syncs - before.syncs, after.rewrites - before.rewrites);
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

fn records(source: &[u8]) -> Outcome<Vec<Record<'_>>> {
    Ok(Lines::new(source).map(|line| line.record()).collect::<Result<_, _>>()?)
}

/// Returns the number of nodes whose state in the log is that of their last event, and the number of all nodes.
fn right_nodes(events: &[Record<'_>], log: &str) -> Outcome<(usize, usize)> {
    let replay = Replay::new(Mode::Hardened, &Policy::default(), SEED);
    let (state, _) = snapshot_io::tools::replay(File::open(log)?, replay)?;
    let mut last = HashMap::new();
    for event in events {
        match *event {
            Record::Alive { name, addr } => last.insert(name, Some(addr)),
            Record::NotAlive { name } => last.insert(name, None),
            _ => None,
        };
    }
    Ok((last.iter().filter(|&(&name, &addr)| state.addr_of(name) == addr).count(), last.len()))
}

/// Records `total` nodes that join and leave, with at most 100,000 alive at a time; prints the peak memory.
pub(super) fn names(total: u64, log: &str) -> Outcome {
    const ALIVE: u64 = 100_000;
    let names = Names { bytes: 39 };
    let (snapshotter, _) = Options::new().open(log)?;
    let mut name = Vec::new();
    for node in 0..total {
        name.clear();
        names.write(node, &mut name);
        snapshotter.record(Event::MemberJoin(Member::new(&name, ADDR)?));
        if let Some(oldest) = node.checked_sub(ALIVE) {
            name.clear();
            names.write(oldest, &mut name);
            snapshotter.record(Event::MemberLeave(Member::new(&name, ADDR)?));
        }
    }
    let live = snapshotter.with_state(snapshot_io::State::live_bytes);
    println!("peak_bytes {}\nlive_bytes {live}", peak_bytes()?);
    println!("overflows {}", snapshotter.stats().overflows);
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Measures the latency of `record` during a rewrite of `nodes` nodes, and then without one.
pub(super) fn latency(nodes: u64, log: &str) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    let is_over = AtomicBool::new(false);
    let rewrite = snapshotter.compact();
    let busy = thread::scope(|scope| {
        scope.spawn(|| {
            let ended = rewrite.wait(TIME_LIMIT);
            is_over.store(true, Ordering::Relaxed);
            ended
        });
        paced(&snapshotter, nodes, |_| !is_over.load(Ordering::Relaxed))
    })?;
    let idle = paced(&snapshotter, nodes, |done| done < busy.len())?;
    for (when, mut times) in [("busy", busy), ("idle", idle)] {
        times.sort_unstable();
        let at = |share: usize| times[(times.len() - 1) * share / 1000].as_secs_f64();
        println!(
            "{when}_p50 {:.9}\n{when}_p999 {:.9}\n{when}_max {:.9}",
            at(500),
            at(999),
            at(1000)
        );
    }
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Records an event every 10 µs while `goes_on` returns true for their number; returns the duration of each call.
fn paced(
    snapshotter: &Snapshotter,
    nodes: u64,
    goes_on: impl Fn(usize) -> bool,
) -> Outcome<Vec<Duration>> {
    const INTERVAL: Duration = Duration::from_micros(10);
    let names = Names { bytes: 39 };
    let mut random = Rng::new(SEED);
    let (mut times, mut name) = (Vec::with_capacity(1 << 20), Vec::new());
    let mut due = Instant::now();
    while goes_on(times.len()) {
        name.clear();
        names.write(random.below(nodes), &mut name);
        let addr = format!("10.0.0.1:{}", 1 + random.below(65535));
        let event = Event::MemberUpdate(Member::new(&name, addr.as_bytes())?);
        // Spins, because the wake-up after a sleep would affect the measurement.
        due += INTERVAL;
        while Instant::now() < due {
            std::hint::spin_loop();
        }
        let start = Instant::now();
        snapshotter.record(event);
        times.push(start.elapsed());
    }
    Ok(times)
}

/// Measures the rate of events with default options: each thread waits for its event before it records the next.
///
/// With `has_clock`, the member clock advances with each event.
pub(super) fn commits(
    threads: u64,
    request: fn(&Snapshotter, Position) -> Durable,
    has_clock: bool,
    log: &str,
) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    let clock = has_clock.then(|| snapshotter.member_clock());
    snapshotter.sync().wait(TIME_LIMIT)?;
    let commits = AtomicU64::new(0);
    let start = Instant::now();
    let work = |thread: u64| -> Result<(), String> {
        let name = format!("node-{thread}");
        let member = Member::new(name.as_bytes(), ADDR).map_err(|error| error.to_string())?;
        for event in [Event::MemberJoin(member), Event::MemberLeave(member)].iter().cycle() {
            if let Some(clock) = &clock {
                clock.increment();
            }
            let position = snapshotter.record(*event);
            request(&snapshotter, position).wait(TIME_LIMIT).map_err(|error| error.to_string())?;
            commits.fetch_add(1, Ordering::Relaxed);
            if start.elapsed() > RATE_TIME {
                break;
            }
        }
        Ok(())
    };
    thread::scope(|scope| {
        let all: Vec<_> = (0..threads).map(|thread| scope.spawn(move || work(thread))).collect();
        all.into_iter().try_for_each(|one| one.join().map_err(|_| "a thread has panicked")?)
    })?;
    let rate = commits.into_inner() as f64 / start.elapsed().as_secs_f64();
    println!("per_second {rate}");
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Measures the rate of plain appends of a line, each followed by `fdatasync` if `syncs` is set.
pub(super) fn appends(syncs: bool, path: &str) -> Outcome {
    let mut file = File::options().append(true).create_new(true).open(path)?;
    file.sync_all()?;
    let (start, mut lines) = (Instant::now(), 0_u64);
    while start.elapsed() <= RATE_TIME {
        file.write_all(b"alive: node-0 10.0.0.1:7946\n")?;
        if syncs {
            file.sync_data()?;
        }
        lines += 1;
    }
    println!("per_second {}", lines as f64 / start.elapsed().as_secs_f64());
    Ok(())
}
