//! Says which configuration files a verdict rests on, and how to name others.

use cluster_recovery::{ConfigFiles, Member};
use serfsnap_files::output::escape::{listed, shown};
use serfsnap_files::shell::Command;

use super::{Line, Section, section};
use crate::recovery::case::Case;

/// The maximum number of files, agents or groups in a list. A folder can have a file for each service.
const MAX_LISTED: usize = 12;
/// The configuration of an agent that has only flags, or of a copy from another machine.
const NO_FILE: &str = "/dev/null";

/// Lists the files that were read, with one line for all agents that have the same paths.
pub(super) fn files(case: &Case) -> Section {
    let describe = |member: &Member| {
        let given = &case.given[member.agent];
        let ConfigFiles { read, arguments, .. } = &given.facts.details.config_files;
        let named = if arguments.is_empty() { "" } else { " (by --config)" };
        let files = if read.is_empty() { "no file".to_owned() } else { short_list(read) };
        (given.facts.config.is_some() && given.facts.is_current()).then(|| files + named)
    };
    let groups = grouped(case, describe);
    let lines = groups.iter().map(|(files, titles)| format!("{}: {files}", short_list(titles)));
    let mut lines: Vec<_> = lines.take(MAX_LISTED).collect();
    if groups.len() > MAX_LISTED {
        lines.push("Further agents have other files, which --json lists.".to_owned());
    }
    if case.plan.refusal.is_some() && !groups.is_empty() {
        let how = if case.given.iter().any(|given| given.has_facts_file) {
            "make its facts again with `serfsnap facts --config PATH`"
        } else {
            "add `--config DIR=PATH`"
        };
        lines.push(format!("If an agent loads other files, {how}."));
    }
    section("Configuration", lines)
}

/// Returns the commands that confirm the files which were read, for the agents that may load others.
pub(super) fn confirmations(case: &Case) -> Vec<Section> {
    let doubtful = |member: &Member| {
        let given = &case.given[member.agent];
        let files = &given.facts.details.config_files;
        let named =
            if files.read.is_empty() { vec![NO_FILE.to_owned()] } else { files.read.clone() };
        files.is_in_doubt().then_some((given, named))
    };
    let again = |member: &Member| {
        let (given, files) = doubtful(member).filter(|(given, _)| given.has_facts_file)?;
        let add = |command: Command, file: &String| command.option("config", file.as_bytes());
        Some(files.iter().fold(Command::new("serfsnap facts"), add).file(&given.facts.directory))
    };
    let title = |titles: &[&str], how: &str| {
        let is_none = case.plan.agents.iter().any(|member| {
            titles.contains(&member.title.as_str())
                && case.given[member.agent].facts.details.config_files.read.is_empty()
        });
        let none = if is_none { format!(" ({NO_FILE} stands for none)") } else { String::new() };
        format!("If these are all configuration files of {}{none}, {how}", short_list(titles))
    };
    let new_facts = grouped(case, again).into_iter().map(|(command, titles)| {
        section(
            &title(&titles, "replace the facts with the output of this command there"),
            [command],
        )
    });
    let (mut command, mut titles) = (case.doctor.clone(), Vec::new());
    for member in &case.plan.agents {
        let Some((given, files)) = doubtful(member) else { continue };
        let Some(directory) = given.directory.as_ref().filter(|_| !given.has_facts_file) else {
            continue;
        };
        for file in files {
            let pair = [directory.as_os_str().as_encoded_bytes(), file.as_bytes()].join(&b'=');
            command = command.option("config", &pair);
        }
        titles.push(member.title.as_str());
    }
    let here = (!titles.is_empty()).then(|| section(&title(&titles, "run"), [Line::from(command)]));
    new_facts.chain(here).collect()
}

/// Returns each different description with the titles of its agents. Beyond [`MAX_LISTED`], one more shows the excess.
fn grouped<T: ToString>(
    case: &Case,
    describe: impl Fn(&Member) -> Option<T>,
) -> Vec<(T, Vec<&str>)> {
    let mut groups: Vec<(String, (T, Vec<&str>))> = Vec::new();
    for member in &case.plan.agents {
        let Some(description) = describe(member) else { continue };
        let key = description.to_string();
        if let Some((_, (_, titles))) = groups.iter_mut().find(|(other, _)| *other == key) {
            titles.push(&member.title);
        } else if groups.len() <= MAX_LISTED {
            groups.push((key, (description, vec![member.title.as_str()])));
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

fn short_list(names: &[impl AsRef<str>]) -> String {
    listed(names.iter().take(MAX_LISTED).map(|name| shown(name.as_ref().as_bytes())), names.len())
}
