//! The package for Fedora, openSUSE and their derivatives.

use std::env;
use std::fs;
use std::process::Command;

use crate::Outcome;
use crate::dist::contents::{Contents, DESCRIPTION, SUMMARY};
use crate::dist::pack::{Entry, tar};
use crate::dist::{has, service};
use crate::process::{output, root};

/// Directories that no other package has; they are removed together with this one.
const OWN_DIRECTORIES: [&str; 5] = [
    "usr/share/doc/serfsnap",
    "usr/share/licenses/serfsnap",
    "usr/share/serfsnap",
    "usr/lib/systemd/system/serfsnap-guard@consul-wan.service.d",
    "usr/lib/systemd/system/serfsnap-guard@nomad.service.d",
];

/// Returns what is missing to build the package, as a sentence, or `None`.
pub(super) fn missing() -> Option<&'static str> {
    (!has("rpmbuild"))
        .then_some("`rpmbuild` is missing (package rpm on Debian, rpm-build elsewhere)")
}

/// Returns the name and the bytes of the package.
pub(super) fn package(contents: &Contents) -> Outcome<(String, Vec<u8>)> {
    let mut entries = contents.installed(|shell| shell.fedora)?;
    let [docs, licences, ..] = OWN_DIRECTORIES;
    for (directory, name) in [
        (docs, "README.md"),
        (docs, "CHANGELOG.md"),
        (licences, "LICENSE-MIT"),
        (licences, "LICENSE-APACHE"),
    ] {
        entries.push(Entry::file(format!("{directory}/{name}"), fs::read(root().join(name))?));
    }
    let version = contents.sortable_version();
    let spec = spec(&version, entries.iter().map(Entry::path), &scriptlets()?);
    let directory = root().join("target/static/rpm");
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("files.tar"), tar(entries, contents.time)?)?;
    fs::write(directory.join("serfsnap.spec"), spec)?;
    let mut rpmbuild = Command::new("rpmbuild");
    rpmbuild.args(["-bb", "--define"]).arg(format!("_topdir {}", directory.display()));
    rpmbuild.arg(directory.join("serfsnap.spec"));
    output(rpmbuild.env("SOURCE_DATE_EPOCH", contents.time.to_string()))?;
    let package = fs::read(directory.join("serfsnap.rpm"))?;
    Ok((format!("serfsnap-{version}-1.{}.rpm", env::consts::ARCH), package))
}

/// Returns the description of the package for `rpmbuild`.
fn spec<'a>(version: &str, paths: impl Iterator<Item = &'a str>, scriptlets: &str) -> String {
    let directories = OWN_DIRECTORIES.map(|path| format!("%dir /{path}"));
    let files = paths.map(|path| {
        let kind = if path.starts_with(OWN_DIRECTORIES[1]) { "%license " } else { "" };
        format!("{kind}/{path}")
    });
    let files = directories.into_iter().chain(files).collect::<Vec<_>>().join("\n");
    format!(
        "{MACROS}
Name: serfsnap
Version: {version}
Release: 1
Summary: {SUMMARY}
License: MIT OR Apache-2.0
Vendor: the serfsnap project
# A static binary needs no libraries.
AutoReqProv: no

%description
{DESCRIPTION}
%install
tar -xf '%{{_topdir}}/files.tar' -C '%{{buildroot}}'

{scriptlets}%files
%defattr(-,root,root,-)
{files}"
    )
}

/// Returns the sections of the description that run when the package is installed or removed.
fn scriptlets() -> Outcome<String> {
    let sections = service::SCRIPTS.iter().map(|(name, section)| {
        Ok(format!("%{section}\n{}\n", service::script(name)?.replace('%', "%%")))
    });
    sections.collect()
}

/// Settings that would otherwise depend on the machine.
const MACROS: &str = "\
%global _build_name_fmt serfsnap.rpm
%global _rpmdir %{_topdir}
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
# Systems of the last ten years can unpack xz.
%global _binary_payload w6.xzdio
# The files are packed as they are: no stripping, and no links to build ids.
%global __spec_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
";
