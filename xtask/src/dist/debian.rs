//! The package for Debian and its derivatives.

use std::env;
use std::fs;

use crate::Outcome;
use crate::dist::contents::{Contents, DESCRIPTION, SUMMARY};
use crate::dist::pack::{Entry, ar, gzip, tar};
use crate::dist::service;
use crate::process::root;

/// Returns the name and the bytes of the package.
pub(super) fn package(contents: &Contents) -> Outcome<(String, Vec<u8>)> {
    let architecture = match env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let mut entries = contents.installed(|shell| shell.debian)?;
    let docs = "usr/share/doc/serfsnap";
    entries.push(Entry::file(format!("{docs}/copyright"), copyright()?));
    let changes = fs::read(root().join("CHANGELOG.md"))?;
    entries.push(Entry::file(format!("{docs}/changelog.gz"), gzip(&changes)?));
    let size: usize = entries.iter().map(Entry::len).sum();
    let version = contents.sortable_version();
    let control = control(&version, architecture, size.div_ceil(1024));
    let mut control = vec![Entry::file("control", control)];
    for (name, _) in service::SCRIPTS {
        control.push(Entry::program(name, service::script(name)?));
    }
    let members = [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", gzip(&tar(control, contents.time)?)?),
        ("data.tar.gz", gzip(&tar(entries, contents.time)?)?),
    ];
    let name = format!("serfsnap_{version}_{architecture}.deb");
    Ok((name, ar(&members, contents.time)?))
}

fn control(version: &str, architecture: &str, kibibytes: usize) -> String {
    // Each line of a field after the first one starts with a space.
    let description = DESCRIPTION.trim_end().replace('\n', "\n ");
    format!(
        "Package: serfsnap\nVersion: {version}\nArchitecture: {architecture}\nSection: admin\nPriority: optional\n\
         Maintainer: the serfsnap project <maintainers@serfsnap.invalid>\nInstalled-Size: {kibibytes}\n\
         Description: {SUMMARY}\n {description}\n"
    )
}

fn copyright() -> Outcome<String> {
    let licence = fs::read_to_string(root().join("LICENSE-MIT"))?;
    Ok(format!(
        "This package is licensed under either of two licences, at your choice: the Apache License 2.0, see\n\
         /usr/share/common-licenses/Apache-2.0, or the following one:\n\n{licence}"
    ))
}
