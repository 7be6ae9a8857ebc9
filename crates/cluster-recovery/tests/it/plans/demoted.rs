//! Voters with intact logs that are clients by their configurations.

use super::*;

/// Returns three servers, of which s1 is stale, and these have the configuration of a client.
fn demoted(product: Product, numbers: &[usize]) -> Outage {
    let stale = cluster(product, 3).with(&[1], ending(2, 40));
    stale.with(numbers, |facts| (facts.is_server, facts.config) = (false, Some(Config::default())))
}

#[test]
fn the_refusal_names_the_setting_before_lost() {
    for (product, setting) in [(Consul, "`server = true`"), (Nomad, "{ enabled = true }`")] {
        for any_order in [false, true] {
            let refusal = demoted(product, &[2, 3]).any_order(any_order).plan().why();
            let refusal = refusal.unwrap();
            assert!(refusal.starts_with("the configuration of s2 and s3 is that of a client"));
            assert!(refusal.find(setting).unwrap() < refusal.find("--lost").unwrap(), "{refusal}");
        }
    }
}

#[test]
fn a_plan_names_each_intact_log_that_lost_gives_up() {
    for any_order in [false, true] {
        let outage = demoted(Consul, &[2, 3]).any_order(any_order).lost(&[&id(2), &id(3)]);
        assert_eq!(outage.plan().refusal, None);
        for name in ["s2", "s3"] {
            outage.check_warning(&format!(
                "gives up the intact log of {name}, which ends at entry 50"
            ));
        }
        assert!(!outage.plan().warnings.concat().contains("no file here can show that"));
    }
}

#[test]
fn the_plan_for_a_majority_warns_of_the_setting() {
    let outage = demoted(Consul, &[3]);
    assert_eq!(outage.plan().refusal, None);
    outage.check_warning("the configuration of s3 is that of a client");
}
