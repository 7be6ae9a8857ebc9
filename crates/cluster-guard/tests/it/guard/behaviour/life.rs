//! A record belongs to one life of one machine.

use cluster_guard::file::{Reader, Saved};
use cluster_guard::{AgentConfig, Encryption, Files, Pool, Record, Run, Settings};
use snapshot_engine::{Instant, UnixMillis};

use crate::common::{CONSUL, at, own_list, record};
use crate::file::read;
use crate::guard::Bench;

pub(super) const KEPT: Files = Files::Kept { since: UnixMillis(0) };

impl Bench {
    /// Restarts the guard with what its file says.
    pub(super) fn restart(&mut self) {
        let old = self.guard.record();
        let mut file = [b"#@node: ", old.own().unwrap(), b"\n"].concat();
        file.extend(old.lines().flatten());
        let contents = read(&file);
        let rewritten = contents.record.write_to(contents.head);
        let record = Record::read_from(old.own(), &rewritten, UnixMillis(0));
        self.guard = Self::new(CONSUL, Run::default(), record).guard;
    }
}

/// Returns whether the guard of `s1` brings it back. It runs once with each state of the files.
fn returns(record: Record, own_peers: &'static str, files: &[Option<Files>]) -> bool {
    let mut bench =
        Bench { list: Some("s1"), raft: own_peers, ..Bench::new(CONSUL, Run::default(), record) };
    for (run, state) in files.iter().enumerate() {
        bench.restart();
        state.inspect(|files| bench.guard.handle_files(*files));
        if run + 1 == files.len() {
            bench.answers = [("2", "s2 s3 s1#:left")].into();
        }
        bench.run(60);
    }
    assert_eq!(bench.says("this server is no longer a Raft peer"), bench.guard.joins() == 0);
    bench.guard.joins() > 0
}

#[test]
fn a_removed_server_returns_only_with_all_its_files() {
    let (seen, with_log) = (|| record(CONSUL.pool, &["s1 s2 s3"]), "s1=123 s2=23>2 s3=23>2");
    assert!(returns(seen(), with_log, &[Some(KEPT)]));
    assert!(returns(seen(), with_log, &[Some(Files::Unreadable), Some(KEPT)]));
    let mut bench = Bench { raft: "s1=123 s2=", ..Bench::complete("s1 s2 s3", "s1") };
    bench.answers = [("2", "s2 s1#:left")].into();
    bench.guard.handle_files(KEPT);
    bench.run(60);
    assert_eq!(bench.guard.joins(), 0, "s2 may have been reused");
    assert!(!returns(seen(), "s1= s2=23>2 s3=23>2", &[Some(KEPT)]));
    for files in [None, Some(Files::Unreadable), Some(Files::Kept { since: at(1).wall })] {
        assert!(!returns(seen(), with_log, &[files]), "{files:?}");
    }
    // The new snapshot has met a client since.
    assert!(!returns(seen(), with_log, &[Some(Files::SnapshotLost), Some(KEPT)]));
    let inferred =
        Record::default().with_inferred_nodes(b"s1", seen().nodes().cloned(), at(0).wall);
    assert!(!returns(inferred.clone(), with_log, &[Some(KEPT)]));
    let mut confirmed = inferred;
    confirmed.update(at(1), &own_list("s1 s2 s3"));
    assert!(returns(confirmed, with_log, &[Some(KEPT)]));
}

#[test]
fn a_removed_server_that_was_ahead_of_the_leader_stays_out() {
    let removed = |raft, indexes| {
        let mut bench = Bench { raft, indexes, ..Bench::complete("s1 s2 s3", "s1") };
        bench.answers = [("2", "s2 s3 s1#:left")].into();
        bench.guard.handle_files(KEPT);
        bench.run(60);
        bench
    };
    let led = "s1=123 s2=23>2 s3=23>2";
    // Autopilot has removed it. One log is enough to show that, and the follower s3 may lag behind.
    for indexes in [&[("1", 90), ("2", 90), ("3", 7)][..], &[("1", 90), ("3", 90)]] {
        assert!(removed(led, indexes).guard.joins() > 0, "{indexes:?}");
    }
    for (raft, lasts) in [(led, true), ("s1=123 s2=23 s3=23", false)] {
        let mut bench = removed(raft, &[("1", 90), ("2", 89), ("3", 89)]);
        let notices = bench.notices();
        for advice in
            ["may be ahead", "stop the servers and run `serfsnap doctor`", "leave them running"]
        {
            assert!(notices[1].contains(advice), "{notices:?}");
        }
        assert_eq!((bench.guard.joins(), bench.guard.counts().blocked), (0, 1));
        (bench.raft, bench.indexes) = (led, &[("1", 90), ("2", 500)]);
        bench.restart();
        bench.guard.handle_files(KEPT);
        bench.run(60);
        assert_eq!(
            (bench.guard.joins() == 0, bench.says("writes that the others lack")),
            (lasts, lasts)
        );
        // An operator has brought it back, and then autopilot removes it.
        for list in ["s1 s2 s3", "s1"] {
            bench.list = Some(list);
            bench.run(10);
        }
        assert!(bench.guard.joins() > 0);
    }
}

