//! Outages of real clusters that must end without an operator: with `retry_join`, with guards, and with both.
//!
//! `cargo test --workspace` runs a few cells of the table. `cargo xtask outages --guard` selects others through `OUTAGES_GUARD`.

mod cell;
mod clients;
mod lookalikes;
mod network;
mod partitions;
mod servers;
mod site;
mod strangers;

use std::env;
use std::time::{Duration, Instant};

use test_support::Release::{self, Consul, CurrentNomad, Nomad};

use self::Expect::{Refuses, RefusesSeed, Serves, StaysOut};
use self::cell::{Cell, Outcome};
use self::site::Security::{self, Encrypted, Full, Plain};
use self::site::{Mode, Site};
use crate::recover::outages::run_all;

/// A row of the table.
struct Scenario {
    name: &'static str,
    releases: &'static [Release],
    /// The numbers of servers and of clients.
    size: [usize; 2],
    security: Security,
    /// What must happen with guards.
    expect: Expect,
    /// Forms the cluster, causes the outage, and returns the time from its end until the cluster serves.
    run: fn(&mut Site) -> Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Expect {
    Serves,
    /// The agent has left on purpose, so only `retry_join` brings it back.
    StaysOut,
    /// A join would be wrong. `retry_join` with all servers would make it, so the row has only guards.
    Refuses,
    /// The guard must not join a name that it has from `--seed`, or in the column *both* from `retry_join`.
    RefusesSeed,
}

impl Expect {
    fn is_refusal(self) -> bool {
        matches!(self, Refuses | RefusesSeed)
    }

