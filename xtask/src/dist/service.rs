//! The files that make `serfsnap guard` a service.

use std::fs;

use crate::Outcome;
use crate::process::root;

/// Each file by its path in the crate and in the archive, and its path on a system.
pub(super) const FILES: [(&str, &str); 5] = [
    ("systemd/serfsnap-guard@.service", "usr/lib/systemd/system/serfsnap-guard@.service"),
    (
        "systemd/serfsnap-guard@consul-wan.service.d/00-agent.conf",
        "usr/lib/systemd/system/serfsnap-guard@consul-wan.service.d/00-agent.conf",
    ),
    (
        "systemd/serfsnap-guard@nomad.service.d/00-agent.conf",
        "usr/lib/systemd/system/serfsnap-guard@nomad.service.d/00-agent.conf",
    ),
    ("systemd/serfsnap.sysusers", "usr/lib/sysusers.d/serfsnap.conf"),
    ("prometheus/serfsnap-guard.rules.yml", "usr/share/serfsnap/serfsnap-guard.rules.yml"),
];

/// The scripts that restart and stop guards, by their names for dpkg and for rpm.
pub(super) const SCRIPTS: [(&str, &str); 3] =
    [("postinst", "post"), ("prerm", "preun"), ("postrm", "postun")];

/// Returns the text of one of the [`FILES`].
pub(super) fn read(file: &str) -> Outcome<String> {
    let path = root().join("crates/serfsnap").join(file);
    fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()).into())
}

/// Returns the text of one of the [`SCRIPTS`].
pub(super) fn script(name: &str) -> Outcome<String> {
    read(&format!("systemd/scripts/{name}"))
}
