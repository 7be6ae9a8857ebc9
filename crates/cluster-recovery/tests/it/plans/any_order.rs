//! Empty logs, with and without `--any-order`.

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{Ballot, Configuration, Emptied, Facts, Raft, Store, Verdict};

use super::{ALL, Outage, at, cluster, config, damage, ending, log, node, only_snapshot, servers};
use crate::asked::Asked;

fn any_order(size: usize) -> Outage {
    cluster(Consul, size).any_order(true)
}

/// Returns a change that leaves what `recover --any-order` does, when the newest log ended at entry 60.
fn emptied(kept: u64) -> impl Fn(&mut Facts) {
    move |facts| {
        let (mut ballot, mut emptied) = (Ballot::default(), Emptied::default());
        (ballot.term, emptied.is_any_order) = (2, true);
        (emptied.kept, emptied.newest) = (Some(at(2, kept)), at(2, 60));
        let details = &mut facts.details.raft;
        (details.ballot, details.emptied, details.store) =
            (Some(ballot), Some(emptied), Some(Store::Bolt));
        facts.raft = Raft::Empty;
    }
}

#[test]
fn every_other_log_is_emptied_and_the_oldest_first() {
    any_order(3).check_gossip("");
    any_order(3).with(&[2, 3], ending(2, 60)).check_gossip("s1 -raft, s1 term=3");
    let uneven =
        any_order(5).with(&[1], damage).with(&[2], ending(2, 55)).with(&[4, 5], ending(2, 60));
    uneven.with(&[3], |facts| log(facts).current_term = 4).check(
        "s3 -raft, s3 term=5, s2 -raft, s2 term=5, s1 -raft, s1 term=5, s4 peers=45, s5 peers=45",
    );
    let wiped = any_order(3).with(&[1], |facts| facts.raft = Raft::Empty);
    wiped.with(&[1], |facts| config(facts).bootstraps_alone = true).check("s1 term=3");
}

#[test]
fn servers_that_catch_up_are_no_majority_of_any_list() {
    any_order(3)
        .with(&[3], ending(2, 60))
        .check("s1 -raft, s1 term=3, s2 -raft, s2 term=3, s3 peers=3");
    any_order(3)
        .with(&[3], ending(2, 60))
        .without(&[2])
        .lost(&["s2"])
        .check("s1 -raft, s1 term=3, s3 peers=3");
    let began_alone = |facts: &mut Facts| {
        log(facts).configurations[0].at = at(2, 9);
        log(facts).configurations.push(Configuration { at: at(1, 1), servers: servers(&[1]) });
    };
    let founded = cluster(Consul, 3).with(ALL, began_alone);
    let behind = founded.clone().with(&[2, 3], ending(2, 60)).any_order(true);
    behind.check("s1 -raft, s1 term=3, s2 peers=23, s3 peers=23");
    // Without the choice, a new id keeps it from standing, also if the configuration has the id.
    let damaged = founded.with(&[1], damage);
    damaged.check("s1 -raft, s1 term=3, s1 -node-id, s1 later");
    damaged
        .with(&[1], |facts| config(facts).id = facts.id.clone())
        .check("s1 -raft, s1 term=3, s1 configure, s1 later");
}

#[test]
fn every_server_of_any_list_is_given_or_named() {
    let two = any_order(3).without(&[3]);
    two.check("!s3 at 10.0.1.3:8300 could return");
    two.lost(&["s3"]).check("");
    let removed = |facts: &mut Facts| {
        ending(2, 60)(facts);
        log(facts).configurations.insert(0, Configuration { at: at(2, 55), servers: servers(ALL) });
    };
    let non_voter = |facts: &mut Facts| log(facts).configurations[0].servers[3].is_voter = false;
    for change in [&removed as &dyn Fn(&mut Facts), &non_voter] {
        let three = any_order(4).without(&[4]).with(ALL, change);
        three.check("!s4 at 10.0.1.4:8300 could return");
        assert_eq!(three.plan().losses(), ["s4"]);
        three.clone().lost(&["s4"]).check("");
        three.lost(&["s4"]).check_warning("s4 at 10.0.1.4:8300 must stay off");
    }
    cluster(Consul, 4).with(&[1, 2, 3], removed).check_warning("Raft has removed s4");
}

#[test]
fn lost_writes_and_forks_still_need_the_operator() {
    let two = any_order(3).with(&[2, 3], damage);
    two.check("!needs the Raft data of s2");
    two.lost(&["s2", "s3"]).check("s2 -raft, s2 term=3, s3 -raft, s3 term=3, s1 peers=1");
    any_order(3).with(&[2], |facts| log(facts).blocks[0].sum = 8).check("!contradict each other");
}

#[test]
fn a_second_run_goes_on_where_the_first_has_stopped() {
    let half = any_order(3).with(&[3], ending(2, 60)).with(&[1], emptied(50));
    half.check("s2 -raft, s2 term=3, s3 peers=3");
    half.clone().any_order(false).check("s2 -raft, s2 term=3, s3 peers=3");
    let both = half.with(&[2], emptied(50));
    both.check("s3 peers=3");
    both.any_order(false).check("s3 peers=3");
    let done = any_order(3).with(&[2, 3], ending(2, 60)).with(&[1], emptied(50));
    for outage in [
        done.clone(),
        done.clone().any_order(false),
        done.with(&[2], |it| log(it).current_term = 7),
    ] {
        assert_eq!(outage.plan().verdict(), Verdict::Serves);
        outage.check_warning("the old log of s1 up to entry 50");
    }
}

