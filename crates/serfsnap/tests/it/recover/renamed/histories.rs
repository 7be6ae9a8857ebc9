//! Random histories of clusters, in which the true address of each server is known.

use serde_json::json;
use test_support::{Rng, in_parallel, rounds};

use super::ageing::Life;
use super::site::{Site, configure_host_name, named};

/// The number of random histories with all rounds.
const HISTORIES: u16 = 400;
/// The number of old clusters with all rounds, each of which is judged up to ten times.
const OLD_HISTORIES: u16 = 150;

/// Lets two or more servers return with new names up to three times. A kill loses the last lines of some logs.
fn draw(rng: &mut Rng) -> Site {
    let servers = [1, 2, 3, 3, 3, 5][rng.index(6)];
    let (mut site, renamed) = (Site::new(servers), servers.min(2 + rng.index(servers)));
    for start in 0..=rng.index(3) {
        if start == 0 || rng.one_in(3) {
            let mut hosts: Vec<_> = site.now[..renamed].iter().map(|(_, host)| *host).collect();
            hosts.extend((10 * (start + 1)..).take([0, 1, renamed][rng.index(3)]));
            let shift = if hosts.len() == 2 * renamed { renamed } else { 1 };
            hosts.rotate_left(shift);
            site.now.splice(..renamed, named(&format!("run{start}"), &hosts[..renamed]));
        }
        let meet = !rng.one_in(4);
        site.meet_in_wan = rng.one_in(2);
        for at in 0..servers {
            let mut nodes = site.now.clone();
            nodes.swap(0, at);
            (2..servers).for_each(|last| nodes.swap(last, 1 + rng.index(last)));
            let flushed = if rng.one_in(4) { 1 + rng.index(servers) } else { servers };
            site.record(at, &nodes[..if meet { flushed } else { 1 }]);
        }
        if meet && start == 0 && rng.one_in(3) {
            site.heal();
        }
    }
    site
}

#[test]
fn no_history_of_new_names_gives_a_plan_with_a_wrong_address() {
    in_parallel(0..rounds(HISTORIES), 2, |seed| {
        let mut site = draw(&mut Rng::new(seed));
        let (directories, hosts) =
            (site.inputs.clone(), site.now.iter().map(|it| it.1).collect::<Vec<_>>());
        let logs = |site: &Site| format!("seed {seed}\n{}", site.snapshots());
        site.use_own_hosts();
        assert_eq!(site.hosts(&site.answers("", &hosts)), Ok(hosts.clone()), "{}", logs(&site));
        site.inputs = directories;
        let flags = site.answers("", &hosts);
        assert_eq!(site.hosts(&flags), Ok(hosts.clone()), "{flags}: {}", logs(&site));
        site.recover(&flags, &hosts);
    });
}

/// Where the facts have a name for each server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Names {
    Configured,
    OwnHosts,
    Nowhere,
    /// Each host has kept the first name of its server.
    OldHosts,
    /// The directories were copied to the host of the first server.
    FirstHost,
}

/// Asks about these servers of an old cluster, and names the others as lost.
fn check_old_cluster(life: &mut Life, names: Names, given: &[usize]) -> Result<(), String> {
    let now = life.site.now.clone();
    let host_name = |at: usize| match names {
        Names::Configured | Names::OwnHosts => now[at].0.as_str(),
        Names::Nowhere => "laptop",
        Names::OldHosts => &life.first_names[at],
        Names::FirstHost => &now[0].0,
    };
    let hosts: Vec<_> = given.iter().map(|at| (*at, host_name(*at))).collect();
    life.site.use_facts(&hosts, |facts| {
        if names == Names::Configured {
            configure_host_name(facts);
            facts["host"] = json!("laptop");
        }
    });
    let lost = life.servers().filter(|at| !given.contains(at));
    let lost =
        lost.map(|at| format!("--lost={}", life.site.id_of(at))).collect::<Vec<_>>().join(" ");
    let expected: Vec<_> = given.iter().map(|at| now[*at].clone()).collect();
    let is_known = matches!(names, Names::Configured | Names::OwnHosts);
    let (site, all) = (&life.site, now.iter().map(|it| it.1).collect::<Vec<_>>());
    let found = if is_known && life.moved.is_empty() {
        // An ordinary cluster gets no question.
        site.places(&lost).map(|places| (places == expected, format!("{places:?}")))
    } else {
        let hosts = site.hosts(&site.answers(&lost, &all));
        hosts.map(|hosts| (hosts.iter().eq(expected.iter().map(|it| &it.1)), format!("{hosts:?}")))
    };
    match found {
        Ok((true, _)) => Ok(()),
        Ok((_, what)) | Err(what) => Err(format!("{names:?} of {given:?}: {what}")),
    }
}

/// Returns whether a limit of DOCTOR applies: Raft lacks a move, and nothing else shows it.
fn is_beyond_the_files(life: &Life, names: Names, given: &[usize]) -> bool {
    let is_misleading = match names {
        Names::Configured | Names::OwnHosts => return false,
        Names::Nowhere => false,
        Names::OldHosts => true,
        Names::FirstHost => given.len() == 1,
    };
    !life.moved.is_empty() && (is_misleading || life.has_hidden_move)
}

#[test]
fn no_old_cluster_gets_a_plan_with_a_wrong_address() {
    let views =
        [Names::Configured, Names::OwnHosts, Names::Nowhere, Names::OldHosts, Names::FirstHost];
    check_old_clusters(&views, false);
}

/// Without the current name, such a history is a limit of DOCTOR.
#[test]
fn no_gossip_of_old_names_gives_a_server_with_a_known_name_a_wrong_address() {
    check_old_clusters(&[Names::Configured, Names::OwnHosts], true);
}

fn check_old_clusters(views: &[Names], has_old_gossip: bool) {
    in_parallel(0..rounds(OLD_HISTORIES), 2, |seed| {
        let mut life = Life::draw(seed, has_old_gossip);
        let all: Vec<_> = life.servers().collect();
        let last = &all[all.len() - 1..];
        for &names in views {
            for given in [&all[..]].into_iter().chain((last != all).then_some(last)) {
                if is_beyond_the_files(&life, names, given) {
                    continue;
                }
                if let Err(fault) = check_old_cluster(&mut life, names, given) {
                    panic!("seed {seed}: {fault}\n{:#?}\n{}", life.story, life.site.snapshots());
                }
            }
        }
    });
}
