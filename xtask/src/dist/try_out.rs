//! Tests the release packages: installs them, runs the binary and uninstalls them.

mod rpm;
mod windows;

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use crate::Outcome;
use crate::dist::{directory, dist, has, service};
use crate::process::{output, run};
use crate::skip::{skip, skip_missing};

/// The installed files that are checked.
const BINARY: &str = "usr/bin/serfsnap";
const DOCUMENTS: &str = "usr/share/doc/serfsnap";
const PAGE: &str = "usr/share/man/man1/serfsnap-inspect.1.gz";

/// Builds the packages and tests them.
pub(crate) fn try_out() -> Outcome {
    build_twice()?;
    let directory = directory();
    let scratch = Scratch::new()?;
    archive(&found(&directory, "gz")?, &scratch.0)?;
    // These packages are not built everywhere.
    if let Ok(package) = found(&directory, "deb") {
        debian(&package, &scratch.0.join("debian"))?;
    }
    if let Ok(package) = found(&directory, "rpm") {
        rpm::try_out(&package, &scratch.0.join("rpm"))?;
    }
    if let Ok(package) = found(&directory, "zip") {
        windows::try_out(&package, &scratch.0.join("windows"))?;
    }
    Ok(())
}

/// Packs the same binary twice, and checks that this gives the same bytes.
fn build_twice() -> Outcome {
    let sums = directory().join("SHA256SUMS");
    dist()?;
    let first = fs::read_to_string(&sums)?;
    dist()?;
    run(Command::new("sh").args(["-c", "cd target/dist && sha256sum --check SHA256SUMS"]))?;
    if first == fs::read_to_string(&sums)? {
        return Ok(());
    }
    Err(format!("the second build differs from the first, which gave these checksums:\n{first}")
        .into())
}

fn archive(package: &Path, scratch: &Path) -> Outcome {
    run(Command::new("tar").arg("-xzf").arg(package).arg("-C").arg(scratch))?;
    let unpacked = only_directory(scratch)?;
    check_binary(&unpacked.join("serfsnap"))?;
    check_page(&unpacked.join("man/man1/serfsnap-inspect.1"))?;
    check_documents(&unpacked)?;
    check_units(&unpacked)
}

/// Checks that a directory has the manual, and the licences of a direct and of an indirect dependency.
fn check_documents(directory: &Path) -> Outcome {
    let licences = fs::read_to_string(directory.join("LICENSES-OF-DEPENDENCIES.txt"))?;
    let has_all =
        ["\nclap v", "\nring v", "Apache License"].iter().all(|part| licences.contains(part));
    if has_all && directory.join("docs/RUNBOOK.md").is_file() {
        return Ok(());
    }
    Err(format!("{} lacks the manual or a licence", directory.display()).into())
}

/// Checks that the pages which the service names exist below this root.
fn check_links(system: &Path) -> Outcome {
    for (file, _) in service::FILES {
        let text = service::read(file)?;
        let mut pages = text.split_whitespace().filter_map(|word| word.strip_prefix("file:/"));
        if let Some(page) = pages.find(|page| !system.join(page).is_file()) {
            return Err(format!("{file} names /{page}, which the package does not install").into());
        }
    }
    Ok(())
}

/// Installs the Debian package if possible, and otherwise unpacks it.
fn debian(package: &Path, system: &Path) -> Outcome {
    if !has("dpkg-deb") {
        return skip_missing("testing the Debian package needs dpkg-deb");
    }
    for (name, _) in service::SCRIPTS {
        if output(Command::new("dpkg-deb").arg("--info").arg(package).arg(name))?
            != service::script(name)?
        {
            return Err(format!("the Debian package has another script as {name}").into());
        }
    }
    // A system may be set up to install no documents.
    run(Command::new("dpkg-deb").arg("-x").arg(package).arg(system))?;
    check_documents(&system.join(DOCUMENTS))?;
    check_links(system)?;
    let Some(why) = why_not_install() else { return install(package) };
    skip(&format!("the Debian package is unpacked instead of installed: {why}"))?;
    check_binary(&system.join(BINARY))?;
    check_service(system)?;
    check_page(&system.join(PAGE))
}

/// Installs the package, checks it, and removes it even if a check failed. Its system user stays, as usual.
fn install(package: &Path) -> Outcome {
    // Images for containers tell dpkg to leave out manual pages.
    let installed = run(Command::new("dpkg").args(["--path-include=*", "-i"]).arg(package))
        .and_then(|()| {
            check_binary(&Path::new("/").join(BINARY))?;
            check_service(Path::new("/"))?;
            check_page(&Path::new("/").join(PAGE))
        });
    let removed = run(Command::new("dpkg").args(["-P", "serfsnap"]));
    installed.and(removed)?;
    if Path::new("/").join(BINARY).exists() {
        return Err("the binary still exists after the package was removed".into());
    }
    Ok(())
}

fn why_not_install() -> Option<&'static str> {
    if !has("dpkg") {
        Some("dpkg is missing")
    } else if !is_root() {
        Some("only root can install")
    } else if Path::new("/").join(BINARY).exists() {
        Some("another serfsnap is installed already")
    } else {
        None
    }
}

fn is_root() -> bool {
    output(Command::new("id").arg("-u")).is_ok_and(|id| id.trim() == "0")
}

