//! Plans after which the machines boot in any order, and the terms of their empty logs.

use super::*;

/// Returns three servers, of which s1 and s2 have forgotten the term in which s3 has taken writes.
fn restored(product: Product) -> Outage {
    cluster(product, 3).with(&[3], with_term(at(3, 51), vec![1, 2]))
}

fn cut_off(term: u64) -> impl Fn(&mut Facts) {
    move |facts| {
        log(facts).current_term = term;
        facts.details.raft.ballot.as_mut().unwrap().term = term;
    }
}

#[test]
fn lost_data_gets_the_plan_for_any_order_unasked() {
    for product in [Consul, Nomad] {
        let wiped = cluster(product, 3).wiped(&[1]).with(&[2], ending(2, 49)).lost(&["s1"]);
        let damaged = cluster(product, 3).with(&[1], damage).with(&[2], ending(2, 49));
        for outage in [restored(product), wiped, damaged] {
            let (plan, asked) = (outage.plan(), outage.clone().any_order(true).plan());
            assert_eq!((&plan.steps, &plan.id), (&asked.steps, &asked.id));
            assert!(plan.is_any_order, "{plan:?}");
            assert_eq!(plan.restored, Some(Restored::Shown));
            assert!(plan.causes.iter().any(|cause| cause.text.contains("at a boot")), "{plan:?}");
        }
        restored(product).check("s1 -raft, s1 term=4, s2 -raft, s2 term=4, s3 peers=3");
    }
}

#[test]
fn a_plain_crash_keeps_its_logs() {
    let crashed = cluster(Consul, 3).with(&[3], ending(2, 51));
    crashed.check("s2 later");
    assert_eq!(crashed.plan().restored, Some(Restored::Ask));
}

#[test]
fn no_empty_machine_at_a_lost_address_can_elect_a_stale_log() {
    for product in [Consul, Nomad] {
        let one = cluster(product, 3).with(&[2], ending(2, 49)).without(&[1]).lost(&["s1"]);
        let two =
            cluster(product, 5).with(&[3], ending(2, 49)).without(&[1, 2]).lost(&["s1", "s2"]);
        for outage in [one, two] {
            let plan = outage.plan();
            assert!(
                plan.is_any_order && plan.steps.iter().any(|it| it.empty_log_term.is_some()),
                "{plan:?}"
            );
        }
        // One empty machine and one stale log are no majority of five.
        let few = cluster(product, 5).with(&[2], ending(2, 49)).without(&[1]).lost(&["s1"]).plan();
        assert!(!few.is_any_order && few.refusal.is_none(), "{few:?}");
    }
}

#[test]
fn a_former_server_is_not_named_by_the_address_of_its_successor() {
    const FORMER: &str = "0badc0de-0000-4000-8000-000000000000";
    let rebuilt = cluster(Consul, 3).with(ALL, |facts| {
        let mut earlier = log(facts).configurations[0].clone();
        earlier.servers[2].id = FORMER.into();
        log(facts).configurations[0].at = at(2, 10);
        log(facts).configurations.push(earlier);
    });
    let asked = rebuilt.any_order(true);
    let warnings = asked.clone().lost(&[FORMER]).plan().warnings.concat();
    for text in [asked.plan().why().unwrap(), warnings] {
        assert!(
            text.contains("the former server with the id 0badc0de") && !text.contains(".3:8300"),
            "{text}"
        );
    }
}

#[test]
fn a_server_that_could_boot_with_an_old_log_must_be_given_or_lost() {
    let unseen = restored(Consul).without(&[1]).with(&[3], |facts| {
        log(facts).snapshot = Some(at(3, 52));
    });
    let unseen = unseen.with(&[2], |facts| facts.details.raft.last_time = Some(1));
    let unseen = unseen.with(&[3], |facts| facts.details.raft.last_time = Some(2));
    assert_eq!(unseen.plan().losses(), ["s1"]);
    assert_eq!(unseen.lost(&["s1"]).plan().refusal, None);
}

#[test]
fn without_a_plan_for_any_order_no_boot_is_left_to_chance() {
    let wal = restored(Nomad).with(ALL, |facts| log(facts).store = Store::Wal);
    wal.check("!move the folder raft of s1 and s2 out of the data directory");
    let moved_away = wal.with(&[1, 2], |facts| facts.raft = Raft::Empty).lost(&["s1", "s2"]);
    assert_eq!(moved_away.plan().refusal, None);
    let large = restored(Consul).with(&[3], |facts| facts.details.raft.last_chunk = Some(51));
    large.check("s2 configure, s2 later");
}

#[test]
fn blank_servers_that_could_begin_a_cluster_get_a_term() {
    let expecting =
        |servers| move |facts: &mut Facts| config(facts).details.bootstrap_expect = Some(servers);
    let has_terms = |outage: Outage| {
        let plan = outage.lost(&["s1", "s2", "s3"]).plan();
        assert_eq!(plan.refusal, None);
        plan.steps.iter().filter(|step| step.empty_log_term.is_some()).count()
    };
    let wiped = cluster(Consul, 5).wiped(ALL);
    assert_eq!(has_terms(wiped.clone()), 3);
    assert_eq!(has_terms(wiped.clone().with(ALL, expecting(3))), 3);
    assert_eq!(has_terms(wiped.with(ALL, expecting(5))), 0);
}

#[test]
fn an_empty_log_is_one_term_above_the_logs_that_stay() {
    for product in [Consul, Nomad] {
        let behind = cluster(product, 3).with(&[3], ending(2, 40)).with(&[3], cut_off(300));
        behind.clone().any_order(true).check("s3 -raft, s3 term=3");
        let damaged = behind.with(&[3], damage);
        damaged.check("s3 -raft, s3 term=3, s3 -node-id, s3 later");
        // s3 may have voted for s2 in that term.
        damaged.with(&[2], cut_off(7)).check("s3 -raft, s3 term=8, s3 -node-id, s3 later");
    }
}

#[test]
fn an_empty_log_with_a_high_term_is_replaced() {
    let emptied = |term| {
        cluster(Consul, 3).with(&[3], cut_off(term)).with(&[3], |facts| {
            (facts.raft, facts.id) = (Raft::Empty, None);
            facts.details.raft.store = Some(Store::Bolt);
        })
    };
    emptied(301).check("s3 -raft, s3 term=3, s3 later");
    emptied(3).check("s3 later");
}
