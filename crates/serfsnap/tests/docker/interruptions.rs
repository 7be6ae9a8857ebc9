//! Blocks that are interrupted, and continued as the page says.

use test_support::Release;
use test_support::manual::block;

use crate::engine::docker;
use crate::images;
use crate::stack::{Launcher, Stack, Storage};
use crate::terminal::Terminal;

/// Ends the shell and all its children after each call that changes something, when that call is made for the first time.
///
/// Compose is ended earlier, as soon as it has created a container, and so before it has removed the old one.
const INTERRUPTER: &str = r#"
case " $* " in
    *" update "* | *" kill "* | *" network "* | *" start "* | *" tar "* | *" recover "* | *" up "*) ;;
    *) exec "$REAL" "$@" ;;
esac
! grep -qsxF -- "$*" ~/interrupted || exec "$REAL" "$@"
echo "$*" >>~/interrupted
case " $* " in
    *" up "*)
        "$REAL" events --since "$(date +%s.%N)" -f event=create -f "label=com.docker.compose.project=$3" |
            { read -r _ && kill -KILL 0; } &
        ;;
esac
"$REAL" "$@"
kill -KILL 0
"#;

#[test]
fn docker_run_goes_on_after_each_change() {
    let calls = [
        ("update", 6),
        ("kill", 1),
        ("tar", 3),
        ("disconnect", 3),
        ("connect", 3),
        ("recover", 3),
        ("start", 3),
    ];
    check(Release::Consul, Launcher::Run, &calls);
}

#[test]
fn compose_goes_on_after_each_change() {
    check(
        Release::Nomad,
        Launcher::Compose,
        &[("kill", 1), ("tar", 3), ("up", 3), ("recover", 3), ("start", 3)],
    );
}

/// Moves three servers, and interrupts the steps after these numbers of calls.
fn check(release: Release, launcher: Launcher, calls: &[(&str, usize)]) {
    let Some(mut stack) = Stack::new(release, launcher, Storage::Anonymous, 3) else { return };
    stack.form();
    let (settings, mut terminal) = (stack.settings(), Terminal::new(&stack));
    stack.prepare_pins(&stack.high_addresses(11));
    terminal.map(&stack.addresses(), &stack.pins);
    terminal.wrap("docker", INTERRUPTER);
    // Without job control, the shell and its children are one process group.
    terminal.definitions += "set +m\n";

    let mut pasted = terminal.step("stop");
    while pasted.code.is_none() {
        terminal.set_aside("recovery");
        pasted = terminal.step("stop");
    }
    pasted.assert_ok();
    assert_eq!(
        terminal.paste(&format!("{} | head -n 1", block("containers-doctor").trim_end())).code,
        Some(0)
    );
    terminal.read_plan();
    pasted = terminal.step("recover");
    while pasted.code.is_none() {
        let is_starting = terminal.directory.join("recovery/starting").exists();
        pasted = if is_starting {
            terminal.paste("(set -eu; start_servers)")
        } else {
            terminal.step("recover")
        };
        if let Some(service) = stack
            .names
            .iter()
            .find(|name| pasted.screen.contains(&format!("{name} has 2 containers")))
        {
            let name = format!("name={}", stack.scope.name(service));
            docker(&["rm", &docker(&["ps", "-aq", "-f", &name, "-f", "status=created"])]);
            pasted = terminal.step("recover");
        }
    }
    pasted.assert_ok();

    let interrupted = std::fs::read_to_string(stack.root().join("interrupted")).unwrap();
    for (word, count) in calls {
        let found = interrupted.lines().filter(|call| call.split(' ').any(|it| it == *word));
        assert_eq!(found.count(), *count, "{word}: {interrupted}");
    }
    assert_eq!(stack.settings(), settings);
    stack.assert_serve_at(&stack.pins);
}

/// The first process of a container ignores a signal for which it has no handler.
#[test]
fn ctrl_c_ends_a_helper() {
    let Some(stack) = Stack::new(Release::Consul, Launcher::Run, Storage::Named, 1) else { return };
    stack.form();
    let terminal = Terminal::new(&stack);
    // The line shows that the helper runs. The signal goes to the `docker` that has started it, as on a terminal.
    let script =
        r#"mkfifo ~/line; { read -r _ <~/line; kill -INT $$; } & exec "$REAL" "$@" >~/line"#;
    terminal.wrap("docker", script);
    let pasted = terminal.paste("(helper $SERVERS sh -c 'echo; exec sleep 150' </dev/null)");
    assert_eq!(pasted.code, Some(130));
    let volume = format!("volume={}", stack.data_mount(0)["Name"].as_str().unwrap());
    assert_eq!(
        docker(&["ps", "-q", "-f", &volume, "-f", &format!("ancestor={}", images::busybox())]),
        ""
    );
}