#[test]
fn a_removed_server_stays_out_if_its_log_could_not_be_compared() {
    let led = "s1=123 s2=23>2 s3=23>2";
    for indexes in [&[][..], &[("1", 90)], &[("2", 40), ("3", 40)], &[("1", 90), ("3", 7)]] {
        let mut bench = Bench { raft: led, indexes, ..Bench::complete("s1 s2 s3", "s1") };
        bench.answers = [("2", "s2 s3 s1#:left")].into();
        for _ in 0..2 {
            bench.guard.handle_files(KEPT);
            bench.run(60);
            assert_eq!((bench.guard.joins(), bench.guard.counts().blocked), (0, 1), "{indexes:?}");
            assert!(bench.says("Raft's index could not be read"), "{indexes:?}");
            // The calls work again, but the log of the leader may have grown meanwhile.
            bench.indexes = &[("1", 90), ("2", 500)];
            bench.restart();
        }
        // An operator has brought it back, and then autopilot removes it.
        bench.guard.handle_files(KEPT);
        for list in ["s1 s2 s3", "s1"] {
            bench.list = Some(list);
            bench.run(10);
        }
        assert!(bench.guard.joins() > 0);
    }
}

/// An election hides the leader while its log is short, so no comparison of the logs is recorded.
#[test]
fn a_left_out_server_stays_out_when_the_log_of_the_leader_has_grown() {
    for early in [&[("1", 90)][..], &[("1", 90), ("2", 40), ("3", 40)]] {
        let mut bench = Bench::complete("s1 s2 s3 c7", "s1");
        bench.answers = [("2", "s2 s3 c7"), ("7", "s2 s3 c7 s1#:failed")].into();
        let late = &[("1", 90), ("2", 500), ("3", 500)][..];
        for (raft, indexes) in [("s1=123 s2=23 s3=23", early), ("s1=123 s2=23>2 s3=23>2", late)] {
            (bench.raft, bench.indexes) = (raft, indexes);
            bench.restart();
            bench.guard.handle_files(KEPT);
            bench.run(60);
            assert_eq!(bench.guard.joins(), 0, "{raft}");
        }
        let notices = bench.notices().concat();
        for words in ["a recovery may have left it out", "move its raft and node-id away"] {
            assert!(notices.contains(words), "{notices}");
        }
    }
}

#[test]
fn a_guard_whose_files_are_the_same_joins_a_server_that_its_agent_has_forgotten() {
    let joins = |removal: &[&str], files, raft, indexes| {
        let seen = record(CONSUL.pool, &[&["s2 s1 s3"], removal].concat());
        let mut bench = Bench { raft, indexes, ..Bench::new(CONSUL, Run::default(), seen) };
        (bench.list, bench.answers) = (Some("s2 s3"), [("1", "s1")].into());
        bench.guard.handle_files(files);
        bench.run(60);
        bench.guard.joins() > 0
    };
    let removal = &["s2 s1:failed s3", "s2 s1:left s3"][..];
    let (led, behind) = ("s1=123 s2=23>2 s3=23>2", &[("1", 40), ("2", 90), ("3", 90)][..]);
    assert!(joins(removal, KEPT, led, behind));
    // After a power cut, the others have elected a leader before s1 was back.
    assert!(joins(&[], KEPT, led, behind));
    // The others were restored, or have applied a `peers.json`.
    assert!(!joins(removal, Files::Unreadable, led, behind));
    assert!(!joins(removal, Files::Kept { since: at(5).wall }, led, behind));
    // s1 has applied a `peers.json`, or is ahead, or its log is unknown.
    for indexes in [&[("1", 0), ("2", 90)][..], &[("1", 91), ("2", 90)], &[("2", 90)]] {
        assert!(!joins(removal, KEPT, led, indexes), "{indexes:?}");
    }
    for raft in ["s1=123 s2=23 s3=23", "s1=13 s2=23>2 s3=23>2", "s1= s2=23>2 s3=23>2"] {
        assert!(!joins(removal, KEPT, raft, behind), "{raft}");
    }
}

#[test]
fn a_server_at_a_new_address_is_joined_only_if_raft_has_that_address() {
    let joins = |asked, there, raft| {
        let mut bench = Bench { raft, ..Bench::complete("s1 s2 s3", "s1@9") };
        bench.indexes = &[("9", 7), ("2", 7), ("3", 7)];
        bench.run(10);
        bench.restart();
        bench.answers = [(asked, there)].into();
        bench.guard.handle_files(KEPT);
        bench.run(60);
        let advice = "its disk may be a copy; if it belongs to this cluster";
        assert_eq!(bench.says(advice), bench.guard.joins() == 0);
        bench.guard.joins() > 0
    };
    assert!(!joins("2", "s2 s3 s1:failed", "s1@9=123 s2=123>2 s3=123>2"));
    assert!(!joins("2", "s2 s3 s1#:left", "s1@9=123 s2=23>2 s3=23>2"));
    assert!(joins("2", "s2 s3", "s1@9=239 s2=239 s3=239"));
}

