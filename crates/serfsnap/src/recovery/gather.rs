//! Turns the arguments into facts: of directories on this machine, and from files for those on others.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use cluster_recovery::read::{self, DirectoryError, Settings};
use cluster_recovery::{Facts, Gossip, Product};
use memchr::memmem;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::journal::Journal;
use super::places::Configs;
use super::{packed, snapshot};
use crate::failure::Failure;
use crate::output::escape::shown_path;
use crate::output::time::now;
use crate::read::archive;
use crate::read::input::why_not_open;
use crate::read::names::{JOURNAL, UNDO_FOLDER};
use crate::read::text::list::List;
use crate::system::files::canonicalize;

/// The version of the JSON of `facts`. Another one is refused, because a plan must know all facts.
const VERSION: u64 = 1;

/// An agent that the command line names.
pub(super) struct Given {
    /// The argument.
    pub(super) label: String,
    pub(super) facts: Facts,
    /// Its directory, if that is on this machine.
    pub(super) directory: Option<PathBuf>,
    /// The recovery that has last changed the directory, unless the agent has run since.
    pub(super) journal: Option<Journal>,
    /// The newest recovery of the directory, if its files have changed since.
    pub(super) past: Option<Journal>,
    /// The Unix time, in seconds, at which the facts were gathered. Those of version 0.2.0 have none.
    pub(super) time: Option<u64>,
}

/// The output of `facts`.
#[derive(Serialize, Deserialize)]
pub(super) struct Sheet {
    serfsnap_facts: u64,
    /// The Unix time, in seconds. It is not among the facts, so it changes neither a comparison nor a plan.
    time: Option<u64>,
    #[serde(flatten)]
    facts: Facts,
}

impl Sheet {
    pub(super) fn new(facts: Facts) -> Self {
        Self { serfsnap_facts: VERSION, time: Some(now().0 / 1000), facts }
    }
}

/// Reads directories, archives of them, and files of facts. Facts of a directory on this machine must still be true.
///
/// With `continues`, they may also be from before a recovery that has changed the directory.
pub(super) fn gather(
    paths: &[OsString],
    configs: &Configs,
    continues: bool,
) -> Result<Vec<Given>, Failure> {
    let (named, files) = directories_and_files(paths, continues)?;
    let mut all = Vec::new();
    for file in files {
        for Sheet { facts, time, .. } in sheets(file)? {
            let label = shown_path(file);
            all.push(Given { label, facts, directory: None, journal: None, past: None, time });
        }
    }
    let host = host()?;
    let mut directories: Vec<_> = named.clone();
    if directories.is_empty() {
        let here = all.iter().filter(|given| given.facts.host == host);
        directories.extend(
            here.map(|given| PathBuf::from(&given.facts.directory)).filter(|path| path.is_dir()),
        );
    }
    for path in directories {
        let place = absolute(&path)?;
        let is_here = |given: &Given| given.facts.host == host && given.facts.directory == place;
        if all.iter().any(|given| is_here(given) && given.directory.is_some()) {
            continue;
        }
        // Several machines can have the same name and path. Then the content decides.
        let mut stale = None;
        let mut found = None;
        for (at, given) in all.iter().enumerate().filter(|(_, given)| is_here(given)) {
            let own = directory(&path, configs.of(&path), Some(&given.facts))?;
            let is_before = |journal: &Journal| {
                (continues || journal.after.is_none()) && journal.before.matches(&given.facts)
            };
            if own.facts.matches(&given.facts) || own.journal.as_ref().is_some_and(is_before) {
                // Every machine must judge the age of the facts alike.
                found = Some((at, Given { time: given.time, ..own }));
                break;
            }
            stale = Some(given.label.clone());
        }
        match (found, stale) {
            (Some((at, own)), _) if named.is_empty() => {
                all[at] = Given { label: all[at].label.clone(), ..own }
            }
            (Some((at, own)), _) => all[at] = own,
            (None, None) => all.push(directory(&path, configs.of(&path), None)?),
            (None, Some(file)) => {
                return Err(Failure::told(format!(
                    "{file}: these facts no longer match {}; run `serfsnap facts` again on every machine",
                    shown_path(path.as_os_str())
                )));
            }
        }
    }
    let mut unique: Vec<Given> = Vec::new();
    for given in all {
        if !unique.iter().any(|other| other.facts.matches(&given.facts)) {
            unique.push(given);
        }
    }
    Ok(unique)
}

