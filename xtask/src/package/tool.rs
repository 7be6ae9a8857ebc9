//! The command-line tool, after it was installed.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use super::outside::{Outside, output_in};
use crate::process::root;
use crate::{Outcome, readme};

/// Three Serf agents that were shut down one by one, and the names of their files in the README.
const FILES: [(&str, &str); 3] = [
    ("60-q1-sequential-shutdown.snap", "q1.snapshot"),
    ("60-q2-sequential-shutdown.snap", "q2.snapshot"),
    ("60-q3-sequential-shutdown.snap", "q3.snapshot"),
];

/// Checks that an installed `serfsnap` reads files correctly, and prints what its README shows.
///
/// If `bless` is set, the output is written to the README instead.
pub(super) fn check(outside: &Outside, installed: &Path, bless: bool) -> Outcome {
    let directory = outside.path.join("files");
    fs::create_dir_all(&directory)?;
    for (name, copy) in FILES {
        fs::copy(root().join("corpus").join(name), directory.join(copy))?;
    }
    let names = FILES.map(|(_, copy)| copy);
    let serfsnap = |arguments: &[&str], code: i32| {
        let mut command = Command::new(installed.join("bin/serfsnap"));
        // The width of the terminal must not change the output.
        command.args(arguments).env_remove("COLUMNS");
        output_in(&directory, &mut command, code).map(|(stdout, _)| stdout)
    };
    expect(&serfsnap(&["inspect", names[1]], 0)?, "Nodes: 2 alive, 0 failed\n")?;
    let checked = serfsnap(&[&["check"], &names[..]].concat(), 1)?;
    expect(&checked, "ok      q1.snapshot: clean; contacts 2 peers: q2, q3;")?;
    expect(&checked, "act     q3.snapshot: clean; isolated: knows no peers")?;
    let mut shown = format!("$ serfsnap fleet {}\n", names.join(" "));
    shown.write_str(&serfsnap(&[&["fleet"], &names[..]].concat(), 1)?)?;
    readme::compare_with(readme::TOOL_README, "package", &shown, str::to_owned, bless)?;
    println!("the installed tool prints the expected results");
    Ok(())
}

fn expect(output: &str, part: &str) -> Outcome {
    if output.contains(part) {
        return Ok(());
    }
    Err(format!("the installed tool did not print {part:?}, but:\n{output}").into())
}
