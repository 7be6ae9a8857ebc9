//! Random histories of clusters, in which the true address of each server is known.

use std::fs;

use test_support::{Rng, in_parallel, rounds};

use super::site::{Site, named};

/// The number of random histories in the gate.
const HISTORIES: u16 = 400;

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
        let logs = |site: &Site| {
            let read = |at| {
                fs::read_to_string(site.path().join(format!("node-{at}/serf/local.snapshot")))
                    .unwrap()
            };
            format!("seed {seed}\n{}", (0..hosts.len()).map(read).collect::<Vec<_>>().join("\n"))
        };
        site.use_own_hosts();
        assert_eq!(site.hosts(&site.answers("", &hosts)), Ok(hosts.clone()), "{}", logs(&site));
        site.inputs = directories;
        let flags = site.answers("", &hosts);
        assert_eq!(site.hosts(&flags), Ok(hosts.clone()), "{flags}: {}", logs(&site));
        site.recover(&flags, &hosts);
    });
}
