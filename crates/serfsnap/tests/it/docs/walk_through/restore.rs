//! Proves the backup of step 8 by restoring it as the page says.

use test_support::{Cluster, Product, TIMEOUT, holds_within, wait_until};

use super::{Page, Site, raft_addresses};
use crate::guard::service::site::SERVERS;

impl Site {
    /// Leaves the servers only their configuration and the backup of the first one, and restores that.
    pub(super) fn restore_into_new_clusters(&self) {
        for cluster in &self.clusters {
            let (product, first) = (cluster["s1"].product, &self.machines[0]);
            let (page, name) = (Page::of(product), product.program());
            let backup = first.output(&format!("tar -c {name}-backup")).stdout;
            for machine in &self.machines {
                page.follow(machine, "kill");
                machine.write("/tmp/backup.tar", &backup);
                // A copy with `scp` does not keep the owners.
                machine.run(&format!(
                    "rm -r /opt/{name}/*; rm -rf {name}-backup; tar --no-same-owner -xf /tmp/backup.tar"
                ));
                if product == Product::Nomad {
                    page.follow(machine, "restore-keys");
                }
            }
            self.start(cluster, 0..3);
            cluster.leader(&SERVERS);
            wait_until("all servers vote", || cluster["s1"].voters() == raft_addresses(cluster));
            wait_until("the leader takes a write", || cluster["s1"].put("probe", "new"));
            assert_eq!(cluster["s1"].own_keys("before"), Some(Vec::new()));
            page.expect(first, "restore", 0);
            cluster.assert_serves(&SERVERS);
            if product == Product::Consul {
                self.register_new_ids(cluster);
            }
        }
    }

    /// Frees the names of Consul's servers, and waits until the catalog has their new node ids.
    fn register_new_ids(&self, cluster: &Cluster) {
        let ids: Vec<_> =
            self.machines.iter().map(|it| it.run("cat /opt/consul/node-id")).collect();
        let registered = || {
            let nodes =
                cluster["s1"].ask("GET", "/v1/catalog/nodes").unwrap_or_default().to_string();
            ids.iter().filter(|id| nodes.contains(id.trim())).count()
        };
        assert_eq!(registered(), 0);
        let request = &Page::of(Product::Consul).commands("restore-names")[0];
        for name in SERVERS {
            assert_eq!(self.machines[0].run(&request.replace("s1", name)).trim(), "true");
        }
        // An agent compares itself with the catalog every one to two minutes, and a leader its members every minute.
        assert!(holds_within(3 * TIMEOUT, || registered() == ids.len()), "the servers register");
    }
}
