//! Measures the rows of `docs/PERFORMANCE.md`. Run it with `cargo xtask bench`, which builds what it needs.

#![forbid(unsafe_code)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the output is for the user")]
#![expect(clippy::cast_precision_loss, reason = "measurements need fewer than 53 bits")]

mod bench;
mod interleaved;
mod machine;
mod page;
mod plot;
mod rows;
mod score;
mod subprocess;

use std::env;
use std::error::Error;
use std::process::ExitCode;
use std::time::Instant;

use crate::bench::{Bench, Settings};
use crate::rows::{APART, Needs, ROWS};

/// The result of a measurement.
type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let outcome = match words[..] {
        ["alone", ..] => subprocess::handle(&words[1..]),
        _ => measure(&words),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(words: &[&str]) -> Outcome {
    let (settings, only) = parse(words)?;
    let in_table = ROWS.iter().filter(|row| !APART.contains(&row.name));
    let chosen: Vec<_> = match (only.is_empty(), settings.is_quick) {
        (true, true) => ROWS.iter().collect(),
        (true, false) => in_table.clone().collect(),
        (false, _) => ROWS.iter().filter(|row| only.contains(&row.name)).collect(),
    };
    let bench = Bench::new(settings)?;
    let mut all = Vec::new();
    for row in chosen {
        let missing = match row.needs {
            Needs::Serf if bench.settings.judge.is_none() => "the real Serf library",
            Needs::Databases if !cfg!(feature = "databases") => "the feature `databases`",
            Needs::Namespaces if !rows::has_namespaces() => "`unshare`, `ip` and user namespaces",
            _ => "",
        };
        if !missing.is_empty() {
            test_support::skip(format_args!("{missing} for the row {}", row.name));
            continue;
        }
        let start = Instant::now();
        let found = (row.run)(&bench)?;
        // Results for small inputs are not comparable with the goals.
        if bench.settings.is_quick {
            println!("{}: ok", row.name);
            continue;
        }
        println!("{} ({:.1} s)", row.name, start.elapsed().as_secs_f64());
        for score in &found.scores {
            println!("  {score}");
            println!("    {}, goal {}: {}", score.reached, score.goal(), score.verdict());
        }
        all.push(found);
    }
    // The page is written after a complete run only, so that all figures have the same conditions.
    if only.is_empty() && all.len() == in_table.count() {
        page::write(&all)?;
    }
    Ok(())
}

/// Parses the settings and the names of the selected rows.
fn parse<'a>(mut words: &[&'a str]) -> Outcome<(Settings, Vec<&'a str>)> {
    // Cargo builds all programs of a workspace in one directory.
    let serfsnap = env::current_exe()?.with_file_name("serfsnap");
    let mut settings = Settings { serfsnap, judge: None, peer: None, is_quick: false };
    let mut only = Vec::new();
    loop {
        words = match *words {
            [] => return Ok((settings, only)),
            ["--quick", ref rest @ ..] => {
                settings.is_quick = true;
                rest
            }
            ["--judge", judge, ref rest @ ..] => {
                settings.judge = Some(judge.into());
                rest
            }
            ["--serfsnap", serfsnap, ref rest @ ..] => {
                settings.serfsnap = serfsnap.into();
                rest
            }
            ["--peer", peer, ref rest @ ..] => {
                settings.peer = Some(peer.into());
                rest
            }
            ["--only", name, ref rest @ ..] => {
                if !ROWS.iter().any(|row| row.name == name) {
                    let names: Vec<_> = ROWS.iter().map(|row| row.name).collect();
                    return Err(format!(
                        "unknown row {name:?}; valid rows are {}",
                        names.join(", ")
                    )
                    .into());
                }
                only.push(name);
                rest
            }
            [unknown, ..] => return Err(format!("unknown argument {unknown:?}").into()),
        };
    }
}
