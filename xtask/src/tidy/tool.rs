//! Rules for the crates of the tool `serfsnap`.

use super::{Crate, File, Finding, Tree};

/// With this line in its root, clippy refuses in a crate the functions that clippy.toml lists.
const DENIAL: &str = "#![cfg_attr(not(test), deny(clippy::disallowed_methods))]";
/// The one module that may call them.
const WRITE: &str = "crates/serfsnap-files/src/write.rs";
const COMMANDS: &str = "crates/serfsnap/src/commands/";
/// A larger crate is slow to build after each edit, and has more than one job.
const MAX_LINES: usize = 16_000;

/// Finds crates of the tool in which clippy would let code outside `write` change a file.
pub(super) fn only_write_changes_files(tree: &Tree) -> Vec<Finding> {
    if tree.file(WRITE).is_none() {
        return vec![Finding::gone(WRITE)];
    }
    let mut findings = Vec::new();
    for found in tree.crates.iter().filter(|found| is_part_of_tool(found)) {
        for file in sources(tree, found).filter(|file| file.path != WRITE) {
            let is_root = file.path.ends_with("/src/lib.rs") || file.path.ends_with("/src/main.rs");
            if is_root && !file.code().any(|(_, line)| line == DENIAL) {
                findings.push(file.finding(0, format!("`{DENIAL}` is missing")));
            }
            let exceptions = file
                .code()
                .filter(|(_, line)| line.contains("disallowed_methods") && *line != DENIAL);
            for (number, _) in exceptions {
                findings.push(file.finding(number, format!("only {WRITE} may change files")));
            }
        }
    }
    findings
}

/// Finds code that names a command, except that command itself and the file that lists them all.
pub(super) fn commands_stand_alone(tree: &Tree) -> Vec<Finding> {
    const LIST: &str = "crates/serfsnap/src/cli.rs";
    if !tree.files.iter().any(|file| file.path.starts_with(COMMANDS)) {
        return vec![Finding::gone(COMMANDS)];
    }
    let mut findings = Vec::new();
    let program =
        tree.with_extension("rs").filter(|file| file.path.starts_with("crates/serfsnap/src/"));
    for file in program.filter(|file| file.path != LIST) {
        for (number, _) in file.code().filter(|(_, line)| names_other_command(&file.path, line)) {
            findings.push(file.finding(number, "it uses a command: move what is shared out of it"));
        }
    }
    findings
}

/// Returns whether a line of the file at `path` reaches into a command to which the file does not belong.
fn names_other_command(path: &str, line: &str) -> bool {
    let Some(inner) = path.strip_prefix(COMMANDS) else { return line.contains("commands::") };
    let own = inner.split(['/', '.']).next().unwrap_or_default();
    let is_other = |rest: &str| !rest.starts_with(&format!("{own}::"));
    // From `commands/a/b.rs`, `super::super::` is the module of all commands. `use super::*` is how a module of
    // tests reaches its own file.
    let upwards = "super::".repeat(inner.matches('/').count() + 1);
    let leaves = line.contains(&upwards) && line != "use super::*;";
    leaves || line.split("commands::").skip(1).any(is_other)
}

/// Finds crates with more than [`MAX_LINES`] lines below `src`.
pub(super) fn small_crates(tree: &Tree) -> Vec<Finding> {
    let too_large = |found: &Crate| {
        let lines: usize = sources(tree, found).map(|file| file.lines().count()).sum();
        let message = format!("{lines} lines below src, more than {MAX_LINES}: split the crate");
        (lines > MAX_LINES).then(|| Finding { path: found.manifest.clone(), line: 0, message })
    };
    tree.crates.iter().filter_map(too_large).collect()
}

fn is_part_of_tool(found: &Crate) -> bool {
    found.folder().starts_with("crates/serfsnap")
}

fn sources<'a>(tree: &'a Tree, found: &Crate) -> impl Iterator<Item = &'a File> {
    let folder = format!("{}src/", found.folder());
    tree.with_extension("rs").filter(move |file| file.path.starts_with(&folder))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{check, check_crates};
    use super::*;
    use crate::workspace::tests::made_up;

    #[test]
    fn crates_that_may_change_files_are_found() {
        let (root, other) = ("crates/serfsnap-new/src/lib.rs", "crates/serfsnap-new/src/a.rs");
        let exception = "#[expect(clippy::disallowed_methods)]";
        let check = |files: &[_], expect: &[(&str, &str)]| {
            let found =
                Crate { manifest: "crates/serfsnap-new/Cargo.toml".into(), ..Crate::default() };
            check_crates(only_write_changes_files, vec![found], files, expect);
        };
        check(&[(WRITE, exception), (root, DENIAL), (other, "")], &[]);
        check(&[(WRITE, ""), (root, "")], &[(root, "is missing")]);
        check(&[(WRITE, ""), (other, exception)], &[(&format!("{other}:1"), "may change files")]);
        check(&[(root, DENIAL)], &[(WRITE, "does not exist")]);
    }

    #[test]
    fn imports_of_commands_are_found() {
        let is_found =
            |path: &str, line| names_other_command(&format!("crates/serfsnap/src/{path}"), line);
        assert!(is_found("commands/dump.rs", "use crate::commands::diff::Args;"));
        assert!(is_found("commands/dump.rs", "use crate::commands::{diff, dump::fields};"));
        assert!(is_found("commands/dump.rs", "super::diff::run(args)"));
        assert!(is_found("commands/dump/fields.rs", "use super::super::diff;"));
        assert!(is_found("edit.rs", "use crate::commands::dump::Args;"));
        assert!(!is_found("commands/dump.rs", "use crate::commands::dump::fields;"));
        assert!(!is_found("commands/dump/fields.rs", "use super::Args;"));
        let dump = "crates/serfsnap/src/commands/dump.rs";
        check(
            commands_stand_alone,
            &[(dump, "use super::diff;")],
            &[(&format!("{dump}:1"), "uses a")],
        );
        check(commands_stand_alone, &[], &[(COMMANDS, "does not exist")]);
    }

    #[test]
    fn large_crates_are_found() {
        let check = |lines, expect| {
            let files = [("a/src/a.rs", &*"\n".repeat(lines)), ("a/tests/a.rs", "\n")];
            check_crates(small_crates, vec![made_up("a", &[])], &files, expect);
        };
        check(MAX_LINES, &[]);
        check(MAX_LINES + 1, &[("a/Cargo.toml", "16001 lines")]);
    }
}
