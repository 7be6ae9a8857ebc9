//! Tests the archive for Windows under Wine.

use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::dist::has;
use crate::dist::try_out::{check_result, only_directory};
use crate::process::run;
use crate::skip::skip_missing;
use crate::windows::wine::{self, Wine};

/// Unpacks the archive and runs the program.
pub(super) fn try_out(package: &Path, directory: &Path) -> Outcome {
    if !has("unzip") {
        return skip_missing("testing the archive for Windows needs unzip");
    }
    run(Command::new("unzip").arg("-q").arg(package).arg("-d").arg(directory))?;
    super::check_documents(&only_directory(directory)?)?;
    let program = only_directory(directory)?.join("serfsnap.exe");
    if let Some(missing) = wine::missing() {
        return skip_missing(&missing);
    }
    let wine = Wine::start()?;
    let mut command = Command::new("wine");
    check_result(wine.environment(command.arg(program)))
}
