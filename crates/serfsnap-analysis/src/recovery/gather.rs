//! Turns the arguments into facts: of directories on this machine, and from files for those on others.
//!
//! `Inputs::find` searches the arguments, and `gather` reads what it has found. An agent can be given twice, as its
//! directory and as its facts: in `recover s1.json s2.json s3.json` on s2, the facts show which directory is to change.

use std::collections::{HashMap, HashSet};
use std::ffi::OsString;
use std::io::{self, BufRead, Read};
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use cluster_recovery::read::{self, DirectoryError, FileKind, Settings};
use cluster_recovery::{Facts, Product, ReadOnly};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serfsnap_files::failure::Failure;
use serfsnap_files::lists::facts;
use serfsnap_files::locate::{self, Agents};
use serfsnap_files::output::escape::{listed, shown_path};
use serfsnap_files::output::progress::Progress;
use serfsnap_files::output::time::now;
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::input::not_open;
use serfsnap_files::system::files::canonicalize;
use serfsnap_files::{archive, layout, tree};

use super::journal::Journal;
use super::long_lists::LongLists;
use super::machine::Machine;
use super::old_facts;
use super::places::{Configs, is_for};
use super::snapshot::{self, Snapshot};
use crate::fleet::map_in_parallel;

/// The version of the JSON of `facts`. Another one is refused, because a plan must know all facts.
const VERSION: u64 = 1;

/// The maximum number of arguments that are read one after another. Each server's log is read by several threads.
const MAX_SEQUENTIAL: usize = 9;

/// The maximum number of servers in one plan. Clusters have up to seven voters, and a plan compares each pair of servers.
const MAX_SERVERS: usize = 128;

/// The maximum length of a line of facts that is parsed alone, which is enough for 100,000 nodes.
const MAX_LINE_BYTES: u64 = 8 * 1024 * 1024;

/// The data directories and the files of facts that the arguments name.
#[derive(Default)]
pub(super) struct Inputs {
    pub(super) directories: Vec<PathBuf>,
    files: Vec<PathBuf>,
    /// The arguments that have given the files.
    pub(super) arguments_with_facts: Vec<OsString>,
}

impl Inputs {
    /// Searches the arguments. `recover` takes facts from an archive, but no directories.
    pub(super) fn find(arguments: &[OsString], is_for_recover: bool) -> Result<Self, Failure> {
        let mut inputs = Self::default();
        for argument in arguments {
            let path = Path::new(argument);
            match locate::agents(path)? {
                Agents::Directories(_) if is_for_recover && archive::contains(path) => {
                    let why = "an archive cannot be changed; name the agents' data directories, or unpack it first";
                    return Err(Failure::at(path, why));
                }
                Agents::Directories(directories) => inputs.directories.extend(directories),
                Agents::Facts(files) => {
                    inputs.files.extend(files);
                    inputs.arguments_with_facts.push(argument.clone());
                }
            }
        }
        // A file that is read twice would give its warnings twice.
        let mut seen = HashSet::new();
        inputs.files.retain(|file| seen.insert(file.clone()));
        Ok(inputs)
    }

    /// Returns whether a directory is in an archive, which cannot be changed.
    pub(super) fn has_archive(&self) -> bool {
        self.directories.iter().any(|directory| archive::contains(directory))
    }

    pub(super) fn of_directory(directory: PathBuf) -> Self {
        Self { directories: vec![directory], ..Self::default() }
    }
}

/// An agent that the command line names.
pub struct NamedAgent {
    /// The argument.
    pub label: String,
    /// Its facts. Those of a client may be packed (see `long_lists`), also in the journals.
    pub facts: Facts,
    /// Its directory, if that is on this machine.
    pub directory: Option<PathBuf>,
    /// The recovery that has last changed the directory, unless the agent has run since.
    pub journal: Option<Journal>,
    /// The newest recovery of the directory, if its files have changed since, or if another version has finished it.
    pub(super) past: Option<Journal>,
    /// The Unix time, in seconds, at which the facts were gathered. Those of version 0.2.0 have none.
    pub time: Option<u64>,
    /// The Unix time, in seconds, at which its file of facts was written.
    pub(super) file_time: Option<u64>,
    /// Its machine, of which something is known only for a server.
    pub machine: Machine,
    /// Whether a file of facts describes it, so that other machines can make the same plan.
    pub(super) has_facts_file: bool,
    /// Whether that file was made after the recovery of the journal. Other machines then know nothing of that plan.
    pub(super) has_later_facts_file: bool,
}

