//! The packages for Debian, Fedora and their relatives, which `crates/serfsnap/Cargo.toml` describes.

use std::fs;
use std::path::Path;

use crate::Outcome;
use crate::dist::contents::{Contents, Shell};
use crate::dist::has;
use crate::process::{cargo, root, run};
use crate::skip::skip_missing;

/// The manifest takes the files of a package from here.
const STAGE: &str = "target/static/package";

type Completions = fn(&Shell) -> Option<&'static str>;

/// Writes both packages into a directory.
pub(super) fn packages(contents: &Contents, directory: &Path) -> Outcome {
    let formats: [(&str, Completions, &[&str]); 2] = [
        (
            "deb",
            |shell| shell.debian,
            &[
                "--package",
                "serfsnap",
                "--no-build",
                "--no-strip",
                "--compress-type=gzip",
                "--fast",
                "--quiet",
            ],
        ),
        // Systems of the last ten years can unpack gzip, but not zstd.
        (
            "generate-rpm",
            |shell| shell.fedora,
            &["--package", "crates/serfsnap", "--payload-compress=gzip"],
        ),
    ];
    for (tool, completions, arguments) in formats {
        if !has(&format!("cargo-{tool}")) {
            skip_missing(&format!("a package needs `cargo install --locked cargo-{tool}`"))?;
            continue;
        }
        let stage = root().join(STAGE);
        let _ = fs::remove_dir_all(&stage);
        for entry in contents.installed(completions)? {
            entry.write_below(&stage)?;
        }
        let mut command = cargo([tool]);
        command.args(arguments).arg("--output").arg(directory);
        run(command.env("SOURCE_DATE_EPOCH", contents.time.to_string()))?;
    }
    Ok(())
}
