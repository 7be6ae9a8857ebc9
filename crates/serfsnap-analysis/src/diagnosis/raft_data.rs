//! Finds Raft data beside a snapshot.
//!
//! A snapshot shows only whether servers find each other. Whether they elect a leader depends on this data.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};

use serfsnap_files::shell::Command;
use serfsnap_files::{archive, layout, tree};

/// The maximum number of directories in a command. A cluster has at most seven voters in practice.
const MAX_DIRECTORIES: usize = 20;

/// Returns the command that judges the servers among the agents of these files, or `None` if there is no Raft data.
pub fn doctor_command<'a>(snapshots: impl Iterator<Item = &'a Path>) -> Option<Command> {
    let mut seen = HashSet::new();
    let directories = snapshots.filter_map(data_directory).filter(|data| seen.insert(data.clone()));
    let directories: Vec<_> = directories.take(MAX_DIRECTORIES + 1).collect();
    match directories.len() {
        0 => None,
        1..=MAX_DIRECTORIES => {
            Some(directories.iter().fold(Command::new("serfsnap doctor"), Command::file))
        }
        _ => Some(Command::new("serfsnap doctor DIR...")),
    }
}

/// Returns a command for each cluster among these files, each given with its datacenter or region if that is known.
///
/// `doctor` judges one cluster at a time. A server without such a name belongs to the only cluster of its product.
pub(crate) fn doctor_commands<'a>(
    snapshots: impl Iterator<Item = (&'a Path, Option<String>)>,
) -> Vec<Command> {
    let servers = snapshots.filter_map(|(path, area)| Some((path, data_directory(path)?, area)));
    let servers: Vec<_> = servers.collect();
    // Consul has two snapshots in a directory, and often only one shows the datacenter.
    let known = servers
        .iter()
        .filter_map(|(path, data, area)| Some(((layout::is_consuls(path), data), area.as_ref()?)));
    let areas: HashMap<_, _> = known.collect();
    let only_area = |is_consul: bool| {
        let mut all = areas.iter().filter(|((own, _), _)| *own == is_consul).map(|(_, area)| *area);
        all.next().filter(|first| all.all(|other| other == *first))
    };
    let mut clusters: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (path, data, _) in &servers {
        let is_consul = layout::is_consuls(path);
        let area = areas.get(&(is_consul, data)).copied().or_else(|| only_area(is_consul));
        clusters.entry((!is_consul, area)).or_default().push(*path);
    }
    clusters.into_values().filter_map(|paths| doctor_command(paths.into_iter())).collect()
}

/// Returns the data directory of a server, from `DIR/serf/local.snapshot` or `DIR/server/serf/snapshot`.
pub fn data_directory(snapshot: &Path) -> Option<PathBuf> {
    directory_with(snapshot, |beside| tree::is_folder(&beside.join(layout::RAFT)))
}

/// Returns the data directory of an agent that has a node id, such as a client.
pub fn agent_directory(snapshot: &Path) -> Option<PathBuf> {
    directory_with(snapshot, |beside| tree::is_file(&beside.join(layout::NODE_ID)))
}

/// Returns whether a snapshot is in the data directory of a Consul client. A copy of the file alone does not show that.
pub(crate) fn is_of_client(snapshot: &Path) -> bool {
    let has_wan = |directory: PathBuf| tree::is_file(&directory.join(layout::WAN_SNAPSHOT));
    layout::is_consuls(snapshot)
        && agent_directory(snapshot).is_some_and(|directory| !has_wan(directory))
        && data_directory(snapshot).is_none()
}

/// Returns the data directory of a snapshot, if the folder above its `serf` passes a test.
fn directory_with(snapshot: &Path, passes: fn(&Path) -> bool) -> Option<PathBuf> {
    if !layout::is_usual(snapshot) {
        return None;
    }
    let beside = leave(&above(snapshot), layout::SERF)?;
    if !archive::can_be_named(snapshot) || !passes(&beside) {
        return None;
    }
    if layout::is_consuls(snapshot) { Some(beside) } else { leave(&beside, layout::SERVER) }
}

/// Returns the directory above one with this name. Paths such as `.` do not show their name, so they count as well.
fn leave(directory: &Path, name: &str) -> Option<PathBuf> {
    directory.file_name().is_none_or(|own| own == name).then(|| above(directory))
}

fn above(path: &Path) -> PathBuf {
    match path.parent().filter(|_| path.file_name().is_some()) {
        Some(parent) if parent.as_os_str().is_empty() => ".".into(),
        Some(parent) => parent.to_owned(),
        None if path == Path::new(".") => "..".into(),
        None => path.join(".."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_directory_above_is_found_for_relative_paths() {
        for (path, expect) in [("a/serf", "a"), ("serf", "."), (".", ".."), ("..", "../..")] {
            assert_eq!(above(Path::new(path)), Path::new(expect));
        }
    }
}