#[test]
fn a_second_run_without_the_choice_needs_no_word_for_emptied_servers() {
    let half = cluster(Consul, 3).with(&[1, 2], emptied(50)).with(&[1, 2], |facts| {
        facts.details.raft.emptied.as_mut().unwrap().is_any_order = false;
    });
    let half = half.any_order(false);
    half.clone().with(&[3], ending(2, 60)).check("s3 peers=3, s1 later, s2 later");
    let later = half.with(&[3], ending(2, 70));
    later.check("s3 peers=3, s1 later, s2 later");
    // It may have caught up and confirmed further writes before it was wiped.
    later.with(&[1], |facts| facts.details.raft.ballot = None).check("!needs the Raft data of s1");
}

#[test]
fn a_newest_log_that_was_rolled_back_after_a_recovery_is_reported() {
    let rolled_back = any_order(3).with(&[1], emptied(50));
    for outage in [rolled_back.clone(), rolled_back.any_order(false)] {
        outage.check_warning("up to entry 60 of term 2, but the newest here ends at entry 50");
    }
}

#[test]
fn an_emptied_server_that_no_log_lists_has_moved_only_once() {
    let two = |facts: &mut Facts| {
        ending(2, 60)(facts);
        log(facts)
            .configurations
            .insert(0, Configuration { at: at(2, 55), servers: servers(&[2, 3]) });
    };
    let plan = any_order(3).with(&[2, 3], two).map(&[(1, 4)]).plan();
    let trace = plan.agents[0].emptied.clone().unwrap();
    assert_eq!(trace.address.as_deref(), Some("10.0.1.1:8300"));
    let after = any_order(3).with(&[2, 3], two).with(&[1], emptied(50));
    let after =
        after.with(&[2, 3], |facts| log(facts).configurations.truncate(1)).with(&[1], |facts| {
            facts.details.raft.emptied = Some(trace.clone());
            facts.gossip.owner.as_mut().unwrap().address = node(4).address;
        });
    let plan = after.map(&[(1, 4)]).plan();
    assert_eq!(plan.agents[0].address.as_deref(), Some("10.0.1.4:8300"), "{plan:?}");
}

#[test]
fn kept_logs_come_before_a_snapshot_and_a_new_cluster() {
    let base = cluster(Consul, 3).with(&[1], emptied(50)).with(&[2], emptied(55));
    let with_snapshot = base.clone().with(&[3], only_snapshot(40));
    for outage in [base.clone().without(&[3]), base.with(&[3], damage), with_snapshot.back_to(40)] {
        outage.check("!has kept the old log of s2 up to entry 55 and s1 up to entry 50");
        assert_eq!(
            outage.plan().question(),
            Some(&cluster_recovery::Question::KeptLogs(vec![1, 0]))
        );
    }
}

#[test]
fn an_empty_log_keeps_a_server_from_beginning_its_own_cluster() {
    let damaged = cluster(Consul, 3)
        .with(&[3], damage)
        .with(&[3], |facts| config(facts).bootstraps_alone = true);
    damaged.check("s3 -raft, s3 term=3, s3 -node-id, s3 later");
}

#[test]
fn only_consul_takes_an_empty_log_in_place_of_a_wal() {
    let stale = |product| {
        let outage = cluster(product, 3).with(ALL, |facts| log(facts).store = Store::Wal);
        outage
            .with(ALL, |facts| config(facts).details.store = Some(Store::Wal))
            .with(&[2, 3], ending(2, 60))
    };
    stale(Consul).any_order(true).check("s1 -raft, s1 term=3");
    stale(Consul).any_order(true).check_warning("s1 will use raft.db in place of raft/wal");
    stale(Nomad).any_order(true).check("!Nomad with raft/wal");
    stale(Nomad).with(&[1], damage).check("s1 -raft, s1 -node-id, s1 later");
}

#[test]
fn a_half_done_recovery_is_named_also_without_the_choice() {
    // s2 cannot win, so a plan without the choice leaves its log alone.
    let half = cluster(Consul, 5).with(&[3, 4, 5], ending(2, 60)).with(&[1], emptied(50));
    half.any_order(false).check_warning("--any-order is not done on s2");
}

#[test]
fn an_empty_log_without_a_journal_stays_beside_one_of_a_higher_term() {
    let half = any_order(3).with(&[3], ending(2, 60)).with(&[1], emptied(50));
    let half = half.with(&[1], |facts| facts.details.raft.emptied = None);
    half.check("s2 -raft, s2 term=3, s3 peers=3");
}

#[test]
fn a_wiped_server_is_recognised_at_its_new_address() {
    for name in ["s2", "new"] {
        let wiped = any_order(3).wiped(&[2]).moved(ALL).with(&[2], |facts| {
            config(facts).name = Some(name.into());
            config(facts).rpc_address = Some("10.0.2.2:8300".into());
        });
        wiped.check("s2 term=3, s2 serf/local.keyring<s1, s1 peers=13, s3 peers=13");
    }
}

#[test]
fn a_server_that_gets_a_snapshot_needs_the_version_of_its_sender() {
    let warning = "s1 may not load the data with an older version of Nomad than that of s2 and s3";
    let stale = cluster(Nomad, 3).with(&[2, 3], ending(2, 60));
    assert!(!stale.plan().warnings.concat().contains("version"));
    stale.clone().any_order(true).check_warning(warning);
    stale.moved(ALL).check_warning(warning);
    cluster(Nomad, 3).wiped(&[1]).check_warning(warning);
}

#[test]
fn servers_that_can_miss_each_other_get_the_command_that_joins_them() {
    let stale = |product| cluster(product, 3).with(&[3], ending(2, 40)).any_order(true);
    stale(Consul).check_warning("`consul join 10.0.1.1:8301 10.0.1.2:8301 10.0.1.3:8301` on each");
    stale(Nomad).check_warning("`nomad server join 10.0.1.1:8301 10.0.1.2:8301 10.0.1.3:8301` on");
}
