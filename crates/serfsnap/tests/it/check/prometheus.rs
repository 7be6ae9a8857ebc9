//! Tests that `check --format prom` prints valid Prometheus text for all arguments.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;

use crate::common::{corpus, serfsnap, stdout};

/// Checks the rules of the text format, and returns the number of series.
///
/// Each metric has its help and its type once, followed by all of its samples, and no series is repeated.
#[track_caller]
fn assert_valid(text: &str) -> usize {
    let (mut series, mut metrics, mut metric) = (HashSet::new(), HashSet::new(), "");
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            metric = help.split(' ').next().unwrap();
            assert!(metrics.insert(metric), "{metric} is repeated:\n{text}");
            assert_eq!(lines.next(), Some(&*format!("# TYPE {metric} gauge")));
            continue;
        }
        let (name, value) = line.rsplit_once(' ').unwrap();
        assert!(name.starts_with(&format!("{metric}{{")) && name.ends_with('}'), "{line}");
        assert!(value.parse::<f64>().is_ok(), "{line}");
        assert!(series.insert(name), "{name} is repeated:\n{text}");
    }
    series.len()
}

#[test]
fn no_series_is_repeated() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &[u8]| directory.path().join(OsStr::from_bytes(name));
    let names: [&[u8]; 6] = [b"a", b"b \"\\", b"c\nd", b"c\\nd", b"e\xff", b"e\\xff"];
    for name in names {
        fs::copy(corpus("05-c-events-queries.snap"), path(name)).unwrap();
    }
    symlink(path(b"a"), path(b"link")).unwrap();
    let check = |files: &[&[u8]], expect: usize| {
        let mut command = serfsnap();
        command.current_dir(&directory).args(["check", "--format", "prom"]);
        let files = files.iter().map(|name| OsStr::from_bytes(name));
        let output = command.args(files).output().unwrap();
        assert_eq!(assert_valid(&stdout(&output)), expect);
    };
    let one = 10;
    check(&[b"a"], one);
    check(&[b"a", b"a", b"missing", b"missing"], one + 1);
    check(&names, names.len() * one);
    check(&[b"a", b"./a", b"link", path(b"a").as_os_str().as_bytes()], 4 * one);
}
