//! Real agents go through ordinary mishaps, and must become one cluster again. A restart gets no seeds unless it says so.

mod child;
mod lab;

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use test_support::{KillOnDrop, Signal, wait_for_exit};

use self::lab::Lab;

#[test]
fn the_first_agent_waits_for_the_second() {
    let Some(mut lab) = Lab::new(1) else { return };
    lab.start("a", "");
    lab.meet("a");
    lab.start("b", "a");
    lab.meet("ab");
}

#[test]
fn an_agent_that_cannot_store_its_generation_joins_all_the_same() {
    let Some(mut lab) = Lab::new(14) else { return };
    fs::create_dir_all(lab.folder('b').join("snapshot.incarnation.rewrite")).unwrap();
    lab.form("ab");
}

#[test]
fn all_are_killed_at_once() {
    let Some(mut lab) = Lab::new(2) else { return };
    lab.form("abcde");
    lab.kill_all();
    lab.start("edcba", "");
    lab.meet("abcde");
}

#[test]
fn they_stop_one_after_another_and_the_last_starts_first() {
    let Some(mut lab) = Lab::new(3) else { return };
    lab.form("abcd");
    for (name, rest) in [('a', "bcd"), ('b', "cd"), ('c', "d"), ('d', "")] {
        lab.end(name, "");
        lab.meet(rest);
    }
    for (names, all) in [("d", "d"), ("c", "cd"), ("ba", "abcd")] {
        lab.start(names, "");
        lab.meet(all);
    }
}

#[test]
fn peers_are_replaced_while_one_agent_is_off() {
    let Some(mut lab) = Lab::new(4) else { return };
    lab.form("abc");
    lab.end('a', "");
    lab.start("de", "b");
    lab.meet("bcde");
    lab.end('b', "");
    lab.meet("cde");
    lab.kill_all();
    lab.start("acde", "");
    lab.meet("acde");
}

#[test]
fn two_agents_move_one_after_the_other() {
    let Some(mut lab) = Lab::new(5) else { return };
    lab.form("abc");
    lab.end('c', "");
    lab.moved.insert('c', 3);
    lab.start("c", "");
    lab.meet("abc");
    lab.kill_all();
    lab.moved.insert('a', 1);
    lab.start("ac", "");
    lab.meet("ac");
}

#[test]
fn an_agent_that_has_left_dials_only_its_new_seed() {
    let Some(mut lab) = Lab::new(6) else { return };
    lab.form("abc");
    lab.end('c', "leave");
    lab.meet("ab");
    lab.kill_all();
    lab.start("c", "z");
    lab.wait("c", |name| lab.said(name, "sent").len() >= 3);
    assert!(lab.said('c', "sent").iter().all(|addr| *addr == lab.addr('z')));
}

#[test]
fn a_rolling_restart_is_followed_by_an_outage() {
    let Some(mut lab) = Lab::new(7) else { return };
    lab.form("abc");
    for name in ['b', 'c'] {
        lab.end(name, "");
        lab.start(&name.to_string(), "");
        lab.meet("abc");
    }
    lab.kill_all();
    lab.start("abc", "");
    lab.meet("abc");
}

/// With its old generation, the others would keep the process id of the dead process.
#[test]
fn an_agent_gets_a_new_disk() {
    let Some(mut lab) = Lab::new(8) else { return };
    lab.form("abc");
    lab.end('c', "");
    fs::remove_dir_all(lab.folder('c')).unwrap();
    lab.meet("ab");
    lab.start("c", "a");
    lab.meet("abc");
}

/// Cuts a cluster until chitchat has forgotten the other side, so that only the rejoiner can heal it.
fn check_partition(mut lab: Lab, restarts: bool) {
    lab.grace = 6;
    lab.form("abcd");
    if restarts {
        lab.kill_all();
        lab.start("abcd", "");
        lab.meet("abcd");
    }
    lab.cut("ab", "cd");
    for side in ["ab", "cd"] {
        lab.wait(side, |name| lab.said(name, "known").last().is_some_and(|it| it == side));
    }
    lab.cut("", "");
    lab.meet("abcd");
}

#[test]
fn a_long_partition_heals_in_the_first_run() {
    let Some(lab) = Lab::new(9) else { return };
    check_partition(lab, false);
}

#[test]
fn a_long_partition_heals_after_a_restart() {
    let Some(lab) = Lab::new(10) else { return };
    check_partition(lab, true);
}

#[test]
fn a_seed_is_reached_after_the_others_have_met() {
    let Some(mut lab) = Lab::new(11) else { return };
    lab.cut("a", "bc");
    lab.start("a", "");
    lab.start("bc", "ab");
    lab.meet("bc");
    lab.cut("", "");
    lab.meet("abc");
}

#[test]
fn a_stranger_at_an_old_address_stays_out() {
    let Some(mut lab) = Lab::new(12) else { return };
    lab.form("abc");
    lab.kill_all();
    (lab.cluster, lab.moved) = ("test", [('x', b'c')].into());
    lab.form("xy");
    lab.cluster = "prod";
    lab.start("ab", "");
    // The stranger answers only if it was dialled.
    lab.wait("ab", |name| {
        lab.said('x', "sent").iter().filter(|to| **to == lab.addr(name)).count() > 1
    });
    for side in ["ab", "xy"] {
        lab.meet(side);
        let mut known = side.chars().flat_map(|name| lab.said(name, "known"));
        assert!(known.all(|names| names.chars().all(|it| (it > 'c') == (side == "xy"))));
    }
}

#[test]
fn the_program_joins_a_seed_and_leaves_at_a_signal() {
    let Some(mut lab) = Lab::new(13) else { return };
    lab.start("a", "");
    fs::create_dir(lab.folder('b')).unwrap();
    let mut command = test_support::command(env!("CARGO_BIN_EXE_chitchat-agent"));
    command.args(["prod", "b", &lab.addr('b')]).arg(lab.folder('b').join("snapshot"));
    command.arg(lab.addr('a')).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut agent = KillOnDrop(command.spawn().unwrap());
    let mut lines = BufReader::new(agent.0.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap() == r#"members: ["a", "b"]"#));
    lab.wait("b", |name| lab.stored(name).len() == 2);
    agent.signal(Signal::USR1);
    assert!(wait_for_exit(&mut agent.0).success() && lab.stored('b').is_empty());
}
