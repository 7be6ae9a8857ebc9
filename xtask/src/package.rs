//! Packages the published crates, and uses them as someone would who has only the packages.

mod code_blocks;
mod embedded;
mod oldest_rust;
mod outside;
mod released;
mod sources;
mod tool;

use std::fs;

use crate::Outcome;
use crate::process::{cargo, root, run, run_in};
use crate::workspace::{self, Crate};
use outside::{Outside, TARGET};

pub(crate) use self::sources::commit_to;
pub(crate) use oldest_rust::oldest_rust;
pub(crate) use released::released;

/// Packages the published crates, and installs and embeds them outside the checkout.
pub(crate) fn package(bless: bool) -> Outcome {
    let crates = workspace::published()?;
    let uncommitted = sources::uncommitted()?;
    let outside = Outside::new(&crates)?;
    make_packages(&crates, &outside)?;
    outside.unpack(&crates)?;
    install_package(&crates, &outside, bless)?;
    install_from_git(&outside)?;
    embedded::agent(&outside)?;
    embedded::examples(&outside, &crates)?;
    print_packages(&crates)?;
    if !uncommitted.is_empty() {
        println!(
            "\nThe packages contain changes that are not committed, which `cargo publish` refuses:"
        );
        print!("{uncommitted}");
    }
    Ok(())
}

/// Packages all crates. The following steps build each from what is in its package, so cargo need not do that, too.
fn make_packages(crates: &[Crate], outside: &Outside) -> Outcome {
    // Not quiet, it would warn of each test that is not in a package.
    let mut command = cargo(["package", "--quiet", "--locked", "--allow-dirty", "--no-verify"]);
    for found in crates {
        command.args(["--package", &found.name]);
    }
    run(outside.sharing_builds(&mut command))
}

fn install_package(crates: &[Crate], outside: &Outside, bless: bool) -> Outcome {
    let tool = crates.iter().find(|found| !found.is_library).ok_or("no tool is published")?;
    let unpacked = outside.unpacked(tool);
    // The lock file of the package expects its siblings from the registry. All other dependencies keep their versions.
    run_in(&unpacked, outside.with_packages(&mut cargo(["fetch", "--quiet"])))?;
    let installed = outside.path.join("from-package");
    let mut install = cargo(["install", "--debug", "--locked", "--path"]);
    install.arg(unpacked).arg("--root").arg(&installed);
    run_in(&outside.path, outside.with_packages(&mut install))?;
    tool::check(outside, &installed, bless)
}

fn install_from_git(outside: &Outside) -> Outcome {
    // cargo keeps a copy of each repository that it has ever installed from, so this one is always at the same place.
    let repository = root().join(TARGET).join("serfsnap.git");
    let _ = fs::remove_dir_all(&repository);
    commit_to(&repository)?;
    let installed = outside.path.join("from-git");
    let mut install = cargo(["install", "--debug", "--locked", "serfsnap", "--git"]);
    install.arg(format!("file://{}", repository.display())).arg("--root").arg(&installed);
    run_in(&outside.path, outside.sharing_builds(&mut install))?;
    tool::check(outside, &installed, false)
}

fn print_packages(crates: &[Crate]) -> Outcome {
    println!("\nPackages in {TARGET}/package:");
    for found in crates {
        let bytes = fs::metadata(outside::package(found))?.len();
        println!("{:>9} bytes  {}.crate", bytes, found.full_name());
    }
    println!("\nTo publish them, run these commands in this order:");
    for found in crates {
        println!("cargo publish -p {}", found.name);
    }
    Ok(())
}
