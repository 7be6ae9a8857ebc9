//! The feature `serde` of this crate and of the two below it, in JSON and in a binary format.

use std::fmt::Debug;
use std::time::Duration;

use proptest::prelude::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use snapshot_io::engine::Membership;
use snapshot_io::format::{Lines, Seal, SealFault};
use snapshot_io::tools::{Mode, Record, Replay, Trust, replay};
use snapshot_io::{
    Addr, Cause, Coordinate, Durability, Event, Health, Identity, Member, Name, OnForeignCluster,
    OwnedCandidate, Policy, Recovery, Report, Snapshotter, State, Text, UnixMillis, Warning,
};
use test_support::snapshots::sealed_at;

const COORDINATE: &str =
    r#"{"Vec":[0.5,0.0,0.0,0.0,0.0,0.0,0.0,0.0],"Error":1.5,"Adjustment":0.0,"Height":0.25}"#;

fn binary(value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, Vec::new()).unwrap()
}

fn read(file: &[u8]) -> (State, Report) {
    replay(file, Replay::new(Mode::Hardened, &Policy::default(), 7)).unwrap()
}

/// Checks the round trips of a value that owns its bytes, and returns its JSON.
#[track_caller]
fn round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) -> String {
    let json = serde_json::to_string(value).unwrap();
    assert_eq!(&serde_json::from_str::<T>(&json).unwrap(), value);
    // A reader lends no bytes.
    assert_eq!(&serde_json::from_reader::<_, T>(json.as_bytes()).unwrap(), value);
    assert_eq!(&postcard::from_bytes::<T>(&binary(value)).unwrap(), value);
    json
}

/// Checks the JSON and the round trips of a value that may borrow from its input.
#[track_caller]
fn check<T: Serialize + Deserialize<'static> + PartialEq + Debug>(value: &T, json: &'static str) {
    assert_eq!(serde_json::to_string(value).unwrap(), json);
    assert_eq!(&serde_json::from_str::<T>(json).unwrap(), value);
    assert_eq!(&postcard::from_bytes::<T>(binary(value).leak()).unwrap(), value);
}

#[track_caller]
fn check_refused<T: Deserialize<'static> + Debug>(json: &'static str, why: &str) {
    let error = serde_json::from_str::<T>(json).unwrap_err().to_string();
    assert!(error.contains(why), "{error}");
}

