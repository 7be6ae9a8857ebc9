//! Skips, signals and deadlines. They affect a whole process, so each test runs itself again as a child.

use std::os::unix::process::ExitStatusExt;
use std::time::Duration;
use std::{env, thread};

use test_support::{REQUIRE_PROGRAMS, command, has_programs, skip, watch_for};

/// Set in the child process.
const CHILD: &str = "TEST_SUPPORT_CHILD";

/// Runs `body` in a child after each line of shell code, and checks the exit code and a part of the output.
#[track_caller]
fn check(body: impl FnOnce(), cases: &[(&str, i32, &str)]) {
    if env::var_os(CHILD).is_some() {
        return body();
    }
    for (line, code, words) in cases {
        let mut shell = command("sh");
        shell.args(["-c", &format!(r#"{line}; exec "$0" --nocapture --exact "$1" 2>&1"#)]);
        shell.arg(env::current_exe().unwrap()).arg(thread::current().name().unwrap());
        let output = shell.env(CHILD, "1").env_remove(REQUIRE_PROGRAMS).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.code() == Some(*code) && printed.contains(words),
            "{line}: {printed}"
        );
    }
}

#[test]
fn a_missing_program_fails_only_in_ci() {
    let line = format!("export {REQUIRE_PROGRAMS}=1");
    assert!(include_str!("../../../../.ci/run").lines().any(|found| found == line));
    check(
        || assert!(has_programs(&["sh"]) && !has_programs(&["sh", "no-such-program"])),
        &[(":", 0, "skipped: "), (&line, 101, "no-such-program is not on the PATH; install it")],
    );
}

#[test]
fn a_missing_privilege_never_fails() {
    check(|| skip("needs root"), &[(&format!("export {REQUIRE_PROGRAMS}=1"), 0, "needs root")]);
}

#[test]
fn children_do_not_inherit_ignored_signals() {
    let body = || {
        for signal in ["HUP", "INT", "TERM"] {
            // The test program itself must still ignore the signal.
            let line = format!("kill -{signal} $PPID $$");
            assert!(command("sh").args(["-c", &line]).status().unwrap().signal().is_some());
        }
    };
    check(body, &[("trap '' HUP INT TERM", 0, "1 passed")]);
}

#[test]
fn a_blocked_test_fails_with_its_name() {
    let body = || {
        let mut child = command("sleep").arg("60").spawn().unwrap();
        watch_for(Duration::from_millis(10));
        child.wait().unwrap();
        thread::park_timeout(test_support::TIMEOUT);
    };
    check(body, &[(":", 101, "timed out: processes::a_blocked_test_fails_with_its_name")]);
}