#[test]
fn a_datacenter_at_new_addresses_does_not_join_its_old_federation() {
    for (own, joins) in [("s1.eu", true), ("s1.eu@9", false)] {
        let settings = Settings { pool: Pool::Nomad, ..CONSUL };
        let before = record(Pool::Nomad, &["s1.eu s2.us"]);
        let mut bench = Bench { list: Some(own), ..Bench::new(settings, Run::default(), before) };
        (bench.answers, bench.raft) = ([("2", "s2.us")].into(), "s1.eu@9=9>9 s2.us=2>2");
        bench.guard.handle_files(KEPT);
        bench.run(60);
        assert_eq!(bench.guard.joins() > 0, joins, "{own}");
    }
}

#[test]
fn a_record_is_set_aside_after_a_leave_and_a_deleted_snapshot() {
    for (files, expect) in [(KEPT, "ask 1, join 1"), (Files::SnapshotLost, "set aside")] {
        let mut bench = Bench::with("c7 s1", "c7 s1");
        let mut config = AgentConfig::new(Encryption::Off);
        config.rejoin_after_leave = true;
        bench.guard.configure(config);
        bench.guard.handle_leave(Instant(bench.now));
        (bench.list, bench.answers) = (None, [("1", "s1 c7:failed")].into());
        bench.run(5);
        bench.guard.handle_files(files);
        (bench.list, bench.joined) = (Some("c7"), Some("c7 s1"));
        bench.run(4);
        assert_eq!(bench.calls(), expect);
    }
}

#[test]
fn a_client_with_new_files_joins_only_a_cluster_that_expects_it() {
    let joins = |files, there| {
        let mut bench = Bench { seeds: "1", ..Bench::complete("c7 s1", "c7") };
        bench.answers = [("1", there)].into();
        bench.guard.handle_files(files);
        bench.run(60);
        bench.guard.joins() > 0
    };
    assert!(joins(KEPT, "s1") && joins(KEPT, "s1 c7#:left"));
    for files in [Files::SnapshotLost, Files::Unreadable, Files::Kept { since: at(1).wall }] {
        assert!(joins(files, "s1 c7#:failed"));
        assert!(!joins(files, "s1") && !joins(files, "s1 c7:left"));
        assert!(joins(files, "s1 c7:failed") && !joins(files, "s1 c7#9@9:failed"));
    }
}

#[test]
fn a_client_with_new_files_and_a_new_address_may_be_a_copy() {
    let mut bench = Bench::complete("c7 s1", "c7@9");
    bench.answers = [("1", "s1 c7#:failed")].into();
    bench.guard.handle_files(Files::SnapshotLost);
    bench.run(60);
    assert_eq!(bench.guard.joins(), 0);
}

#[test]
fn a_client_that_ran_beside_its_twin_stays_out_when_that_fails() {
    // Members list a client that has only moved at its old address for a short time.
    for (seconds, joins) in [(30, true), (300, false)] {
        let mut bench = Bench { seeds: "1", ..Bench::complete("c7 s1", "c7@9") };
        bench.guard.handle_files(KEPT);
        for there in ["s1 c7", "s1 c7:failed"] {
            bench.answers = [("1", there)].into();
            bench.run(seconds);
        }
        assert_eq!(bench.guard.joins() > 0, joins, "{seconds}");
    }
}

#[test]
fn a_lone_server_with_new_files_joins_clients_only_if_it_follows_a_leader() {
    let joins = |files, raft| {
        let mut bench = Bench { raft, ..Bench::complete("s1 s2 s3 c7", "s1") };
        bench.answers = [("7", "c7")].into();
        bench.guard.handle_files(files);
        bench.run(60);
        bench.guard.joins() > 0
    };
    assert!(joins(KEPT, "s1=123 s2=123 s3=123") && joins(Files::SnapshotLost, "s1=123>2"));
    assert!(!joins(Files::SnapshotLost, "s1=123 s2=123 s3=123"));
}

#[test]
fn a_record_from_another_address_justifies_no_join_of_a_client() {
    let mut bench = Bench::complete("s1 c7 c8", "s1@9");
    bench.run(10);
    bench.list = Some("s1@9 c8");
    bench.run(10);
    bench.restart();
    (bench.list, bench.answers) =
        (Some("s1@9"), [("7", "c7 s1#:failed"), ("8", "c8 s1#:failed")].into());
    bench.run(60);
    let calls = bench.calls();
    assert!(calls.contains("join 8") && !calls.contains("join 7"), "{calls}");
    assert!(
        bench.says(
            "its disk may be a copy; if it belongs to this cluster and no server was recovered with peers.json, \
             run `consul join 10.0.0.7"
        )
    );
}

#[test]
fn a_new_address_is_saved_although_the_clock_went_back() {
    let mut record = Record::default();
    record.update(at(100), &own_list("s1 c7"));
    let saved = Saved::new(&Reader::new(7).finish(None).head, &record, 0, 7);
    assert!(record.update(at(0), &own_list("s1@9")).is_changed);
    assert!(saved.update(&record).is_none(), "the file must be rewritten");
    assert_eq!(record.lines().next().unwrap(), b"# life: 0 1700000100001\n");
}
