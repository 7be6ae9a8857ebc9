//! Tests the files that `import` writes, and their owners. Its output is tested in `cmd/import.txt`.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use crate::common::{
    KillOnDrop, assert_code, contents, corpus, inspect, own_copy, serfsnap, start, stderr, stdout,
    temporary, wait_until,
};
use serde_json::Value;
use test_support::paths_with;

fn import(file: &Path, out: &Path, options: &[&str]) -> Output {
    let mut command = serfsnap();
    command.arg("import").arg(file).arg("-o").arg(out).args(options);
    command.stdin(Stdio::null()).output().unwrap()
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o7777
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

#[test]
fn every_reader_recovers_the_reported_state() {
    let directory = tempfile::tempdir().unwrap();
    let (mut files, mut nodes) = (0, 0);
    for file in paths_with(corpus("serf-crate"), "bin") {
        let out = directory.path().join(file.with_extension("snap").file_name().unwrap());
        let (_copy, file) = own_copy(&file);
        let before = fs::read(&file).unwrap();
        let output = import(&file, &out, &["--format", "json"]);
        assert_code(&output, 0);
        assert!(fs::read(&file).unwrap() == before, "FILE is not changed");
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(shown["written"], true);
        for (rejoins, reader) in [(false, "ours"), (true, "ours"), (false, "serf"), (true, "serf")]
        {
            let expect = match &shown["rejoining"] {
                Value::Object(_) if rejoins => &shown["rejoining"],
                _ => &shown,
            };
            let rejoins = format!("--rejoin-after-leave={rejoins}");
            let found = inspect(&out, &["--as", reader, &rejoins]).unwrap();
            for key in ["alive", "clock", "event_clock", "query_clock"] {
                assert_eq!(found[key], expect[key], "{key} {reader} {rejoins} {}", file.display());
            }
            assert_eq!(found["verdict"], "clean");
            nodes += expect["alive"].as_array().unwrap().len();
        }
        files += 1;
    }
    assert!(files >= 9 && nodes > 4 * files, "{nodes} nodes in {files} files");
}

#[test]
fn the_new_file_and_its_lock_have_the_owner_of_the_old_file() {
    let directory = tempfile::tempdir().unwrap();
    let (file, out) = (directory.path().join("serf.bin"), directory.path().join("snapshot"));
    fs::copy(corpus("serf-crate/a-compacted.bin"), &file).unwrap();
    let is_root = fs::metadata(&file).unwrap().uid() == 0;
    if is_root {
        chown(&file, Some(65_534), Some(65_533)).unwrap();
    } else {
        test_support::skip("root");
    }
    // The `serf` crate creates executable files.
    fs::set_permissions(&file, PermissionsExt::from_mode(0o750)).unwrap();
    assert_code(&import(&file, &out, &["--assume-stopped"]), 0);
    let model = fs::metadata(&file).unwrap();
    for path in [&out, &with_suffix(&out, ".lock")] {
        let metadata = fs::metadata(path).unwrap();
        assert_eq!((metadata.uid(), metadata.gid()), (model.uid(), model.gid()), "{path:?}");
        assert_eq!(mode(path), 0o640, "{path:?}");
    }
    // An existing file keeps its owner and mode.
    if is_root {
        chown(&out, Some(65_530), None).unwrap();
    }
    fs::set_permissions(&out, PermissionsExt::from_mode(0o600)).unwrap();
    let owner = fs::metadata(&out).unwrap().uid();
    assert_code(&import(&file, &out, &["--yes", "--assume-stopped"]), 0);
    assert_eq!((fs::metadata(&out).unwrap().uid(), mode(&out)), (owner, 0o600));
}

#[test]
fn an_existing_file_is_only_replaced_with_yes() {
    let (directory, out) = temporary("snapshot");
    let old = fs::read(corpus("05-a-events-queries.snap")).unwrap();
    fs::write(&out, &old).unwrap();
    let before = contents(directory.path());
    let (_copy, file) = own_copy(&corpus("serf-crate/a-b-moved.bin"));
    for format in ["table", "json"] {
        let output = import(&file, &out, &["--format", format]);
        assert_code(&output, 1);
        let word = if format == "json" { "\"written\":false" } else { "3 alive nodes; add --yes" };
        assert!(stdout(&output).contains(word), "{}", stdout(&output));
    }
    assert!(contents(directory.path()) == before, "no file is changed or added");
    assert_code(&import(&file, &out, &["--yes"]), 0);
    let names = contents(directory.path()).into_iter();
    let backups: Vec<_> =
        names.filter(|(path, _)| path.display().to_string().contains(".bak-")).collect();
    assert_eq!(backups.len(), 1);
    assert!(backups[0].1 == old);
    assert_eq!(crate::common::nodes(&inspect(&out, &[]).unwrap(), "alive").len(), 2);
}

#[test]
fn a_file_with_a_running_recorder_is_refused() {
    let (_directory, out) = temporary("snapshot");
    let recorder = KillOnDrop(start(serfsnap().arg("record").arg(&out)));
    wait_until("the recorder has the lock", || with_suffix(&out, ".lock").exists() && out.exists());
    let (_copy, file) = own_copy(&corpus("serf-crate/a-b-moved.bin"));
    let output = import(&file, &out, &["--yes"]);
    assert_code(&output, 2);
    let who = format!("process {} (serfsnap) has it open", recorder.0.id());
    assert!(stderr(&output).contains(&who), "{}", stderr(&output));
    let output = import(&file, &out, &["--yes", "--assume-stopped"]);
    assert_code(&output, 2);
    assert!(stderr(&output).contains("another recorder holds its lock"), "{}", stderr(&output));
}

#[test]
fn files_of_100_mebibytes_need_little_memory() {
    /// Far less than the input. The program itself needs less than 64 MiB of address space.
    const LIMIT_KIB: u32 = 96 * 1024;
    /// The size of the record of a clock.
    const CLOCK_BYTES: u64 = 9;
    const MEBIBYTES: u64 = (100_u64 << 20).next_multiple_of(CLOCK_BYTES);
    let program = crate::common::program::command_line();
    // After `begin`, the file repeats the byte `first` and eight times the byte `rest`.
    let check = |begin: &str, [first, rest]: [&str; 2], verdict: &str, records: u64| {
        let body = format!("yes abbbbbbb | head -c {MEBIBYTES} | tr 'ab\\n' '{first}{rest}{rest}'");
        let script = format!(
            "ulimit -v {LIMIT_KIB} && (printf '{begin}'; {body}) | {program} import - --format json"
        );
        let output = test_support::command("sh").args(["-c", &script]).output().unwrap();
        assert_code(&output, 0);
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((&shown["verdict"], &shown["records"]), (&verdict.into(), &records.into()));
    };
    check("", ["\\002", "\\000"], "clean", MEBIBYTES / CLOCK_BYTES);
    let clock = "\\002\\001\\000\\000\\000\\000\\000\\000\\000";
    check(&format!("{clock}\\001\\377\\377\\377\\377"), ["\\377"; 2], "damaged", 1);
    check(clock, ["\\000"; 2], "damaged", 1);
    // A node whose name could have the maximum length, followed by zeros.
    check(&format!("{clock}\\000\\000\\000\\001\\000"), ["\\000"; 2], "damaged", 1);
}
