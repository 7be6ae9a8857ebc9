//! The archive for Windows, which is built on Linux.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::dist::contents::{Contents, documents};
use crate::dist::pack::{Entry, zip};
use crate::dist::{build_for, has};
use crate::process::output;
use crate::windows::WINDOWS;

/// Returns what is missing to build the program, as a sentence, or `None`.
pub(super) fn missing() -> Outcome<Option<&'static str>> {
    if !has("x86_64-w64-mingw32-gcc") {
        return Ok(Some(
            "the compiler is missing; `apt-get install gcc-mingw-w64-x86-64` installs it",
        ));
    }
    let library =
        output(Command::new("rustc").args(["--print=target-libdir", "--target", WINDOWS]))?;
    let is_there = Path::new(library.trim()).is_dir();
    Ok((!is_there).then_some(
        "the standard library is missing; `rustup target add x86_64-pc-windows-gnu` installs it",
    ))
}

/// Returns the name and the bytes of the archive.
pub(super) fn package(contents: &Contents) -> Outcome<(String, Vec<u8>)> {
    let program = fs::read(build_for(WINDOWS)?.join("serfsnap.exe"))?;
    let name = format!("serfsnap-{}-x86_64-windows", contents.version);
    let mut texts = documents(WINDOWS)?;
    texts.push(Entry::file("MANUAL.txt", contents.manual.as_bytes()));
    texts.push(Entry::file("completions/_serfsnap.ps1", contents.completions("powershell")?));
    let texts = texts.into_iter().map(Entry::with_crlf);
    let entries = std::iter::once(Entry::program("serfsnap.exe", &program)).chain(texts);
    let entries = entries.map(|entry| entry.below(&name)).collect();
    Ok((format!("{name}.zip"), zip(entries, contents.time)?))
}
