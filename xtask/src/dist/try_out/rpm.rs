//! Tests the RPM package in a root directory of its own, because a system without RPM has no database of packages.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::dist::try_out::{BINARY, PAGE, check_binary, check_page, check_service, is_root};
use crate::dist::{has, service};
use crate::process::{output, run};
use crate::skip::{skip, skip_missing};

/// Installs the package, checks it and removes it.
pub(super) fn try_out(package: &Path, system: &Path) -> Outcome {
    if !has("rpm") {
        return skip_missing("testing the RPM package needs rpm");
    }
    let needs = output(Command::new("rpm").args(["-qp", "--requires"]).arg(package))?;
    // The remaining ones are abilities of rpm itself, and the shell for the scripts.
    let is_library = |line: &&str| !line.starts_with("rpmlib(") && line.trim() != "/bin/sh";
    if let Some(library) = needs.lines().find(is_library) {
        return Err(format!("the RPM package needs {library}").into());
    }
    for (name, section) in service::SCRIPTS {
        let tag = if section.ends_with("un") { section } else { "postin" };
        let query = ["-qp", "--queryformat", &format!("%{{{tag}}}")];
        if output(Command::new("rpm").args(query).arg(package))?.trim()
            != service::script(name)?.trim()
        {
            return Err(format!("%{section} of the RPM package is not the script {name}").into());
        }
    }
    fs::create_dir_all(system)?;
    if !is_root() {
        skip("installing the RPM package needs root, so it is only unpacked")?;
        let unpack = "rpm2archive - <\"$1\" | tar -xz -C \"$2\"";
        run(Command::new("sh").args(["-c", unpack, "sh"]).arg(package).arg(system))?;
        return check(system);
    }
    let rpm = || {
        let mut rpm = Command::new("rpm");
        rpm.arg("--root").arg(system).args(["--dbpath", "/var/lib/rpm"]);
        // This root has no shell. The live tests of serfsnap run the scripts, with systemd.
        rpm.args(["--nodeps", "--noscripts"]);
        rpm
    };
    run(rpm().arg("--install").arg(package))?;
    check(system)?;
    run(rpm().args(["--erase", "serfsnap"]))?;
    let left = output(Command::new("find").arg(system.join("usr")).args(["-type", "f"]))?;
    if !left.is_empty() {
        return Err(
            format!("these files still exist after the package was removed:\n{left}").into()
        );
    }
    Ok(())
}

fn check(system: &Path) -> Outcome {
    check_binary(&system.join(BINARY))?;
    super::check_documents(&system.join(super::DOCUMENTS))?;
    check_service(system)?;
    check_page(&system.join(PAGE))
}