/// The output of `facts`.
#[derive(Serialize, Deserialize)]
pub struct FactsDocument {
    serfsnap_facts: u64,
    /// The Unix time, in seconds. It is not among the facts, so it changes neither a comparison nor a plan.
    time: Option<u64>,
    /// This is not among the facts either.
    #[serde(flatten)]
    machine: Machine,
    #[serde(flatten)]
    facts: Facts,
}

impl FactsDocument {
    pub fn new(facts: &Facts, machine: Machine, lists: &LongLists) -> Self {
        let facts = lists.unpacked(facts).into_owned();
        Self { serfsnap_facts: VERSION, time: Some(now().0 / 1000), machine, facts }
    }

    fn packed(mut self, lists: &LongLists) -> Self {
        lists.pack(&mut self.facts);
        self
    }
}

/// Reads the inputs. Facts of a directory on this machine must still be true.
///
/// With `continues`, they may also be from before a recovery that has changed the directory.
pub(super) fn gather(
    inputs: &Inputs,
    configs: &Configs,
    lists: &LongLists,
    continues: bool,
) -> Result<Vec<NamedAgent>, Failure> {
    let mut agents = read_files(&inputs.files, lists)?;
    let directories = local_directories(&inputs.directories, &agents)?;
    let found = read_all(
        &directories,
        |local| snapshot_bytes(&local.path),
        |local| local.read(configs, lists, &agents, continues),
    )?;
    // A directory takes the place of its facts, so the agents have the same order on every machine.
    for (described_by, mut own) in found {
        let Some(at) = described_by else {
            agents.push(own);
            continue;
        };
        if inputs.directories.is_empty() {
            // The operator has named the file, and not the directory.
            own.label = mem::take(&mut agents[at].label);
        }
        agents[at] = own;
    }
    let agents = without_repeats(agents);
    if let Some(agent) = agents.iter().filter(|agent| agent.facts.is_server).nth(MAX_SERVERS) {
        return Err(Failure::new(format!(
            "{}: more than {MAX_SERVERS} servers are given, which is the limit; name the agents of one datacenter or \
             region, and leave out empty directories, which count as servers",
            agent.label
        )));
    }
    Ok(agents)
}

/// Reads the agents in files of facts.
fn read_files(files: &[PathBuf], lists: &LongLists) -> Result<Vec<NamedAgent>, Failure> {
    let all = read_all(files, |file| tree::size_bytes(file), |file| read_documents(file, lists))?;
    let mut agents = Vec::new();
    for (file, of_file) in files.iter().zip(all) {
        agents.extend(of_file.into_iter().map(|document| NamedAgent {
            label: shown_path(file),
            facts: document.facts,
            directory: None,
            journal: None,
            past: None,
            time: document.time,
            file_time: tree::modified_seconds(file),
            machine: document.machine,
            has_facts_file: true,
            has_later_facts_file: false,
        }));
    }
    Ok(agents)
}

/// A data directory on this machine, or in an archive.
struct LocalDirectory {
    path: PathBuf,
    /// The positions of the agents from files of facts that have its host name and path.
    candidates: Vec<usize>,
}

/// Returns each of the `named` directories once. If none is named, it takes those that the facts of this machine name.
fn local_directories(
    named: &[PathBuf],
    from_files: &[NamedAgent],
) -> Result<Vec<LocalDirectory>, Failure> {
    let host = host()?;
    let here = from_files.iter().enumerate().filter(|(_, agent)| agent.facts.host == host);
    let here: Vec<_> = here.map(|(at, agent)| (at, &agent.facts.directory)).collect();
    let paths = if named.is_empty() {
        here.iter().map(|(_, path)| PathBuf::from(path)).filter(|path| path.is_dir()).collect()
    } else {
        named.to_vec()
    };
    let (mut seen, mut directories) = (HashSet::new(), Vec::new());
    for path in paths {
        let place = absolute(&path)?;
        if seen.insert(place.clone()) {
            let same = here.iter().filter(|(_, other)| **other == place);
            directories
                .push(LocalDirectory { path, candidates: same.map(|(at, _)| *at).collect() });
        }
    }
    Ok(directories)
}