    fn has_column(self, mode: Mode) -> bool {
        match mode {
            Mode::RetryJoin => !self.is_refusal(),
            Mode::Guard => true,
            Mode::Both => self != Refuses,
        }
    }
}

const EACH: &[Release] = &[Consul, Nomad, CurrentNomad];
const NOMADS: &[Release] = &[Nomad, CurrentNomad];

/// The slowest scenarios come first, so that they do not run alone in the end.
#[rustfmt::skip]
const TABLE: &[Scenario] = &[
    row("reused_server",         EACH,      [3, 0], Encrypted, Refuses,     lookalikes::reused_server),
    row("removed_returns",       EACH,      [3, 0], Full,      Serves,      servers::removed_returns),
    row("others_removed",        EACH,      [3, 0], Full,      Serves,      |site| { site.retry_only_others(); servers::removed_returns(site) }),
    row("address_reused",        EACH,      [3, 0], Full,      Serves,      servers::address_reused),
    row("two_changes",           &[Consul], [3, 0], Full,      Refuses,     lookalikes::two_changes),
    row("clients_cut_off",       &[Consul], [3, 1], Encrypted, Serves,      clients::cut_off),
    row("left_out",              EACH,      [3, 0], Full,      Refuses,     lookalikes::left_out),
    row("left_out_http",         EACH,      [3, 0], Full,      Refuses,     lookalikes::left_out_http),
    row("busy_leader",           NOMADS,    [3, 0], Full,      Refuses,     lookalikes::busy_leader),
    row("lan_73_hours",          &[Consul], [3, 1], Encrypted, Refuses,     |site| partitions::server_in_lan(site, 73)),
    row("lan_30_days",           &[Consul], [3, 1], Encrypted, Serves,      |site| partitions::client_in_lan(site, 30 * 24)),
    row("disk_copy",             EACH,      [3, 0], Encrypted, Refuses,     lookalikes::disk_copy),
    row("wan_73_hours",          EACH,      [2, 0], Encrypted, Serves,      |site| partitions::in_wan(site, 73)),
    row("wan_30_days",           EACH,      [2, 0], Encrypted, Serves,      |site| partitions::in_wan(site, 30 * 24)),
    row("applied_peers",         EACH,      [3, 0], Full,      Refuses,     lookalikes::applied_peers),
    row("staggered",             EACH,      [3, 0], Full,      Serves,      servers::staggered),
    row("first_start_staggered", EACH,      [3, 0], Full,      Serves,      servers::first_start_staggered),
    row("long_partition",        &[Consul], [3, 0], Full,      Serves,      servers::long_partition),
    row("unseen_split",          &[Consul], [3, 1], Encrypted, Refuses,     lookalikes::unseen_split),
    row("blue_green",            &[Consul], [3, 1], Full,      RefusesSeed, lookalikes::blue_green),
    row("quick_leave",           EACH,      [3, 0], Full,      Refuses,     lookalikes::quick_leave),
    row("stale_half",            EACH,      [3, 0], Encrypted, Refuses,     lookalikes::stale_half),
    row("staging_image",         &[Consul], [3, 1], Encrypted, Refuses,     lookalikes::staging_image),
    row("left_in_turn",          EACH,      [3, 0], Full,      StaysOut,    servers::left_in_turn),
    row("late_network",          EACH,      [3, 0], Full,      Serves,      servers::late_network),
    row("others_late",           EACH,      [3, 0], Full,      Serves,      |site| { site.retry_only_others(); servers::late_network(site) }),
    row("late_peers",            EACH,      [3, 0], Full,      Serves,      servers::late_peers),
    row("lost_snapshots",        EACH,      [3, 0], Full,      Serves,      servers::lost_snapshots),
    row("first_start_lost",      EACH,      [3, 0], Full,      Serves,      servers::first_start_lost),
    row("encrypted_later",       EACH,      [3, 0], Plain,     Serves,      servers::encrypted_later),
    row("half_encrypted",        &[Consul], [3, 0], Plain,     Serves,      servers::half_encrypted),
    row("other_region",          NOMADS,    [3, 0], Encrypted, Serves,      servers::other_region),
    row("one_replaced",          &[Consul], [3, 1], Full,      Serves,      |site| clients::replaced(site, 1)),
    row("two_replaced",          &[Consul], [3, 1], Full,      Serves,      |site| clients::replaced(site, 2)),
    row("power_cut",             &[Consul], [3, 1], Encrypted, Serves,      clients::power_cut),
    row("dns_name",              &[Consul], [3, 1], Full,      RefusesSeed, clients::dns_name),
    row("dns_name_trusted",      &[Consul], [3, 1], Full,      Serves,      clients::dns_name_trusted),
    row("restart_rejoining",     &[Consul], [1, 1], Full,      Serves,      |site| clients::restart(site, true)),
    row("reboot_rejoining",      &[Consul], [1, 1], Full,      Serves,      |site| clients::reboot(site, true)),
    row("restart_leaving",       &[Consul], [1, 1], Full,      StaysOut,    |site| clients::restart(site, false)),
    row("reboot_leaving",        &[Consul], [1, 1], Full,      StaysOut,    |site| clients::reboot(site, false)),
    row("address_taken",         EACH,      [3, 0], Encrypted, Serves,      strangers::address_taken),
    row("server_moved",          EACH,      [3, 0], Encrypted, Serves,      strangers::server_moved),
    row("server_moved_client",   &[Consul], [3, 1], Encrypted, Serves,      strangers::server_moved_client),
    row("forgotten_client",      &[Consul], [3, 1], Encrypted, Refuses,     strangers::forgotten_client),
    row("moved_client",          &[Consul], [1, 1], Encrypted, Refuses,     lookalikes::moved_client),
    row("unseen_move",           &[Consul], [1, 1], Encrypted, Refuses,     lookalikes::unseen_move),
];

/// The cells of `cargo test`.
const FEW: [&str; 23] = [
    "consul-power_cut-guard",
    "consul-left_out_http-guard",
    "consul-left_out-guard",
    "consul-disk_copy-guard",
    "consul-lan_73_hours-guard",
    "consul-wan_73_hours-guard",
    "nomad1.11-wan_30_days-guard",
    "consul-blue_green-both",
    "nomad1.11-quick_leave-guard",
    "consul-dns_name_trusted-guard",
    "consul-stale_half-guard",
    "consul-moved_client-guard",
    "consul-unseen_move-guard",
    "consul-one_replaced-guard",
    "nomad-first_start_lost-guard",
    "nomad1.11-first_start_lost-guard",
    "consul-first_start_lost-guard",
    "consul-encrypted_later-guard",
    "consul-half_encrypted-guard",
    "consul-restart_leaving-guard",
    "consul-reboot_leaving-guard",
    "consul-restart_rejoining-guard",
    "consul-reboot_rejoining-guard",
];
/// The number of clusters at a time in `cargo test`, where other tests run, too.
const FEW_JOBS: usize = 4;
/// The time that a cluster gets to serve. It exceeds the longest back-off of a guard.
const LIMIT: Duration = Duration::from_secs(45);
/// In `cargo test`, the time for a cluster that must serve, and that for which an agent must stay out.
const FEW_LIMITS: [Duration; 2] = [Duration::from_secs(90), Duration::from_secs(8)];

#[test]
fn clusters_serve_without_an_operator() {
    let started = Instant::now();
    let selection = env::var("OUTAGES_GUARD").ok();
    let mut cells: Vec<_> = TABLE.iter().flat_map(Cell::all_of).collect();
    if let Some(names) = &selection {
        cells.retain(|cell| names.split(',').any(|name| cell.name.contains(name)));
        assert!(!cells.is_empty(), "no outage has such a name");
    } else {
        cells.retain(|cell| FEW.contains(&cell.name.as_str()));
        assert_eq!(cells.len(), FEW.len());
    }
    let chosen = cells.len();
    cells.retain(|cell| cell.release.can_run());
    let run = |cell: &Cell| {
        let few = FEW_LIMITS[usize::from(cell.scenario.expect == StaysOut)];
        let limit = if selection.is_some() { LIMIT } else { few };
        // A scenario may move its thread into another network.
        test_support::in_parallel([cell], 1, |cell| cell.run(limit)).remove(0)
    };
    let outcomes = run_all(&cells, selection.is_none().then_some(FEW_JOBS), run);
    println!("\n{}in {} s", cell::table(&cells, &outcomes), started.elapsed().as_secs());
    let failed = outcomes.iter().filter(|outcome| outcome.failure.is_some());
    let failed: Vec<_> = failed.map(|Outcome { name, .. }| name).collect();
    assert!(failed.is_empty(), "these outages have failed: {failed:?}");
    let run = outcomes.iter().filter(|outcome| outcome.result != "skipped").count();
    assert!(selection.is_none() || run == chosen, "only {run} of {chosen} chosen outages have run");
}

const fn row(
    name: &'static str,
    releases: &'static [Release],
    size: [usize; 2],
    security: Security,
    expect: Expect,
    run: fn(&mut Site) -> Option<Duration>,
) -> Scenario {
    Scenario { name, releases, size, security, expect, run }
}
