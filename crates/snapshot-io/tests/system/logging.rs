//! What a host with default options finds in its log. A process has only one logger, so each test runs in a child.

use std::sync::Mutex;
use std::time::Duration;

use log::{Level, LevelFilter, Log, Metadata, Record};
use snapshot_io::sim::{Call, Fault, SimStorage, errno};
use snapshot_io::{Event, Identity, OnForeignCluster, Options, Rejoiner, Snapshotter, Warning};
use test_support::wait_until;

use crate::common::{ADDR, DEADLINE, alive, child, fail_next, join, read};

const PATH: &str = "/snapshot";

/// The lines with their levels. The logger blocks while a test holds this lock.
static LINES: Mutex<Vec<(Level, String)>> = Mutex::new(Vec::new());

struct Logger;

impl Log for Logger {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &Record<'_>) {
        assert_eq!(record.target(), "snapshot_io");
        let text = record.args().to_string();
        assert!(!text.contains("panic-now"));
        LINES.lock().unwrap().push((record.level(), text));
    }

    fn flush(&self) {}
}

/// Runs `test` in a child that has a logger of the crate `log`.
fn with_logger(name: &str, test: impl FnOnce(&SimStorage)) {
    if child::given().is_none() {
        return child::run(&format!("logging::{name}"), "");
    }
    test_support::watch();
    log::set_logger(&Logger).unwrap();
    log::set_max_level(LevelFilter::Trace);
    test(&SimStorage::new());
}

fn open(disk: &SimStorage) -> Snapshotter {
    Options::new().storage(disk.clone()).open(PATH).unwrap().0
}

/// Waits for the next lines, and returns them without the path.
fn next_lines(count: usize) -> Vec<String> {
    wait_until("the lines", || LINES.lock().unwrap().len() >= count);
    let lines = std::mem::take(&mut *LINES.lock().unwrap()).into_iter();
    lines
        .map(|(level, text)| format!("{level}{}", text.replacen("snapshot /snapshot:", "", 1)))
        .collect()
}

#[test]
fn the_log_has_each_change_of_health_and_each_new_error_once() {
    with_logger("the_log_has_each_change_of_health_and_each_new_error_once", |disk| {
        // An ordinary life adds no line before those below.
        open(disk).record(join("a"));
        let log = open(disk);
        log.sync().wait(DEADLINE).unwrap();
        disk.limit_space(Some(0));
        let error = log.written(log.record(join("b"))).wait(DEADLINE).unwrap_err().source;
        log.compact().wait(DEADLINE).unwrap_err();
        log.compact().wait(DEADLINE).unwrap_err();
        disk.limit_space(None);
        log.close().wait(DEADLINE).unwrap();
        let expect = [
            &format!("ERROR a file operation has failed: {error}"),
            "WARN health: stale: a write failed",
            "WARN health: stale: a write failed; no space for a new log",
            "INFO health: good",
        ];
        assert_eq!(next_lines(4), expect);
    });
}

#[test]
fn the_log_has_the_findings_and_the_kept_file_as_bounded_text() {
    with_logger("the_log_has_the_findings_and_the_kept_file_as_bounded_text", |disk| {
        let hostile = format!("\x1b[2J\r{}\n", "\u{202e}".repeat(9000));
        disk.plant(PATH, format!("alive: a {ADDR}\nclock: 4\n{}", hostile.repeat(500)));
        drop(open(disk));
        let lines = next_lines(13);
        let summary = "WARN damaged; alive nodes: 1; member clock 4, event clock 0, query clock 0; \
                       findings: 500; the old file is kept as /snapshot.kept";
        assert_eq!(lines[0], summary);
        assert!(
            lines[1].starts_with("WARN line 3: unrecognized: `\\u{1b}[2J\\r\\u{202e}"),
            "{lines:?}"
        );
        assert!(lines[11].contains("not shown: 490;"), "{lines:?}");
        assert_eq!(lines[12..], ["INFO health: good"]);

        let name = format!("/\n{}", "\x07".repeat(200));
        let in_cluster = |id: &str| {
            let options = Options::new().identity(Identity::default().in_cluster(id).unwrap());
            options
                .on_foreign_cluster(OnForeignCluster::SetAside)
                .storage(disk.clone())
                .open(&name)
                .unwrap()
        };
        drop(in_cluster("blue"));
        drop(in_cluster("green"));
        for line in lines.iter().chain(&next_lines(3)) {
            assert!(
                line.len() < 1600 && line.bytes().all(|it| matches!(it, b' '..=b'~')),
                "{line}"
            );
        }
    });
}