impl LocalDirectory {
    /// Reads the directory, and returns it with the position of the agent from a file that describes it.
    ///
    /// Several machines can have the same name and path, as containers do. Then the content decides.
    /// If there are candidates but none matches, they are stale, and another machine would make another plan.
    fn read(
        &self,
        configs: &Configs,
        lists: &LongLists,
        from_files: &[NamedAgent],
        continues: bool,
    ) -> Result<(Option<usize>, NamedAgent), Failure> {
        let (current, others): (Vec<usize>, Vec<usize>) =
            self.candidates.iter().partition(|at| from_files[**at].facts.is_current());
        let (mut recovered, mut now) = (None, None);
        for at in current {
            let described = &from_files[at];
            let named = configs.of_facts(&described.facts, &self.path).map_err(|failure| {
                let context = format!("{} was made with another configuration", described.label);
                failure.context(context).advice("correct that file, and run `serfsnap facts` again")
            })?;
            let configs = named.as_ref().unwrap_or(configs);
            let mut own = directory(&self.path, Some(configs), Some(&described.facts), lists)?;
            // A recovery has changed the directory since, but its journal shows that it began with these facts.
            let begun = own.journal.as_ref().filter(|it| it.before.matches(&described.facts));
            let is_from_before = begun.is_some_and(|it| continues || it.after.is_none());
            if own.facts.matches(&described.facts) || is_from_before {
                own.has_later_facts_file = own.journal.is_some() && !is_from_before;
                // Every machine must judge alike, also the age of the facts.
                (own.time, own.file_time) = (described.time, described.file_time);
                own.has_facts_file = true;
                own.machine = described.machine.updated(mem::take(&mut own.machine));
                return Ok((Some(at), own));
            }
            recovered = recovered.or(begun.map(|journal| (&described.label, journal.plan.clone())));
            now = Some((described, own.facts));
        }
        // Facts of another edition cannot be compared. They stay, so that the plan refuses them as on other machines.
        if let Some(&at) = others.first() {
            let NamedAgent { label, facts, time, .. } = &from_files[at];
            // The journal may show that new facts are not enough.
            let own = directory(&self.path, Some(configs), None, lists)?;
            let (label, facts, time) = (label.clone(), facts.clone(), *time);
            return Ok((Some(at), NamedAgent { label, facts, time, has_facts_file: true, ..own }));
        }
        if let Some((label, plan)) = recovered {
            let path = shown_path(&self.path);
            return Err(Failure::new(format!(
                "{label}: these facts no longer match {path}, because they are from before `recover` ran here (plan \
                 {plan}); {}",
                old_facts::ADVICE
            )));
        }
        match now {
            Some((stale, now)) => Err(self.mismatch(stale, &now)),
            None => Ok((None, directory(&self.path, Some(configs), None, lists)?)),
        }
    }

    /// Returns the failure for `stale` facts of this directory, with the command whose output matches those of `now`.
    fn mismatch(&self, stale: &NamedAgent, now: &Facts) -> Failure {
        let files = |facts: &Facts| match facts.details.config_files.read.as_slice() {
            [] => "no file".to_owned(),
            read => listed(read.iter().map(shown_path), read.len()),
        };
        let (then, found) = (&stale.facts.details.config_files, &now.details.config_files);
        let is_same = stale.facts.config == now.config
            && (then.is_in_doubt(), then.is_fragment) == (found.is_in_doubt(), found.is_fragment);
        let cause = if is_same {
            String::new()
        } else {
            let (then, now) = (files(&stale.facts), files(now));
            format!(
                ", because their configuration (from {then}) is not the present one (from {now})"
            )
        };
        let add = |command: Command, path: &String| command.option("config", path.as_bytes());
        let command = found.arguments.iter().fold(Command::new("serfsnap facts"), add);
        let here = match found.arguments.as_slice() {
            [] => String::new(),
            _ => format!(", here as `{}`", command.file(&self.path)),
        };
        Failure::new(format!(
            "{}: these facts no longer match {}{cause}; run `serfsnap facts` again on every machine{here}",
            stale.label,
            shown_path(&self.path)
        ))
    }
}

/// Keeps the first of agents with the same facts, as from `all.json s1.json`.
fn without_repeats(agents: Vec<NamedAgent>) -> Vec<NamedAgent> {
    let (mut unique, mut at_place) = (Vec::<NamedAgent>::new(), HashMap::<_, Vec<usize>>::new());
    for agent in agents {
        let Facts { host, directory, id, .. } = &agent.facts;
        let alike = at_place.entry((host.clone(), directory.clone(), id.clone())).or_default();
        if !alike.iter().any(|at| unique[*at].facts.matches(&agent.facts)) {
            alike.push(unique.len());
            unique.push(agent);
        }
    }
    unique
}