/// Separates the directories, also those in archives, from the other arguments. `recover` takes no archives.
pub(super) fn directories_and_files(
    paths: &[OsString],
    is_for_recover: bool,
) -> Result<(Vec<PathBuf>, Vec<&OsString>), Failure> {
    let (mut directories, mut files) = (Vec::new(), Vec::new());
    for argument in paths {
        let path = Path::new(argument);
        if path.is_dir() {
            directories.push(path.to_owned());
        } else if is_for_recover && archive::on(path).is_some() {
            return Err(Failure::told(format!(
                "{}: an archive cannot be changed; name the agents' data directories, or unpack it first",
                shown_path(argument)
            )));
        } else if let Some(packed) = packed::directories(path)? {
            directories.extend(packed);
        } else {
            files.push(argument);
        }
    }
    Ok((directories, files))
}

/// Reads a directory. Without `settings`, what they would show is taken from `earlier` facts.
pub(super) fn directory(
    path: &Path,
    settings: Option<&Settings>,
    earlier: Option<&Facts>,
) -> Result<Given, Failure> {
    let label = shown_path(path.as_os_str());
    let is_packed = archive::is_directory(path);
    if !is_packed && archive::on(path).is_some() {
        return Err(Failure::told(format!(
            "{label}: facts are those of a directory on this machine; `doctor` takes an archive itself"
        )));
    }
    let mut facts = read::directory_in(packed::files(path), path, settings).map_err(|error| {
        Failure::told(match error {
            DirectoryError::Io { path, source } if is_packed => {
                format!("{}: {source}", shown_path(path.as_os_str()))
            }
            DirectoryError::Io { path, source } => why_not_open(path.as_os_str(), &source),
            DirectoryError::NoAgent => {
                format!("{label}: not a data directory: {error}; name the agent's data_dir")
            }
            error => error.to_string(),
        })
    })?;
    (facts.host, facts.directory) = (host()?, absolute(path)?);
    if let Some(earlier) = earlier.filter(|earlier| settings.is_none() && earlier.config.is_some())
    {
        facts.config.clone_from(&earlier.config);
        facts.product = facts.product.or(earlier.product);
        facts.is_server = earlier.is_server;
    }
    let journal = if is_packed { packed_journal(path)? } else { Journal::newest(path)? };
    if let Some(journal) = &journal {
        journal.complete(&mut facts);
    }
    if let Some(product) = facts.product {
        let mut read = |name: &str| {
            let name = facts.path(product, name);
            let (gossip, is_poisoned) = gossip(&path.join(&name), is_packed, &facts)?;
            if is_poisoned {
                facts
                    .warnings
                    .push(format!("{name} has a poisoned clock; `serfsnap check` shows the fix"));
            }
            Ok::<_, Failure>(gossip)
        };
        (facts.gossip, facts.wan_gossip) =
            (read(product.snapshot())?, read(Product::WAN_SNAPSHOT)?);
    }
    let (journal, past) = match journal {
        Some(journal) if !journal.explains(&facts) => (None, Some(journal)),
        journal => (journal, None),
    };
    Ok(Given {
        label,
        facts,
        directory: Some(path.into()),
        journal,
        past,
        time: Some(now().0 / 1000),
    })
}

