//! The files in the release packages.

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::dist::pack::{Entry, gzip, tar};
use crate::dist::{licences, linux_target, service};
use crate::process::{output, root};
use crate::workspace::GUIDE;

/// The files of a release, without their paths in a package.
pub(super) struct Contents {
    pub(super) version: String,
    /// Modification time of every file, in seconds since 1970.
    pub(super) time: u64,
    binary: Vec<u8>,
    /// Manual pages with their file names, such as `serfsnap.1`.
    pages: Vec<(String, Vec<u8>)>,
    completions: Vec<(Shell, Vec<u8>)>,
    /// The help texts of all commands, for systems that cannot show manual pages.
    pub(super) manual: String,
}

/// A shell and the paths of its completions.
#[derive(Clone, Copy)]
pub(super) struct Shell {
    name: &'static str,
    file: &'static str,
    /// The path on a Debian system, or `None` if there is no common directory for this shell.
    pub(super) debian: Option<&'static str>,
    /// The path on Fedora and openSUSE.
    pub(super) fedora: Option<&'static str>,
}

const BASH: Option<&str> = Some("usr/share/bash-completion/completions/serfsnap");
const FISH: Option<&str> = Some("usr/share/fish/vendor_completions.d/serfsnap.fish");

const SHELLS: [Shell; 5] = [
    Shell { name: "bash", file: "serfsnap.bash", debian: BASH, fedora: BASH },
    Shell {
        name: "zsh",
        file: "_serfsnap",
        debian: Some("usr/share/zsh/vendor-completions/_serfsnap"),
        fedora: Some("usr/share/zsh/site-functions/_serfsnap"),
    },
    Shell { name: "fish", file: "serfsnap.fish", debian: FISH, fedora: FISH },
    Shell { name: "elvish", file: "serfsnap.elv", debian: None, fedora: None },
    Shell { name: "powershell", file: "_serfsnap.ps1", debian: None, fedora: None },
];

impl Contents {
    /// Lets the binary generate its manual pages and completions.
    pub(super) fn collect(binary: &Path) -> Outcome<Self> {
        let serfsnap = |arguments: &[&str]| output(Command::new(binary).args(arguments));
        let version = serfsnap(&["--version"])?;
        let version = version.split_whitespace().nth(1).ok_or("no version")?.to_owned();
        let pages = root().join("target/static/man");
        let _ = fs::remove_dir_all(&pages);
        output(Command::new(binary).args(["man", "--dir"]).arg(&pages))?;
        let pages = fs::read_dir(&pages)?.map(|entry| {
            let entry = entry?;
            Ok((entry.file_name().to_string_lossy().into_owned(), fs::read(entry.path())?))
        });
        let pages: Vec<_> = pages.collect::<Outcome<_>>()?;
        let completions =
            SHELLS.map(|shell| Ok((shell, serfsnap(&["completions", shell.name])?.into_bytes())));
        Ok(Self {
            version,
            time: time()?,
            binary: fs::read(binary)?,
            manual: manual(binary, pages.iter().map(|(page, _)| page.as_str()))?,
            pages,
            completions: completions.into_iter().collect::<Outcome<_>>()?,
        })
    }

    /// Returns the name and the bytes of the archive for any Linux.
    pub(super) fn archive(&self) -> Outcome<(String, Vec<u8>)> {
        let name = format!("serfsnap-{}-{}-linux", self.version, env::consts::ARCH);
        let mut entries = vec![Entry::program("serfsnap", &self.binary)];
        for (page, bytes) in &self.pages {
            entries.push(Entry::file(format!("man/man1/{page}"), bytes));
        }
        for (shell, bytes) in &self.completions {
            entries.push(Entry::file(format!("completions/{}", shell.file), bytes));
        }
        for (file, _) in service::FILES {
            entries.push(Entry::file(file, service::read(file)?.into_bytes()));
        }
        entries.extend(documents(&linux_target())?);
        let entries = entries.into_iter().map(|entry| entry.below(&name)).collect();
        Ok((format!("{name}.tar.gz"), gzip(&tar(entries, self.time)?)?))
    }

    /// Returns the completions for a shell.
    pub(super) fn completions(&self, name: &str) -> Outcome<&[u8]> {
        let found = self.completions.iter().find(|(shell, _)| shell.name == name);
        found.map(|(_, bytes)| &**bytes).ok_or_else(|| format!("no completions for {name}").into())
    }

    /// Returns the files that both packages for Linux install. `path` selects the path of completions.
    pub(super) fn installed(
        &self,
        path: fn(&Shell) -> Option<&'static str>,
    ) -> Outcome<Vec<Entry<'_>>> {
        let mut entries = vec![Entry::program("usr/bin/serfsnap", &self.binary)];
        for (page, bytes) in &self.pages {
            entries.push(Entry::file(format!("usr/share/man/man1/{page}.gz"), gzip(bytes)?));
        }
        for (shell, bytes) in &self.completions {
            entries.extend(path(shell).map(|path| Entry::file(path, bytes)));
        }
        for (file, path) in service::FILES {
            entries.push(Entry::file(path, service::read(file)?.into_bytes()));
        }
        let documents = documents(&linux_target())?.into_iter();
        entries.extend(documents.map(|entry| entry.below("usr/share/doc/serfsnap")));
        Ok(entries)
    }
}

/// Returns the manual, and the licences for the program of this target.
pub(super) fn documents(target: &str) -> Outcome<Vec<Entry<'static>>> {
    let tool = "crates/serfsnap/README.md";
    let patterns = ["README.md", "CHANGELOG.md", "SECURITY.md", "LICENSE-*", "docs", GUIDE, tool];
    let paths = output(Command::new("git").arg("ls-files").args(patterns))?;
    let mut entries = vec![Entry::file(
        "LICENSES-OF-DEPENDENCIES.txt",
        licences::of_dependencies(target)?.into_bytes(),
    )];
    for path in paths.lines() {
        entries.push(Entry::file(path, fs::read(root().join(path))?));
    }
    Ok(entries)
}

/// Returns the help texts of all commands that have a manual page, such as `serfsnap-inspect.1`.
fn manual<'a>(binary: &Path, pages: impl Iterator<Item = &'a str>) -> Outcome<String> {
    let mut titles: Vec<_> = pages.filter_map(|page| page.strip_suffix(".1")).collect();
    titles.sort_unstable();
    let mut manual = String::new();
    for title in titles {
        let command = title.strip_prefix("serfsnap-");
        let mut help = Command::new(binary);
        // Without a terminal, this variable sets the width of the text.
        let help = output(help.args(command).arg("--help").env("COLUMNS", "100"))?;
        let title = command.map_or("serfsnap".to_owned(), |command| format!("serfsnap {command}"));
        writeln!(manual, "{title}\n{}\n\n{}\n", "=".repeat(title.len()), help.trim_end())?;
    }
    Ok(manual)
}

/// Returns the modification time for all files, in seconds since 1970.
fn time() -> Outcome<u64> {
    let time = match env::var("SOURCE_DATE_EPOCH") {
        Ok(time) => time,
        Err(_) => output(Command::new("git").args(["log", "-1", "--format=%ct"]))?,
    };
    time.trim().parse().map_err(|_| format!("not a time in seconds since 1970: {time:?}").into())
}