/// Programs store this JSON, so it must stay as it is.
#[test]
fn values_have_a_stable_form() {
    let record = |line: &'static str| Record::try_from(line).unwrap();
    check(&record("alive: a h:1"), r#"{"alive":{"name":"a","addr":"h:1"}}"#);
    check(&record("not-alive: a"), r#"{"not-alive":{"name":"a"}}"#);
    check(&record("event-clock: 7"), r#"{"event-clock":7}"#);
    check(&record("leave"), r#""leave""#);
    check(&record("# note"), r#"{"comment":" note"}"#);
    check(&record("#@new: 1"), r#"{"extension":"new: 1"}"#);
    check(&record("#@cluster: prod"), r#"{"cluster":"prod"}"#);
    check(&record("#@failed: a h:1 5"), r#"{"failed":{"name":"a","addr":"h:1","at":5}}"#);
    let seal = Seal { len: 1, at: UnixMillis(2), crc: 3 };
    check(&Trust::Sealed(seal), r#"{"sealed":{"len":1,"at":2,"crc":3}}"#);
    check(&Trust::Damaged(SealFault::Checksum), r#"{"damaged":"checksum"}"#);
    check(&COORDINATE.parse::<Coordinate>().unwrap(), COORDINATE);
    let join = Event::MemberJoin(Member::of("a", "h:1").unwrap());
    check(&join, r#"{"member-join":{"name":"a","addr":"h:1"}}"#);
    check(
        &(Mode::Serf, Membership::Gone, OnForeignCluster::SetAside),
        r#"["serf","gone","set-aside"]"#,
    );
    check(&Durability::Interval(Duration::from_secs(5)), r#"{"interval":{"secs":5,"nanos":0}}"#);
    check(&Identity::new(None, Some(b"a\xff")).unwrap(), r#"{"cluster":null,"node":[97,255]}"#);
    let mut health = Health::default().with(Warning::NoSpace).with(Warning::Unlocked);
    health.stale = Some(Cause::WriteFailed);
    check(&health, r#"{"stale":"write-failed","warnings":["unlocked","no-space"]}"#);

    let (state, report) = read(b"alive: b h:2\nalive: a h:1\n#@failed: c h:3 5\nclock: 7\nwhat\n");
    check(
        &state,
        concat!(
            r#"{"alive":[{"name":"a","addr":"h:1"},{"name":"b","addr":"h:2"}],"#,
            r#""failed":[{"name":"c","addr":"h:3","at":5}],"max_failed":10000,"#,
            r#""clocks":{"clock":7,"event_clock":0,"query_clock":0},"coordinate":null}"#
        ),
    );
    check(
        &report.findings[0],
        r#"{"kind":"unrecognized","line":5,"offset":53,"len":4,"excerpt":"what"}"#,
    );
    check(&report.verdict(), r#""damaged""#);
    let failed = Box::leak(Box::new(state)).rejoin_candidates(None, 1).last().unwrap();
    check(&failed, r#"{"name":"c","addr":"h:3","failed":5}"#);
    check(&OwnedCandidate::from(failed), r#"{"name":"c","addr":"h:3","failed":5}"#);
}

#[test]
fn settings_and_counters_survive_and_missing_fields_get_their_defaults() {
    let mut policy = Policy::default();
    policy.identity = Identity::of_node("web-1").unwrap();
    policy.max_failed = 3;
    round_trip(&policy);
    let parsed = serde_json::from_str(r#"{"max_failed":3,"identity":{"node":"web-1"}}"#);
    assert_eq!(Some(policy), parsed.ok());
    let log = Snapshotter::in_memory();
    log.record_alive("a", "h:1").unwrap();
    assert!(round_trip(&log.stats()).contains(r#""records":1"#));
}

#[test]
fn a_policy_has_its_released_form_unless_it_fails_missing_nodes() {
    const JSON: &str = concat!(
        r#"{"durability":{"interval":{"secs":5,"nanos":0}},"flush_interval":{"secs":0,"nanos":500000000},"#,
        r#""min_compact_size":131072,"max_pending":8388608,"rejoin_after_leave":false,"max_clock":281474976710656,"#,
        r#""failed_retention":{"secs":259200,"nanos":0},"max_failed":10000,"check_interval":{"secs":5,"nanos":0},"#,
        r#""identity":{"cluster":null,"node":null}}"#
    );
    let mut policy = Policy::default();
    (policy.flush_interval, policy.max_clock) = (Duration::from_millis(500), (1 << 48).into());
    policy.failed_retention = Duration::from_secs(72 * 3600);
    check(&policy, JSON);
    let levels = [Durability::Always, Durability::Os, policy.durability];
    for durability in levels {
        (policy.durability, policy.fail_missing_after) = (durability, None);
        // The released fields in their order. A binary format has nothing between them.
        let Policy { flush_interval, min_compact_size, max_pending, rejoin_after_leave, .. } =
            policy;
        let Policy { max_clock, failed_retention, max_failed, check_interval, .. } = policy;
        let first = (durability, flush_interval, min_compact_size, max_pending, rejoin_after_leave);
        let rest = (max_clock, failed_retention, max_failed, check_interval, &policy.identity);
        assert_eq!(binary(&policy), binary(&(first, rest)));
        for after in [None, Some(Duration::from_secs(300))] {
            policy.fail_missing_after = after;
            // A value follows, as in the settings of a host.
            let json = round_trip(&(policy.clone(), 1_u8));
            assert_eq!(json.contains(r#""fail_missing_after":{"secs":300,"#), after.is_some());
        }
    }
}

/// Serde buffers the contents of these types, and then claims that their format is text.
#[test]
fn a_policy_survives_in_a_tagged_enum_and_in_a_flattened_struct() {
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    #[serde(tag = "kind")]
    enum Tagged {
        Field { policy: Policy },
        Newtype(Policy),
    }
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct Flattened<T> {
        #[serde(flatten)]
        inner: T,
    }
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct Settings {
        policy: Policy,
    }
    #[track_caller]
    fn check_buffered<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) {
        for bytes in [rmp_serde::to_vec_named(value), rmp_serde::to_vec(value)] {
            assert_eq!(&rmp_serde::from_slice::<T>(&bytes.unwrap()).unwrap(), value);
        }
        let json = serde_json::to_string(value).unwrap();
        assert_eq!(&serde_json::from_str::<T>(&json).unwrap(), value);
    }

    let mut policy = Policy::default();
    policy.identity = Identity::of_node("web-1").unwrap();
    for durability in [Durability::Always, Durability::Os, policy.durability] {
        for after in [None, Some(Duration::from_secs(300)), Some(Duration::MAX)] {
            (policy.durability, policy.fail_missing_after) = (durability, after);
            check_buffered(&policy);
            check_buffered(&Tagged::Field { policy: policy.clone() });
            check_buffered(&Tagged::Newtype(policy.clone()));
            check_buffered(&Flattened { inner: policy.clone() });
            check_buffered(&Flattened { inner: Settings { policy: policy.clone() } });
        }
    }
}

#[test]
fn deserializing_validates_as_the_constructors_do() {
    check_refused::<Addr<'_>>(r#""a b""#, "is a space");
    check_refused::<Member<'_>>(r#"{"name":"","addr":"h:1"}"#, "name is empty");
    check_refused::<Event<'_>>(r#"{"member-join":{"name":"a","addr":"h"}}"#, "not host:port");
    check_refused::<Record<'_>>(r#"{"comment":"@node: a"}"#, "another kind of line");
    check_refused::<Record<'_>>(r#"{"extension":"format: 2"}"#, "another kind of line");
    check_refused::<Identity>(r#"{"node":"a\nleave"}"#, "is a newline");
    check_refused::<Policy>(r#"{"identity":{"cluster":[10]}}"#, "is a newline");
    check_refused::<Policy>(r#"{"max_fialed":3}"#, "unknown field");
    check_refused::<Policy>(
        r#"{"durability":"never"}"#,
        "unknown variant `never`, expected one of `always`, `interval`, `os` at line 1 column 21",
    );
    check_refused::<Report>(r#"{"identity":{"node":"a\nleave"}}"#, "is a newline");
    check_refused::<OwnedCandidate>(r#"{"name":"a\nleave","addr":"h:1"}"#, "is a newline");
    check_refused::<OwnedCandidate>(r#"{"name":"a","addr":"h:1 x"}"#, "is a space");
    check_refused::<Coordinate>(r#"{"Vec":[1],"Error":0,"Adjustment":0,"Height":0}"#, "length 1");
    check_refused::<Name<'_>>("[255]", "cannot be borrowed");

    let (node, other) =
        (r#"{"name":"a","addr":"h:1","at":5}"#, r#"{"name":"b","addr":"h:1","at":5}"#);
    for (alive, failed, why) in [
        (r#"{"name":"a\nleave","addr":"h:1"}"#, "", "is a newline"),
        ("", r#"{"name":"a","addr":"h 1","at":5}"#, "is a space"),
        (&format!("{node},{node}"), "", "listed twice"),
        (node, node, "listed twice"),
        ("", &format!("{node},{other}"), "max_failed"),
    ] {
        let clocks = r#"{"clock":0,"event_clock":0,"query_clock":0}"#;
        let json = format!(
            r#"{{"alive":[{alive}],"failed":[{failed}],"max_failed":1,"clocks":{clocks}}}"#
        );
        check_refused::<State>(json.leak(), why);
    }
}

/// JSON has neither a newline that can be borrowed nor a number that is not finite.
#[test]
fn a_binary_format_is_validated_too() {
    let two_lines = binary(&"a\nleave");
    assert!(postcard::from_bytes::<Name<'_>>(&two_lines).is_err());
    assert!(postcard::from_bytes::<Text<'_>>(&two_lines).is_err());
    for line in ["not-alive: a.leave", "# a.leave", "#@a.leave"] {
        let mut bytes = binary(&Record::try_from(line).unwrap());
        *bytes.iter_mut().rfind(|byte| **byte == b'.').unwrap() = b'\n';
        assert!(postcard::from_bytes::<Record<'_>>(&bytes).is_err(), "{line}");
    }
    let coordinate = |number: f64| postcard::from_bytes::<Coordinate>(&binary(&[number; 11]));
    assert!(coordinate(1.0).is_ok() && coordinate(f64::NAN).is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_name_survives(name in prop_oneof![any::<Vec<u8>>(), any::<String>().prop_map(String::into_bytes)]) {
        let name = [b"n", Name::known(&name).as_bytes(), b"n"].concat();
        let starts = ["#@node: ", "#@cluster: ", "# ", "#@", "not-alive: ", "nonsense "];
        let mut file = b"#@format: 1\n".to_vec();
        file.extend(starts.map(|start| [start.as_bytes(), &name, b"\n"].concat()).concat());
        file.extend([b"alive: ", &name[..], b" h:1\n#@failed: f", &name, b" h:2 5\n"].concat());
        file.extend(format!("coordinate: {COORDINATE}\nquery-clock: 3\n").bytes());
        let mut file = sealed_at(&file, UnixMillis(9));
        file.extend(b"torn");

        let (state, report) = read(&file);
        prop_assert_eq!((state.len(), report.identity.node.as_deref()), (1, Some(&name[..])));
        round_trip(&state);
        round_trip(&state.rejoin_candidates(None, 1).map(OwnedCandidate::from).collect::<Vec<_>>());
        round_trip(&Identity::new(Some(&name), Some(&name)).unwrap());
        for finding in &report.findings {
            prop_assert_eq!(round_trip(&finding.kind), format!("\"{}\"", finding.kind));
        }
        let mut recovery = Recovery::default();
        (recovery.path, recovery.report) = ("serf.snapshot".into(), report);
        round_trip(&recovery);
        for record in Lines::new(&file).filter_map(|line| line.record().ok()) {
            let bytes = binary(&record);
            prop_assert_eq!(postcard::from_bytes(&bytes), Ok(record));
        }
    }
}

#[test]
fn a_new_warning_follows_the_stored_ones() {
    assert_eq!(postcard::from_bytes(&[7]), Ok(Warning::ClockTooHigh));
    assert_eq!(serde_json::to_string(&Warning::ClockTooHigh).unwrap(), r#""clock-too-high""#);
}

#[test]
fn warnings_that_the_last_release_has_stored_keep_their_meaning() {
    use Warning::{CallbackPanicked, CheckOff, NoSpace, RewriteFailed, Stalled, Unlocked};
    let found: Vec<Warning> = postcard::from_bytes(&[7, 0, 1, 2, 3, 4, 5, 6]).unwrap();
    assert_eq!(
        found,
        [Unlocked, RewriteFailed, CheckOff, NoSpace, RewriteFailed, CallbackPanicked, Stalled]
    );
    assert_eq!(serde_json::from_str::<Warning>(r#""mount-the-directory""#).unwrap(), RewriteFailed);
}
