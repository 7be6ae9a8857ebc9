//! Which agents can start with their `start_join`.

use super::*;

impl Outage {
    /// Gives agents these entries. A number is the gossip address of that server.
    fn joining(self, numbers: &[usize], entries: &str) -> Self {
        let entry = |word: &str| word.parse().map_or_else(|_| word.to_owned(), |n| node(n).address);
        let entries: Vec<_> = entries.split(' ').map(entry).collect();
        self.with(numbers, |facts| config(facts).details.start_join.clone_from(&entries))
    }

    /// Compares the summary, and a part of each warning about `start_join`.
    #[track_caller]
    fn check_joins(&self, expect: &str, parts: &[&str]) {
        self.check(expect);
        let mut warnings = self.plan().warnings;
        warnings.retain(|text| text.contains("start_join"));
        let fit = warnings.iter().zip(parts).all(|(text, part)| text.contains(part));
        assert!(fit && warnings.len() == parts.len(), "{warnings:#?}");
    }
}

const ALL_BY_HAND: &str = "s1 configure, s2 configure, s3 configure";

#[test]
fn agents_that_wait_for_each_other_need_a_step() {
    for product in [Consul, Nomad] {
        let circle = cluster(product, 3).joining(&[1], "2 3").joining(&[2], "1 3");
        circle.clone().joining(&[3], "1 2").check_joins(ALL_BY_HAND, &[]);
        circle.check_joins("", &["start s3 before it", "start s1 before it"]);
        cluster(product, 3).joining(ALL, "1 2 3").check_joins("", &[]);
    }
}

#[test]
fn a_client_needs_no_step_for_a_server_that_gets_one() {
    let circle = cluster(Consul, 2).joining(&[1], "2").joining(&[2], "1");
    circle.client(&[1]).joining(&[9], "1").check_joins("s1 configure, s2 configure", &[]);
}

#[test]
fn a_server_that_raft_has_removed_does_not_answer() {
    let replaced = cluster(Consul, 3).joining(ALL, "4").with(ALL, |facts| {
        let before = Configuration { at: at(1, 1), servers: servers(&[1, 2, 4]) };
        log(facts).configurations[0].at = at(2, 9);
        log(facts).configurations.push(before);
    });
    replaced.check_joins(ALL_BY_HAND, &[]);
    // One snapshot may have missed the removal. If all have a node there, it may now be a client.
    let has_node = |facts: &mut Facts| facts.gossip.alive.push(node(4));
    replaced.clone().with(&[1], has_node).check_joins(ALL_BY_HAND, &[]);
    replaced.with(ALL, has_node).check_joins("", &["was not given"; 3]);
}

#[test]
fn an_agent_is_known_by_the_name_of_its_node_or_its_host() {
    for names in ["s1 s2 s3", "h1 h2 h3", "H1.example.com:8301 h2.example.com h3:8301"] {
        cluster(Consul, 3)
            .joining(ALL, names)
            .check_joins("", &["of s1, s2 and s3 has the agent's own name"]);
    }
    cluster(Nomad, 3)
        .joining(&[1, 2], "h1 h2 2")
        .check_joins("", &["of s1 has the agent's own name"]);
    let copied = cluster(Consul, 3).with(ALL, |facts| facts.host = "laptop".into());
    copied.joining(&[1], "laptop").check_joins("", &["was not given"]);
    cluster(Consul, 3).joining(&[2], "h1").check_joins("", &["start s1 before it"]);
}

#[test]
fn no_advice_is_to_start_a_lost_server() {
    let survivors = cluster(Consul, 3).without(&[1]).lost(&["s1"]);
    for name in ["1", "s1", "s1.example.com:8301"] {
        survivors.clone().joining(&[2], name).check_joins("s2 configure", &[]);
    }
    survivors.clone().joining(&[2], "1 3").check_joins("", &["start s3 before it"]);
    // No file has the host name of the lost server.
    survivors.joining(&[2], "h1").check_joins("", &["if none does, replace start_join"]);
}

#[test]
fn a_seed_of_the_later_group_matters_only_with_the_start_order() {
    let ahead = cluster(Consul, 3).with(&[3], ending(2, 51)).joining(&[1, 3], "2");
    assert_eq!(ahead.plan().restored, Some(Restored::Ask));
    let parts =
        ["if nothing was restored, start s2 before it", "if you need that order, first replace"]
            .repeat(2);
    ahead.check_joins("s2 later", &parts);
    // Started together, s1 and s2 could elect a stale log.
    let both = cluster(Consul, 3).with(&[3], ending(2, 51)).joining(&[1], "2 3");
    both.check_joins("s2 later", &["so start s3 before it"]);
    // A snapshot of Raft shows that the others were restored, and a large value leaves only the order.
    let shown = ahead.with(&[3], |facts| {
        (log(facts).last, log(facts).snapshot) = (at(2, 52), Some(at(2, 51)));
        facts.details.raft.last_chunk = Some(52);
    });
    shown.check_joins("s2 configure, s1 configure, s3 configure, s2 later", &[]);
}

#[test]
fn the_step_has_only_the_other_servers_and_the_cause_has_the_versions() {
    for product in [Consul, Nomad] {
        let plan = cluster(product, 3).moved(&[1]).joining(&[1], "1").plan();
        let step = plan.steps.iter().find(|step| step.action == Action::Configure).unwrap();
        let advice = "a retry_join that lists only the other servers";
        assert!(step.text.ends_with(advice), "{}", step.text);
        let names_version = plan.causes.iter().any(|cause| cause.text.contains("Consul 1.15"));
        assert_eq!(names_version, product == Consul);
    }
}

#[test]
fn a_lone_server_needs_no_setting_in_its_place() {
    for product in [Consul, Nomad] {
        let survivor = cluster(product, 3).without(&[2, 3]).lost(&["s2", "s3"]).joining(&[1], "2");
        for lone in [survivor, cluster(product, 1).moved(&[1]).joining(&[1], "1")] {
            let steps = lone.plan().steps;
            let step = steps.iter().find(|step| step.action == Action::Configure).unwrap();
            assert!(step.text.ends_with("remove start_join, which a lone server does not need"));
        }
    }
}
