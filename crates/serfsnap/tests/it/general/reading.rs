//! Tests the commands that read snapshots: they change nothing, need little memory, and exit quietly if their output is
//! closed.

use std::fs::{self, OpenOptions};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use crate::common::nobody::Nobody;
use crate::common::{
    assert_code, contents, corpus, run, run_with_input, serfsnap, start, stderr, stdout, temporary,
};

/// Every command that reads a whole file, which is its last argument.
const COMMANDS: [&str; 6] =
    ["inspect", "check", "dump", "history", "export --to csv", "diff /dev/null"];

#[test]
fn reading_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mut paths = Vec::new();
    for path in test_support::paths_in(corpus("")) {
        // JSON files are recognised and refused.
        if path.is_file() && path.extension().is_none_or(|extension| extension != "jsonl") {
            let copy = directory.path().join(path.file_name().unwrap());
            fs::copy(&path, &copy).unwrap();
            paths.push(copy);
        }
    }
    let before = contents(directory.path());
    let modified = |path| fs::metadata(path).unwrap().modified().unwrap();
    let times: Vec<_> = paths.iter().map(modified).collect();
    for path in &paths {
        for command in COMMANDS {
            let output = serfsnap().args(command.split(' ')).arg(path).output().unwrap();
            assert!(matches!(output.status.code(), Some(0 | 1)), "{}", stderr(&output));
        }
    }
    assert!(contents(directory.path()) == before);
    assert_eq!(paths.iter().map(modified).collect::<Vec<_>>(), times);
}

#[test]
fn the_output_is_the_same_for_a_file_and_a_pipe() {
    for name in ["05-c-events-queries.snap", "41-torn-tail-after-real-serf-appended.snap"] {
        let bytes = fs::read(corpus(name)).unwrap();
        for command in ["inspect", "dump"] {
            let file = serfsnap().args([command, name]).current_dir(corpus("")).output().unwrap();
            let pipe = run_with_input(serfsnap().args([command, "-"]), &bytes);
            let file = stdout(&file).replace(name, "-");
            // A pipe cannot be repaired, and has no path that names its owner.
            let file = file.replace("repair -", "repair FILE");
            let file = file.replace("by its path", "which recorded itself first");
            assert_eq!(file, stdout(&pipe), "{command} {name}");
        }
    }
}

#[test]
fn a_line_of_100_mebibytes_needs_little_memory() {
    /// Far less than the input. The program itself needs less than 64 MiB of address space.
    const LIMIT_KIB: u32 = 96 * 1024;
    let program = crate::common::program::command_line();
    for command in ["inspect", "check", "dump", "dump --format jsonl", "inspect --as serf"] {
        let script = format!(
            "ulimit -v {LIMIT_KIB} && head -c 104857600 /dev/zero | tr '\\0' x | {program} {command} -"
        );
        let output = test_support::command("sh").args(["-c", &script]).output().unwrap();
        let code = i32::from(command == "check");
        assert_code(&output, code);
        assert!(output.stdout.len() < 64 * 1024, "{command} prints the line");
        assert!(stdout(&output).contains("torn"), "{command}: {}", stdout(&output));
    }
}

#[test]
fn commands_exit_quietly_when_their_output_is_closed() {
    let (_directory, path) = temporary("long.snap");
    // One node that moves very often, and many that stay.
    let stay: Vec<_> = (0..20_000).map(|n| format!("alive: node-{n} 10.0.0.1:1\n")).collect();
    let moves = "alive: a 10.0.0.1:1\nalive: a 10.0.0.2:1\n".repeat(100_000);
    fs::write(&path, stay.concat() + &moves).unwrap();
    for command in [
        "dump",
        "dump --format json",
        "dump --format jsonl",
        "history",
        "history --format json",
        "export --to csv",
        "export --to jsonl",
        "export --to retry-join",
        "follow --from-start",
    ] {
        let mut command_line = serfsnap();
        command_line.args(command.split(' ')).arg(&path);
        let mut child = start(&mut command_line);
        let mut first = [0; 10];
        child.stdout.take().unwrap().read_exact(&mut first).unwrap();
        let output = test_support::wait_with_output(child);
        assert_code(&output, 0);
        // A join list comes with a message about its owner.
        let printed = stderr(&output);
        let is_quiet = printed.is_empty()
            || command.ends_with("join") && printed.starts_with("serfsnap: owner ");
        assert!(is_quiet, "{command}: {printed}");
    }
}