/// Reads a snapshot, and returns whether it has a poisoned clock. A missing one is empty.
fn gossip(file: &Path, is_packed: bool, facts: &Facts) -> Result<(Gossip, bool), Failure> {
    let empty = || snapshot::gossip(io::empty(), facts);
    if is_packed {
        let read = packed::open(file)
            .and_then(|found| found.map_or_else(empty, |found| snapshot::gossip(found, facts)));
        return read
            .map_err(|why| Failure::told(format!("{}: {why}", shown_path(file.as_os_str()))));
    }
    let read = if file.is_file() {
        File::open(file).and_then(|file| snapshot::gossip(file, facts))
    } else {
        file.try_exists().and_then(|_| empty())
    };
    read.map_err(|error| Failure::told(why_not_open(file.as_os_str(), &error)))
}

/// Reads the newest journal of a directory in an archive.
fn packed_journal(directory: &Path) -> Result<Option<Journal>, Failure> {
    let all = directory.join(UNDO_FOLDER);
    let is_journal =
        |path: &PathBuf| path.ends_with(JOURNAL) && path.ancestors().nth(2) == Some(&all);
    let Some(path) = archive::entries_below(&all).into_iter().filter(is_journal).max() else {
        return Ok(None);
    };
    let read = || -> io::Result<Journal> {
        let file = packed::open(&path)?.ok_or(io::ErrorKind::NotFound)?;
        Ok(serde_json::from_reader(io::BufReader::new(file))?)
    };
    let journal = read().map_err(|why| {
        let shown = shown_path(path.as_os_str());
        Failure::told(format!("{shown}: cannot read the record of an earlier recovery: {why}"))
    })?;
    Ok(Some(Journal { folder: path.with_file_name(""), ..journal }))
}

/// Reads a file with the output of `facts`, of one machine or of several.
fn sheets(path: &OsStr) -> Result<Vec<Sheet>, Failure> {
    let shown = shown_path(path);
    let refused = |why: &dyn std::fmt::Display| Failure::told(format!("{shown}: {why}"));
    let neither = || refused(&"neither a data directory nor the output of `serfsnap facts`");
    let list = List::read_file(path)?;
    if list.is_empty() {
        return Err(refused(
            &"the file is empty; check that `serfsnap facts` has run on its machine",
        ));
    }
    // `ssh` and `kubectl exec` can add lines of their own.
    let among_text = || {
        let rows =
            list.rows().filter(|(_, row)| memmem::find(row, b"\"serfsnap_facts\"").is_some());
        let values: Option<Vec<Value>> =
            rows.map(|(_, row)| serde_json::from_slice(row).ok()).collect();
        values.filter(|values| !values.is_empty())
    };
    let values = match list.json() {
        Ok(Some(values)) => Some(values),
        other => {
            among_text().map_or(other, |values| Ok(Some(values))).map_err(|why| refused(&why))?
        }
    };
    let sheet = |value: Value| match value.get("serfsnap_facts").and_then(Value::as_u64) {
        Some(VERSION) => serde_json::from_value(value).map_err(|why| {
            refused(&format_args!("damaged facts: {why}; run `serfsnap facts` again"))
        }),
        Some(_) => Err(refused(
            &"another version of serfsnap wrote these facts; use the same on all machines",
        )),
        None => Err(neither()),
    };
    values.filter(|values| !values.is_empty()).ok_or_else(neither)?.into_iter().map(sheet).collect()
}

fn host() -> Result<String, Failure> {
    let name = hostname::get()
        .map_err(|error| Failure::told(format!("this machine has no name: {error}")))?;
    Ok(name.to_string_lossy().into_owned())
}

fn absolute(path: &Path) -> Result<String, Failure> {
    let path =
        if archive::is_directory(path) { std::path::absolute(path) } else { canonicalize(path) }
            .map_err(|error| Failure::told(why_not_open(path.as_os_str(), &error)))?;
    Ok(path.to_string_lossy().into_owned())
}
