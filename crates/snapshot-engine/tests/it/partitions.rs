//! Compares our rule with Serf's in random partitions of clusters whose workers come and go.

use test_support::partitions::Healing;

/// `FIRST_HISTORY` and `HISTORIES` choose the histories, and `--nocapture` shows the times.
#[test]
fn random_partitions_heal_three_times_as_fast_as_by_serfs_rule() {
    let first: u64 = test_support::number("FIRST_HISTORY").unwrap_or(0);
    let count: u64 = test_support::number("HISTORIES").unwrap_or(test_support::rounds(1000));
    let healing = Healing::of(first..first + count);
    println!("{healing}");
    let [ours, serf] = healing.means();
    assert!(3.0 * ours <= serf);
    assert!(healing.percentile(90) <= 20 * 60 && healing.percentile(94) <= 3600);
}