#[test]
fn a_closed_pipe_does_not_change_the_verdict() {
    let path = corpus("42-torn-alive-line-glued-by-real-serf.snap");
    for format in ["table", "json", "jsonl"] {
        let mut command = serfsnap();
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        command.args(["check", "--format", format]).arg(&path).stdout(writer);
        let output =
            test_support::wait_with_output(command.stderr(Stdio::piped()).spawn().unwrap());
        assert_code(&output, 1);
        assert_eq!(stderr(&output), "");
    }
}

#[test]
fn a_failed_write_of_the_output_is_an_error() {
    for command in COMMANDS {
        let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
        let mut line = serfsnap();
        line.args(command.split(' ')).arg(corpus("02-c-after-kill9-idle.snap")).stdout(full);
        let output = test_support::wait_with_output(line.stderr(Stdio::piped()).spawn().unwrap());
        assert_code(&output, 2);
        assert!(stderr(&output).contains("the output cannot be written"), "{}", stderr(&output));
    }
}

#[test]
fn control_characters_in_names_are_escaped() {
    let hostile = b"alive: \x1b]0;owned\x07\xc2\x9b31m\x7f\xe2\x80\xae\r\x08 10.0.0.1:1\n\x1b[2J\nalive: x\x1b 10.0.0.1:x\x1b\n";
    let (directory, path) = temporary("evil\x1b[2J\n.snap");
    fs::write(&path, hostile).unwrap();
    for line in [
        "inspect",
        "inspect --as serf",
        "inspect --format json",
        "check",
        "check --as serf",
        "check --format jsonl",
        "dump",
        "dump --format json",
        "dump --format jsonl",
    ] {
        for path in [path.clone(), path.join("missing"), directory.path().join("\x1b[2Jgone")] {
            let output = serfsnap().args(line.split(' ')).arg(&path).output().unwrap();
            let printed = stdout(&output) + &stderr(&output);
            let raw = printed.chars().find(|c| (c.is_control() && *c != '\n') || *c == '\u{202e}');
            assert_eq!(raw, None, "{line}: {printed:?}");
        }
    }
}

#[test]
fn colours_are_only_for_terminals() {
    let path = corpus("42-torn-alive-line-glued-by-real-serf.snap");
    let plain = serfsnap().arg("inspect").arg(&path).output().unwrap();
    assert!(!stdout(&plain).contains('\x1b'));
    let forced = serfsnap().env("CLICOLOR_FORCE", "1").arg("inspect").arg(&path).output().unwrap();
    assert!(stdout(&forced).contains("\x1b["));
    let mut never = serfsnap();
    never.env("NO_COLOR", "1").env("CLICOLOR_FORCE", "0").arg("inspect").arg(&path);
    assert!(!stdout(&never.output().unwrap()).contains('\x1b'));
}

#[test]
fn the_progress_bar_is_only_for_terminals() {
    let (_directory, path) = temporary("much.snap");
    // The file is larger than 16 MiB, which is the limit for a progress bar.
    fs::write(&path, "alive: a-name-of-some-length 10.0.0.1:7946\n".repeat(420_000)).unwrap();
    let program = crate::common::program::command_line();
    let bar = |line: &str| line.contains(" of ") && line.contains("MiB");
    let line = format!("{program} check {} > /dev/null", test_support::quoted(&path));
    let mut script = test_support::command("script");
    script.args(["-q", "-c", &line, "/dev/null"]).env("TERM", "xterm").stdin(Stdio::null());
    if test_support::has_programs(&["script"]) {
        let output = script.output().unwrap();
        assert!(bar(&stdout(&output)), "{}", stdout(&output));
    }
    let output = run(["check", path.to_str().unwrap()]);
    assert!(!bar(&stderr(&output)), "{}", stderr(&output));
}

#[test]
fn a_permission_error_names_the_owner() {
    let Ok(nobody) = Nobody::new(0o755).map_err(test_support::skip) else { return };
    let path = nobody.path("secret.snap");
    fs::write(&path, "alive: a 10.0.0.1:1\n").unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    let output = nobody.serfsnap().arg("inspect").arg(&path).output().unwrap();
    assert_code(&output, 2);
    assert!(
        stderr(&output).contains("the file belongs to user 0 and has mode 0600"),
        "{}",
        stderr(&output)
    );
}

#[test]
fn a_read_error_is_not_an_end_of_file() {
    // Reading the memory of a process at address 0 fails with EIO.
    for command in COMMANDS {
        let output = serfsnap().args(command.split(' ')).arg("/proc/self/mem").output().unwrap();
        assert_code(&output, 2);
        let printed = stdout(&output) + &stderr(&output);
        assert!(printed.contains("cannot be read at byte 0"), "{printed}");
    }
}
