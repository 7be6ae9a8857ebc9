//! Measures the time and memory that `serfsnap fleet` needs for many files.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use super::doctor::run;
use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved;
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess::TIME_LIMIT;

/// Measures 2,000 files of 2,000 nodes; fails if the answer is wrong or takes more than a minute.
pub(super) fn fleet(bench: &Bench) -> Outcome<Results> {
    let files = usize::try_from(bench.size(2000))?.max(10);
    let directory = bench.path("halves");
    write_halves(&directory, files)?;
    let mut fleet = Command::new(&bench.settings.serfsnap);
    fleet.args(["fleet", "--format", "json"]).arg(&directory);
    let answer = String::from_utf8(fleet.output()?.stdout)?;
    let first = format!(r#""order":["node-{:05}","#, files / 2);
    for expect in [r#""verdict":"order""#, r#""islands_in_order":1,"#, r#""hints":[{"#, &first] {
        if !answer.contains(expect) {
            return Err(format!("{expect} is not in the answer of `serfsnap fleet`").into());
        }
    }
    let [[seconds, _, peak]] = interleaved::measure(1, [&mut || run(&mut fleet, 1)])?;
    let what = format!("`serfsnap fleet` on {files} files of {files} nodes");
    println!("  {what}: {} of memory", Unit::Bytes.of(peak));
    let (ours, goal) = (Unit::Seconds.of(seconds), Goal::AtMost(TIME_LIMIT.as_secs_f64()));
    Ok(vec![Score { what, reached: ours.clone(), ours, baseline: None, goal }].into())
}

/// Writes a fleet of two halves. In each half, all agents know each other and as many nodes without a file.
///
/// One agent of the first half also knows one of the second, so only one start order joins all of them.
fn write_halves(directory: &Path, files: usize) -> Outcome {
    fs::create_dir(directory)?;
    let half = files / 2;
    let mut text = String::new();
    for file in 0..files {
        text.clear();
        let own = if file < half { 0..half } else { half..files };
        alive(&mut text, file);
        // Each file has another order of nodes.
        let others = own.clone().cycle().skip(file - own.start + 1).take(half - 1);
        others.chain(files..files + half).for_each(|node| alive(&mut text, node));
        writeln!(
            text,
            "clock: {}\nevent-clock: {file}\nnot-alive: node-{:05}",
            file + 1,
            files * 9
        )?;
        if file == 0 {
            alive(&mut text, half);
        }
        fs::write(directory.join(format!("node-{file:05}.snap")), &text)?;
    }
    Ok(())
}

fn alive(text: &mut String, node: usize) {
    let (high, low) = (node / 250, node % 250);
    // Writing to a string cannot fail.
    let _ = writeln!(text, "alive: node-{node:05} 10.7.{high}.{low}:7946");
}
