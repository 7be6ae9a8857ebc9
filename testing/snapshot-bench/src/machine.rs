//! Describes the machine of a run.

use std::fs;
use std::process::Command;
use std::thread::available_parallelism;

/// Returns the machine and the versions of programs as a Markdown list, with `unknown` for missing values.
pub(crate) fn describe() -> String {
    let cores = available_parallelism().map_or_else(|_| "unknown".to_owned(), |n| n.to_string());
    let library = ["--show", "--showformat=${Version}", "golang-github-hashicorp-serf-dev"];
    let rows = [
        ("processor", format!("{cores} cores, {}", field("/proc/cpuinfo", "model name"))),
        ("memory", field("/proc/meminfo", "MemTotal")),
        ("system", [output_of("uname", &["-s"]), release(), output_of("uname", &["-m"])].join(" ")),
        (
            "file system",
            output_of("findmnt", &["--noheadings", "--output=FSTYPE", "--target=target"]),
        ),
        ("this library", env!("CARGO_PKG_VERSION").to_owned()),
        ("Rust", output_of("rustc", &["--version"])),
        ("Go", output_of("go", &["version"])),
        ("Serf's library", output_of("dpkg-query", &library)),
    ];
    let rows = rows.iter().map(|(what, is)| ["- ", what, ": ", is, "\n"].concat());
    rows.collect()
}

/// Returns the first value of `name` in a file of `name: value` lines.
fn field(path: &str, name: &str) -> String {
    let file = fs::read_to_string(path).unwrap_or_default();
    let fields = file.lines().filter_map(|line| line.split_once(':'));
    let found = fields.into_iter().find(|(found, _)| found.trim() == name);
    found.map_or_else(|| "unknown".to_owned(), |(_, value)| value.trim().to_owned())
}

/// Returns the version of the kernel without the suffix of the distribution.
fn release() -> String {
    let release = output_of("uname", &["-r"]);
    release.split('-').next().unwrap_or_default().to_owned()
}

/// Returns the output of a program.
fn output_of(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output().ok();
    let output = output.filter(|output| output.status.success());
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    text.unwrap_or_else(|| "unknown".to_owned())
}