/// Checks that the binary is static, starts, and reads a real file correctly.
fn check_binary(binary: &Path) -> Outcome {
    if needs_libraries(&fs::read(binary)?) {
        return Err(format!("{} is not static", binary.display()).into());
    }
    for tool in ["file", "ldd"] {
        if has(tool) {
            // ldd fails for a static binary that is not position-independent.
            run(Command::new(tool).arg(binary))
                .or_else(|error| if tool == "ldd" { Ok(()) } else { Err(error) })?;
        }
    }
    run(Command::new(binary).arg("--version"))?;
    check_result(&mut Command::new(binary))
}

/// Checks that a command, which runs `serfsnap`, reads a real file correctly.
fn check_result(serfsnap: &mut Command) -> Outcome {
    let output = output(serfsnap.args(["inspect", "corpus/05-c-events-queries.snap"]))?;
    if output.contains("3 alive, 0 failed") {
        return Ok(());
    }
    Err(format!("`serfsnap inspect` printed a wrong result: {output}").into())
}

/// Checks that a formatter accepts the manual page without warnings.
fn check_page(page: &Path) -> Outcome {
    let mut formatter = if has("mandoc") {
        let mut mandoc = Command::new("mandoc");
        mandoc.args(["-T", "lint", "-W", "error"]);
        mandoc
    } else if has("man") {
        let mut man = Command::new("man");
        man.args(["--warnings", "-l"]);
        man
    } else {
        return skip_missing("checking the manual page needs mandoc or man");
    };
    let shown = formatter.arg(page).env("MANWIDTH", "80").env("LC_ALL", "C.UTF-8").output()?;
    let warnings = String::from_utf8_lossy(&shown.stderr);
    if shown.status.success() && warnings.is_empty() {
        println!("{} is a valid manual page", page.display());
        return Ok(());
    }
    Err(format!("{}: {warnings}", page.display()).into())
}

/// Checks that a package has installed the files of the service below this root.
fn check_service(system: &Path) -> Outcome {
    for (file, path) in service::FILES {
        if fs::read_to_string(system.join(path)).ok() != Some(service::read(file)?) {
            return Err(format!("the package does not install {file} as /{path}").into());
        }
    }
    Ok(())
}

/// Checks that systemd accepts each instance of the service in the archive without warnings.
fn check_units(unpacked: &Path) -> Outcome {
    if !has("systemd-analyze") {
        return skip_missing("checking the service needs systemd-analyze");
    }
    let units = unpacked.join("systemd");
    let template = units.join("serfsnap-guard@.service");
    // The program must exist, but the package is not installed yet.
    let program = unpacked.join("serfsnap").display().to_string();
    fs::write(&template, fs::read_to_string(&template)?.replace("/usr/bin/serfsnap", &program))?;
    let mut verify = Command::new("systemd-analyze");
    // With the colon, the units of the system are found, too.
    verify.env("SYSTEMD_UNIT_PATH", format!("{}:", units.display())).args(["verify", "--man=no"]);
    verify.args(
        ["consul", "consul-wan", "nomad"].map(|name| format!("serfsnap-guard@{name}.service")),
    );
    let checked = verify.output()?;
    let warnings = String::from_utf8_lossy(&checked.stderr);
    if checked.status.success() && warnings.is_empty() {
        println!("the service of the guard is valid");
        return Ok(());
    }
    Err(format!("systemd does not accept the service: {warnings}").into())
}

/// Returns whether a program needs shared libraries: its ELF header names an interpreter, or cannot be read.
pub(super) fn needs_libraries(elf: &[u8]) -> bool {
    const INTERPRETER: u32 = 3;
    let number = |at: usize, len: usize| {
        let mut bytes = [0; 8];
        bytes[..len].copy_from_slice(elf.get(at..at + len)?);
        usize::try_from(u64::from_le_bytes(bytes)).ok()
    };
    // Offset, size and number of the program headers.
    let table = || Some((number(32, 8)?, number(54, 2)?, number(56, 2)?));
    let Some((start, len, count)) = table().filter(|_| elf.starts_with(b"\x7fELF\x02\x01")) else {
        return true;
    };
    (0..count).any(|at| number(start + at * len, 4) == Some(INTERPRETER as usize))
}

/// Returns the directory that contains all files of an unpacked archive.
fn only_directory(unpacked: &Path) -> Outcome<PathBuf> {
    Ok(fs::read_dir(unpacked)?.next().ok_or("the archive is empty")??.path())
}

fn found(directory: &Path, extension: &str) -> Outcome<PathBuf> {
    let paths = fs::read_dir(directory)?.filter_map(|entry| Some(entry.ok()?.path()));
    let mut paths = paths.filter(|path| path.extension() == Some(OsStr::new(extension)));
    paths.next().ok_or_else(|| format!("no .{extension} in {}", directory.display()).into())
}

/// A temporary directory, removed on drop.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Outcome<Self> {
        let path = env::temp_dir().join(format!("serfsnap-dist-{}", process::id()));
        fs::create_dir_all(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_static_elf_file_needs_no_libraries() {
        let this = fs::read(env::current_exe().unwrap()).unwrap();
        assert_eq!(needs_libraries(&this), !cfg!(target_feature = "crt-static"));
        assert!(needs_libraries(b"#!/bin/sh\n"));
        assert!(needs_libraries(b"\x7fELF\x02\x01"), "cut off");
    }
}
