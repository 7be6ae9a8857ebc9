//! Finds data directories and their configurations, on the command line and where packages put them.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use cluster_recovery::Product;
use cluster_recovery::read::Settings;
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::system::arguments::split_at_equals;
use serfsnap_files::{archive, layout, tree, write};

/// Configurations, each with the directory that it belongs to.
pub struct Configs(Vec<(PathBuf, Settings)>);

impl Configs {
    /// Reads the arguments of `--config`, and the usual places. `given` are the directories on the command line.
    pub fn new(arguments: &[OsString], given: &[&Path]) -> Result<Self, Failure> {
        let mut groups: Vec<(Option<PathBuf>, Vec<PathBuf>)> = Vec::new();
        for argument in arguments {
            let named = split_at_equals(argument).filter(|_| !Path::new(argument).exists());
            let (directory, path) = match named {
                Some((directory, path)) => {
                    (Some(String::from_utf8_lossy(directory).into_owned().into()), path)
                }
                // With one directory or none, all files are parts of one configuration.
                None if given.len() <= 1 => (given.first().map(PathBuf::from), Path::new(argument)),
                None => (Some(own_directory(Path::new(argument))?), Path::new(argument)),
            };
            match groups.iter_mut().find(|(other, _)| *other == directory) {
                Some((_, paths)) => paths.push(path.into()),
                None => groups.push((directory, vec![path.into()])),
            }
        }
        let mut configs = Vec::new();
        for (directory, paths) in groups {
            let directory = directory.map_or_else(|| last_own_directory(&paths), Ok)?;
            if !given.is_empty() && !given.iter().any(|given| is_same(given, &directory)) {
                return Err(Failure::at(
                    paths[0].as_os_str(),
                    format!(
                        "it is for {}, which is none of the given directories; write --config DIR=PATH",
                        shown_path(directory)
                    ),
                ));
            }
            configs.push((directory, read(&paths)?));
        }
        if arguments.is_empty() {
            let paths =
                [Product::Consul, Product::Nomad].into_iter().flat_map(layout::usual_configs);
            configs.extend(paths.filter_map(usual));
        }
        Ok(Self(configs))
    }

    pub fn of(&self, directory: &Path) -> Option<&Settings> {
        self.0.iter().find(|(own, _)| is_for(own, directory)).map(|(_, settings)| settings)
    }

    /// Refuses a configuration of the command line that belongs to none of the directories that were read.
    pub(super) fn require_used(&self, read: &[&Path]) -> Result<(), Failure> {
        let is_used = |own: &Path| read.iter().any(|directory| is_for(own, directory));
        let Some((unused, _)) = self.0.iter().find(|(own, _)| !is_used(own)) else { return Ok(()) };
        Err(Failure::new(format!(
            "--config is for {}, which is none of the data directories here; for facts, run `serfsnap facts --config \
             PATH` on their machine",
            shown_path(unused)
        )))
    }

    /// Returns the data directories of this machine. With `--config`, only that counts.
    pub fn directories(&self, is_explicit: bool) -> Result<Vec<PathBuf>, Failure> {
        let usual = layout::USUAL_DIRECTORIES.iter().map(Path::new);
        let usual = usual.filter(|path| !is_explicit && layout::is_in_use(tree::has(path)));
        let configured = self
            .0
            .iter()
            .map(|(path, _)| path.as_path())
            .filter(|path| is_explicit || path.is_dir());
        let mut found: Vec<PathBuf> = Vec::new();
        for path in configured.chain(usual) {
            if !found.iter().any(|other| is_for(path, other)) {
                found.push(path.into());
            }
        }
        if found.is_empty() {
            return Err(Failure::new(
                "found no data directory of Consul or Nomad in the usual places, such as /etc/consul.d and \
                 /opt/nomad; run this as root, or name the directory",
            ));
        }
        Ok(found)
    }
}

/// Reads a configuration that the command line does not name. If it cannot be read, the verdict goes without it.
fn usual(path: &Path) -> Option<(PathBuf, Settings)> {
    let settings =
        read(&[path.into()]).inspect_err(|why| print_error(&format_args!("{why}; it is not used")));
    let settings = settings.ok()?;
    Some((settings.data_dir()?.into(), settings))
}

fn read(paths: &[PathBuf]) -> Result<Settings, Failure> {
    Settings::read(paths).map_err(Failure::new)
}

fn own_directory(path: &Path) -> Result<PathBuf, Failure> {
    last_own_directory(&[path.into()])
}

fn last_own_directory(paths: &[PathBuf]) -> Result<PathBuf, Failure> {
    read(paths)?.data_dir().map(PathBuf::from).ok_or_else(|| {
        Failure::at(
            paths[0].as_os_str(),
            "it has no data_dir; name the directory, and write --config DIR=PATH",
        )
    })
}

/// Returns whether a configuration with the `data_dir` `own` belongs to a directory.
fn is_for(own: &Path, directory: &Path) -> bool {
    is_same(own, directory) || is_same(&own.join(layout::SERVER), directory)
}

/// Returns whether two paths lead to one directory. In an archive, each has only one path.
fn is_same(one: &Path, other: &Path) -> bool {
    if archive::contains(one) { one == other } else { write::is_same(one, other) }
}