#[test]
fn the_log_has_a_torn_end_and_a_bad_health_at_the_start() {
    with_logger("the_log_has_a_torn_end_and_a_bad_health_at_the_start", |disk| {
        open(disk).record(join("a"));
        disk.edit(PATH, |file| file.extend(b"alive: b"));
        fail_next(disk, Call::Lock, Fault::error(errno::ENOLCK).lasting());
        drop(open(disk));
        let expect = [
            "INFO torn; alive nodes: 1; member clock 0, event clock 0, query clock 0",
            "WARN health at the start: stale: the file was not sealed to its last byte; the path cannot be locked",
            "WARN health: impaired; the path cannot be locked",
        ];
        assert_eq!(next_lines(3), expect);
    });
}

#[test]
fn the_log_has_the_first_dropped_event_of_each_kind_and_few_others() {
    with_logger("the_log_has_the_first_dropped_event_of_each_kind_and_few_others", |disk| {
        let log = open(disk);
        for _ in 0..99 {
            log.record(Event::User(u64::MAX.into()));
        }
        log.record_alive("a\nleave", ADDR).unwrap_err();
        drop(log.leave());
        log.record_all(&[join("b")]);
        log.clone().close().wait(DEADLINE).unwrap();
        log.record(join("c"));
        let too_high =
            "WARN the event was dropped, because its Lamport time is higher than max_clock";
        let expect = [
            too_high,
            "WARN health: impaired; a Lamport time above max_clock was dropped",
            &format!("{too_high} (10 such events so far)"),
            "WARN an event about `a\\nleave` was dropped: the member's name: byte 1 is a newline, which is not allowed here",
            "INFO the event was dropped, because this node has left the cluster",
            "WARN the event was dropped, because the snapshot is closed",
        ];
        assert_eq!(next_lines(6), expect);
    });
}

#[test]
fn a_logger_that_blocks_stops_neither_open_nor_a_write_nor_the_close() {
    with_logger("a_logger_that_blocks_stops_neither_open_nor_a_write_nor_the_close", |disk| {
        let blocked = LINES.lock().unwrap();
        disk.plant(PATH, format!("alive: a {ADDR}\nnonsense\n"));
        let log = open(disk);
        log.record(Event::User(u64::MAX.into()));
        log.written(log.record(join("b"))).wait(DEADLINE).unwrap();
        log.record(join("c"));
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(alive(&read(&disk.contents(PATH).unwrap())), ["a", "b", "c"]);
        drop(blocked);
        assert!(next_lines(1)[0].starts_with("WARN damaged"));
    });
}

#[test]
fn a_logger_that_panics_shows_in_the_health() {
    with_logger("a_logger_that_panics_shows_in_the_health", |disk| {
        let log = open(disk);
        log.record_alive("panic-now", "no address").unwrap_err();
        wait_until("the warning", || log.health().warnings().eq([Warning::CallbackPanicked]));
        log.durable(log.record(join("a"))).wait(DEADLINE).unwrap();
    });
}

#[test]
fn an_empty_seed_is_skipped_with_a_line() {
    with_logger("an_empty_seed_is_skipped_with_a_line", |disk| {
        let log = open(disk);
        let rejoiner = log.rejoin().with_seeds("10.0.0.1:1, 10.0.0.2:1, ".split(','));
        let contacts: Vec<_> = std::iter::from_fn(|| rejoiner.poll_contact()).collect();
        let addrs: Vec<_> =
            contacts.iter().map(|it| it.socket_addr().unwrap().to_string()).collect();
        assert_eq!(addrs, ["10.0.0.1:1", "10.0.0.2:1"]);
        assert!(next_lines(1)[0].starts_with("WARN an empty seed is skipped"));
    });
}

