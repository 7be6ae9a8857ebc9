//! Rules for all text files.

use super::{File, Finding, Tree};

/// Directories of files that other programs wrote, which must not change.
const DATA: &[&str] = &["corpus/", "/tests/data/"];

/// Paths and hosts that exist on some machines only. They are concatenated, so that this list does not violate the rule.
const LOCAL_PATHS: &[&str] = &[
    concat!("/ho", "me/"),
    concat!("/ro", "ot/"),
    concat!("/wo", "rk/"),
    concat!("deb.", "debian.org"),
    concat!("files.", "pythonhosted.org"),
    concat!("index.", "crates.io"),
    concat!("pypi.", "org"),
    concat!("registry.", "npmjs.org"),
    concat!("static.", "crates.io"),
];

/// The project must build anywhere: finds absolute paths of one machine and hosts of mirrors.
pub(super) fn no_local_paths(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in &tree.files {
        if DATA.iter().any(|data| file.path.contains(data)) {
            continue;
        }
        for (number, line) in file.lines() {
            for name in LOCAL_PATHS {
                if line.match_indices(name).any(|(start, _)| is_start_of_path(&line[..start])) {
                    findings.push(
                        file.finding(number, format!("`{name}` does not exist on other machines")),
                    );
                }
            }
        }
    }
    findings
}

/// Finds licence files of crates that differ from the project's. A link becomes a line of text in some checkouts.
pub(super) fn licences_are_copies(tree: &Tree) -> Vec<Finding> {
    let differs = |file: &&File| {
        let name = file.path.rsplit('/').next().unwrap_or_default();
        name.starts_with("LICENSE-") && tree.file(name).is_none_or(|first| first.text != file.text)
    };
    let message = "a package would ship this as its licence: copy the file from the root";
    tree.files.iter().filter(differs).map(|file| file.finding(0, message)).collect()
}

/// Returns whether the text after `before` starts a path or name and is not the end of a longer one.
fn is_start_of_path(before: &str) -> bool {
    !before.ends_with(|c: char| c.is_alphanumeric() || "_-.})~*".contains(c))
}

#[cfg(test)]
mod tests {
    use super::super::tests::check;
    use super::{LOCAL_PATHS, licences_are_copies, no_local_paths};

    #[test]
    fn licences_that_are_no_copies_are_found() {
        let files = [
            ("LICENSE-MIT", "terms"),
            ("a/LICENSE-MIT", "terms"),
            ("b/LICENSE-MIT", "../LICENSE-MIT"),
        ];
        check(licences_are_copies, &files, &[("b/LICENSE-MIT", "copy the file")]);
    }

    #[test]
    fn local_paths_are_found() {
        for name in LOCAL_PATHS {
            let line = format!("\nsee \"{name}x\"\n");
            check(no_local_paths, &[("a.yml", &line)], &[("a.yml:2", name)]);
            let longer = format!("~/frame{name}x");
            check(no_local_paths, &[("a.md", &longer), ("fuzz/corpus/a", &line)], &[]);
        }
    }
}
