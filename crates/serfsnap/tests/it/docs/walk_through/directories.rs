//! Tries the runbook's remedies for directories that Consul cannot write, through a boot.

use test_support::{Product, Release, wait_until};

use super::next_boot::write_setting;
use super::{Page, Site};
use crate::docs::messages::OF_NO_DIRECTORY;
use crate::guard::service::site::SERVERS;

#[test]
fn consul_needs_a_data_directory_to_start_and_a_writable_tmpdir_to_save() {
    let Some(mut site) = Site::stopped_with(&[Release::Consul]) else { return };
    let page = Page::of(Product::Consul);
    let set = |site: &Site, settings: &str| {
        for machine in &site.machines {
            machine.write(
                "/etc/systemd/system/consul.service.d/tmp.conf",
                format!("[Service]\n{settings}\n"),
            );
        }
    };
    site.add_machine("c1", None);
    let client = &site.machines[3];
    client.run("rmdir /opt/consul; systemctl start consul");
    wait_until("the client cannot create its directory", || {
        client.read("/var/log/consul.log").contains(&OF_NO_DIRECTORY.join(" /opt/consul: "))
    });
    client.run("install -d -o consul /opt/consul");

    for machine in &site.machines {
        write_setting(machine, "consul", "retry_join = [\"10.0.1.11\"]");
    }
    set(&site, "ReadOnlyPaths=/tmp");
    site.boot_one_by_one();
    wait_until("the client takes a write", || site.clusters[0]["c1"].put("probe", "c1"));
    let refused = site.machines[0].output("consul snapshot save refused.snap");
    assert!(format!("{refused:?}").contains("read-only file system"), "{refused:?}");

    set(&site, "ReadOnlyPaths=/tmp\nEnvironment=TMPDIR=/opt/consul");
    site.boot_one_by_one();
    page.expect(&site.machines[0], "backup", 0);
    page.expect(&site.machines[0], "restore", 0);
    site.clusters[0].assert_serves(&SERVERS);
}