/// Reads files or directories, those of a fleet in parallel, with a progress bar. Returns the first error in their order.
fn read_all<T: Sync, R: Send>(
    items: &[T],
    size_bytes: impl Fn(&T) -> u64 + Sync,
    read: impl Fn(&T) -> Result<R, Failure> + Sync,
) -> Result<Vec<R>, Failure> {
    if items.len() <= MAX_SEQUENTIAL {
        return items.iter().map(read).collect();
    }
    let progress = Mutex::new(Progress::new(Some(items.iter().map(&size_bytes).sum())));
    let read = |item: &T| {
        let found = read(item);
        let size = usize::try_from(size_bytes(item)).unwrap_or(usize::MAX);
        progress.lock().unwrap_or_else(PoisonError::into_inner).advance(size);
        found
    };
    map_in_parallel(items, read).into_iter().collect()
}

/// Returns the size of the gossip snapshots in a directory, for the progress bar.
fn snapshot_bytes(directory: &Path) -> u64 {
    layout::SNAPSHOTS.iter().map(|name| tree::size_bytes(&directory.join(name))).sum()
}

/// Reads a directory. If `configs` have nothing for it, what they would show is taken from `earlier` facts.
pub fn directory(
    path: &Path,
    configs: Option<&Configs>,
    earlier: Option<&Facts>,
    lists: &LongLists,
) -> Result<NamedAgent, Failure> {
    configs.map_or(Ok(()), |configs| configs.refuse_if_unused(path))?;
    let (label, settings) = (shown_path(path), configs.and_then(|configs| configs.of(path)));
    let mut facts = read::directory_in(tree::of(path), path, settings).map_err(|error| {
        Failure::new(match error {
            DirectoryError::Io { path, source } => return tree::failure(&path, source),
            DirectoryError::NoAgent => {
                format!("{label}: not a data directory: {error}; name the agent's data_dir")
            }
            error => error.to_string(),
        })
    })?;
    (facts.host, facts.directory) = (host()?, absolute(path)?);
    facts.details.unread_config = configs.and_then(|configs| configs.unread(path, facts.product));
    let files = configs.map(|configs| configs.files(path, facts.product));
    facts.details.config_files = files.unwrap_or_default();
    facts.details.read_only = read_only(path, settings)?;
    if let Some(earlier) = earlier.filter(|_| settings.is_none()) {
        copy_configuration(earlier, &mut facts);
    }
    let mut journal = Journal::newest(path)?;
    if let Some(journal) = &mut journal {
        super::undo_record::refuse_if_interrupted(journal)?;
        journal.after.iter_mut().chain([&mut journal.before]).for_each(|facts| lists.pack(facts));
        journal.complete(&mut facts);
    }
    add_gossip(&mut facts, path, lists)?;
    let waiting = journal.as_ref().filter(|journal| journal.has_left(&facts));
    facts.details.gossip.applied_map = waiting.and_then(|journal| journal.applied_map.clone());
    let (journal, past) = match journal {
        Some(journal) if !journal.explains(&facts) => (None, Some(journal)),
        journal => (journal, None),
    };
    let machine =
        configs.filter(|_| facts.is_server).map(|configs| Machine::of(path, &facts, configs));
    Ok(NamedAgent {
        label,
        facts,
        directory: Some(path.into()),
        journal,
        past,
        time: Some(now().0 / 1000),
        file_time: None,
        machine: machine.unwrap_or_default(),
        has_facts_file: false,
        has_later_facts_file: false,
    })
}

/// Copies what only the configuration shows into facts that were gathered without it.
fn copy_configuration(earlier: &Facts, facts: &mut Facts) {
    // A fault that is new makes the earlier facts stale.
    if !facts.details.config_files.is_in_doubt() {
        facts.details.config_files.clone_from(&earlier.details.config_files);
    }
    if earlier.config.is_none() {
        let unread = &mut facts.details.unread_config;
        *unread = unread.take().or_else(|| earlier.details.unread_config.clone());
        return;
    }
    facts.details.unread_config = None;
    if let (Some(now), Some(then)) = (&mut facts.details.read_only, &earlier.details.read_only) {
        now.is_configured = then.is_configured;
    }
    facts.config.clone_from(&earlier.config);
    // Without the configuration, nothing is checked in a wiped directory, and a former server seems to be one.
    if facts.product.is_none() || facts.is_server != earlier.is_server {
        facts.details.owners.clone_from(&earlier.details.owners);
    }
    facts.product = facts.product.or(earlier.product);
    facts.is_server = earlier.is_server;
}

