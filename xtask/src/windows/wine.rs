//! Wine with its own directory in `target`, kept running while the tests run.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command as Process, Stdio};

use crate::Outcome;
use crate::process::{lock, root, run};

/// The programs that are needed, with their Debian packages.
const PROGRAMS: [(&str, &str); 3] =
    [("wine", "wine64"), ("wineserver", "wine64"), (COMPILER, "mingw-w64")];

const COMPILER: &str = "x86_64-w64-mingw32-gcc";

/// The source of the library that Wine lacks.
const STAND_IN: &str = "xtask/src/windows/bcryptprimitives.c";

/// A running Wine. Dropping it ends Wine and all its programs.
pub(crate) struct Wine {
    prefix: PathBuf,
    /// Steps take turns, because the first one to finish would end the programs of the others.
    _turn: File,
}

impl Wine {
    pub(crate) fn start() -> Outcome<Self> {
        let wine = Self { prefix: root().join("target/wine"), _turn: lock("wine")? };
        fs::create_dir_all(&wine.prefix)?;
        // Without this, a new server is started for each program, which takes longer than most tests. It fails if an
        // interrupted run has left a server, which is then used.
        let _ = run(wine.environment(Process::new("wineserver").arg("--persistent")));
        run(wine.environment(Process::new("wine").args(["wineboot", "--init"])))?;
        let library = wine.prefix.join("drive_c/windows/system32/bcryptprimitives.dll");
        // Later versions of Wine have it.
        if !library.exists() {
            let mut compiler = Process::new(COMPILER);
            run(compiler.args(["-shared", "-o"]).arg(library).args([STAND_IN, "-lbcrypt"]))?;
        }
        Ok(wine)
    }

    /// Lets `command` and its children run programs for Windows.
    pub(crate) fn environment<'a>(&self, command: &'a mut Process) -> &'a mut Process {
        command
            .env("WINEPREFIX", &self.prefix)
            .env("WINEDEBUG", "-all")
            // No test needs .NET or a browser, which Wine would offer to download.
            .env("WINEDLLOVERRIDES", "mscoree,mshtml=")
            .env("CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER", "wine")
    }
}

impl Drop for Wine {
    fn drop(&mut self) {
        let _ = run(self.environment(Process::new("wineserver").arg("--kill")));
    }
}

/// Returns what is missing to run the tests, as a sentence, or `None`.
pub(crate) fn missing() -> Option<String> {
    let lacks = |program: &str| {
        let mut process = Process::new(program);
        process.arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status().is_err()
    };
    let (program, package) = PROGRAMS.into_iter().find(|(program, _)| lacks(program))?;
    Some(format!("there is no `{program}` here, see `apt-get install {package}`"))
}