#[test]
fn a_seed_without_a_port_is_named_and_still_dialled() {
    with_logger("a_seed_without_a_port_is_named_and_still_dialled", |disk| {
        let log = open(disk);
        let rejoiner = log.rejoin().with_seeds(["seed.example", "seed.example:1", "::1\n2"]);
        let named = |seed| {
            format!(
                "WARN the seed `{seed}` has no port, or is not host:port; \
                 check the seeds in the agent's configuration"
            )
        };
        assert_eq!(next_lines(2), ["seed.example", "::1\\n2"].map(named));
        assert_eq!(rejoiner.poll_contact().unwrap().addr(), "seed.example");
    });
}

/// Lets all contacts fail at once, for this much virtual time.
fn dial(rejoiner: &Rejoiner, time: Duration) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap().block_on(async {
        let run = rejoiner.run_async(|_, _| async { false }, tokio::time::sleep);
        tokio::time::timeout(time, run).await.unwrap_err();
    });
}

#[test]
fn the_log_has_each_isolation_in_few_lines_and_its_end() {
    with_logger("the_log_has_each_isolation_in_few_lines_and_its_end", |disk| {
        let options = Options::new().identity(Identity::of_node("own").unwrap());
        let (log, _) = options.storage(disk.clone()).open(PATH).unwrap();
        let rejoiner = log.rejoin().with_seeds(["seed:1"]);
        // An agent that finds a peer in its first round logs nothing, and nor do contacts with a peer.
        drop(rejoiner.poll_contact());
        log.record_alive("a", ADDR).unwrap();
        dial(&rejoiner, Duration::from_secs(3600));
        for _ in 0..2 {
            log.record_failed("a").unwrap();
            dial(&rejoiner, Duration::from_secs(3 * 3600));
            log.record_alive("a", ADDR).unwrap();
            let lines = next_lines(4);
            let counts = lines[..3].iter().map(|line| {
                let rest =
                    line.strip_prefix("WARN isolated: no contact has found a peer (contacts: ");
                rest.unwrap().split_once(", missing nodes: 1, seeds: 1); ").unwrap().0.len()
            });
            assert!(counts.eq([1, 2, 3]), "rounds 1, 10 and 100: {lines:?}");
            assert!(
                lines[3].starts_with("INFO no longer isolated: ") && lines.len() == 4,
                "{lines:?}"
            );
        }
    });
}

#[test]
fn the_intact_file_of_a_renamed_node_or_cluster_is_not_called_damaged() {
    with_logger("the_intact_file_of_a_renamed_node_or_cluster_is_not_called_damaged", |disk| {
        let open = |node: &str, cluster: &str| {
            let identity = Identity::of_node(node).unwrap().in_cluster(cluster).unwrap();
            let options = Options::new().identity(identity).storage(disk.clone());
            options.on_foreign_cluster(OnForeignCluster::Adopt).open(PATH).unwrap().0
        };
        drop(open("a-1", "blue"));
        for (cluster, change) in [
            ("blue", "owner has changed, and was `a-1`"),
            ("red", "cluster has changed, and was `blue`"),
        ] {
            drop(open("a-2", cluster));
            let line = &next_lines(2)[0];
            assert!(line.starts_with("WARN clean; ") && line.ends_with(change), "{line}");
        }
    });
}

#[test]
fn the_subscriber_of_the_call_of_open_gets_the_lines_or_else_a_later_global_one() {
    const TEST: &str =
        "logging::the_subscriber_of_the_call_of_open_gets_the_lines_or_else_a_later_global_one";
    if child::given().is_none() {
        return child::run(TEST, "");
    }
    let dir = tempfile::tempdir().unwrap();
    let subscriber = |name: &str| {
        let file = std::fs::File::create(dir.path().join(name)).unwrap();
        tracing_subscriber::fmt().with_writer(file).finish()
    };
    let scoped =
        tracing::subscriber::with_default(subscriber("scoped"), || open(&SimStorage::new()));
    let unscoped = open(&SimStorage::new());
    tracing::subscriber::set_global_default(subscriber("global")).unwrap();
    for (log, name) in [(scoped, "scoped"), (unscoped, "global")] {
        log.record_alive(name, "no address").unwrap_err();
        let text = || std::fs::read_to_string(dir.path().join(name)).unwrap();
        wait_until("the line", || text().contains(&format!("an event about `{name}`")));
        assert_eq!(text().lines().count(), 1);
    }
}