/// Returns the folder of a directory that is mounted read-only, if there is one.
fn read_only(directory: &Path, settings: Option<&Settings>) -> Result<Option<ReadOnly>, Failure> {
    let configured = settings.and_then(Settings::data_dir);
    Ok(tree::read_only_folder(directory)?.map(|folder| {
        let mut found = ReadOnly::default();
        found.folder = folder.into();
        found.is_configured = configured.is_some_and(|own| is_for(Path::new(own), directory));
        found
    }))
}

/// Adds what the gossip snapshots of a directory show.
fn add_gossip(facts: &mut Facts, directory: &Path, lists: &LongLists) -> Result<(), Failure> {
    let Some(product) = facts.product else { return Ok(()) };
    let mut read = |name: &str| {
        let lists = (name != Product::WAN_SNAPSHOT).then_some(lists);
        let name = facts.path(product, name);
        let snapshot = gossip(&directory.join(&name), facts, lists)?;
        if snapshot.is_poisoned {
            let agent = product.name().to_lowercase();
            let text =
                format!("{name} has a poisoned clock; `serfsnap check --as {agent}` shows the fix");
            facts.warnings.push(text);
        }
        Ok::<_, Failure>(snapshot)
    };
    let (lan, wan) = (read(product.snapshot())?, read(Product::WAN_SNAPSHOT)?);
    let details = &mut facts.details.gossip;
    (details.is_utf16, details.is_wan_utf16) = (lan.is_utf16, wan.is_utf16);
    details.owner_by_raft = lan.owner_by_raft;
    (facts.gossip, facts.wan_gossip, details.newcomer) = (lan.gossip, wan.gossip, lan.newcomer);
    if let Some(order) = lan.order {
        order.add_to(facts, wan.order);
    }
    Ok(())
}

/// Reads a snapshot. A missing one is empty.
fn gossip(file: &Path, facts: &Facts, lists: Option<&LongLists>) -> Result<Snapshot, Failure> {
    let read = match tree::of(file).kind(file) {
        Ok(FileKind::File) => tree::open(file).and_then(|file| snapshot::read(file, facts, lists)),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(_) | Err(_) => snapshot::read(io::empty(), facts, lists),
    };
    read.map_err(|error| tree::failure(file, error))
}

/// Reads a file with the output of `facts`, of one machine or of several.
fn read_documents(path: &Path, lists: &LongLists) -> Result<Vec<FactsDocument>, Failure> {
    if let Some(documents) = read_unchanged_documents(path, lists) {
        return Ok(documents);
    }
    facts::read(path, |value| match value.get("serfsnap_facts").and_then(Value::as_u64) {
        Some(VERSION) => match serde_json::from_value::<FactsDocument>(value) {
            Ok(document) => Ok(document.packed(lists)),
            Err(why) => Err(Failure::at(path, why)
                .context("damaged facts")
                .advice("run `serfsnap facts` again")),
        },
        Some(_) => Err(Failure::at(
            path,
            "another version of serfsnap wrote these facts; use the same version on all machines",
        )),
        None => Err(Failure::at(path, facts::NEITHER)),
    })
}

/// Reads a file that has nothing but lines as `facts` prints them, in the memory for one line.
///
/// Returns `None` for any other file, and after any error. The caller then reads it again, and reports what is wrong.
fn read_unchanged_documents(path: &Path, lists: &LongLists) -> Option<Vec<FactsDocument>> {
    // A pipe cannot be read again.
    if path == Path::new("-") || !tree::is_file(path) {
        return None;
    }
    let mut file = io::BufReader::new(tree::open(path).ok()?);
    let (mut documents, mut line) = (Vec::new(), Vec::new());
    while file.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line).ok()? > 0 {
        let document: FactsDocument = serde_json::from_slice(&line).ok()?;
        documents.push((document.serfsnap_facts == VERSION).then(|| document.packed(lists))?);
        line.clear();
    }
    (!documents.is_empty()).then_some(documents)
}

fn host() -> Result<String, Failure> {
    let name =
        hostname::get().map_err(|error| Failure::new(error).context("this machine has no name"))?;
    Ok(name.to_string_lossy().into_owned())
}

fn absolute(path: &Path) -> Result<String, Failure> {
    let path = if archive::contains(path) { std::path::absolute(path) } else { canonicalize(path) }
        .map_err(|error| not_open(path, error))?;
    Ok(path.to_string_lossy().into_owned())
}
