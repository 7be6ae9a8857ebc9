//! Finds data directories and their configurations, on the command line and where packages put them.

mod usual;

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use cluster_recovery::read::Settings;
use cluster_recovery::{ConfigFiles, Facts, Product, UnreadConfig};
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::shell::Command;
use serfsnap_files::system::arguments::split_at_equals;
use serfsnap_files::{archive, layout, tree, write};

use self::usual::Guess;

/// The configurations of this machine and of the command line.
#[derive(Default)]
pub struct Configs {
    /// Those that were read, each with the directory that it belongs to.
    read: Vec<(PathBuf, Config)>,
    /// Those in the usual places that leave `data_dir` to a flag. Each belongs to the directories of its package.
    of_packages: Vec<(Product, Config)>,
    unread: Vec<Unread>,
    /// The single files in the usual places that an agent refuses, or that are empty or incomplete.
    faulty_files: Vec<Unread>,
    /// The arguments of `--config`.
    arguments: Vec<OsString>,
}

/// The settings of one agent, and their files.
struct Config {
    settings: Settings,
    files: ConfigFiles,
    /// Whether it is probably left over, so that it counts only for a directory without another one.
    is_spare: bool,
}

/// What the path of a directory and the configurations say about the machine on which it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// The agent runs here: a configuration names the directory, or it is that of a package.
    Machine,
    /// Only a configuration that `--config DIR=PATH` gives names the directory, as that of a copy can do, too.
    Argument,
    /// The directory is the volume of a container image.
    Container,
    /// The directory may be a copy.
    Unknown,
}

/// A configuration in one of the usual places that cannot be read.
struct Unread {
    product: Product,
    fault: String,
    stops_agent: bool,
}

impl Unread {
    /// Returns whether its file is one of those that were read.
    fn is_in(&self, files: &ConfigFiles) -> bool {
        files.read.iter().any(|file| self.is_of(file))
    }

    /// Returns whether it is this file. A fault begins with the path of its file.
    fn is_of(&self, file: &str) -> bool {
        self.fault.strip_prefix(file).is_some_and(|rest| rest.starts_with([',', ':']))
    }
}

impl Configs {
    /// Reads the arguments of `--config`, and the usual places. `given` are the directories on the command line.
    pub fn new(arguments: &[OsString], given: &[&Path]) -> Result<Self, Failure> {
        let mut groups: Vec<(Option<PathBuf>, Vec<PathBuf>)> = Vec::new();
        for argument in arguments {
            let (directory, path) = match split(argument) {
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
        let mut configs = Self { arguments: arguments.into(), ..Self::default() };
        for (directory, paths) in groups {
            let directory = directory.map_or_else(|| last_own_directory(&paths), Ok)?;
            if !given.is_empty() && !given.iter().any(|given| is_same(given, &directory)) {
                return Err(Failure::at(
                    paths[0].as_os_str(),
                    format!(
                        "it is for {}, which is not one of the given directories; write --config DIR=PATH",
                        shown_path(directory)
                    ),
                ));
            }
            let mut files = ConfigFiles::default();
            (files.read, files.arguments) = (texts(&Settings::files(&paths)), texts(&paths));
            let settings = read(&paths)?;
            files.is_fragment = settings.is_empty();
            configs.read.push((directory, Config { settings, files, is_spare: false }));
        }
        for product in [Product::Consul, Product::Nomad] {
            if arguments.is_empty() {
                for guess in usual::guesses(product) {
                    configs.add_usual(product, guess);
                }
            }
            configs.faulty_files.extend(usual::faulty_files(product));
        }
        Ok(configs)
    }

    /// Returns the configuration from which `facts --config` has made these facts of a directory.
    ///
    /// Returns `None` if they were made without that flag, or if this command has its own for the directory.
    pub(super) fn of_facts(
        &self,
        facts: &Facts,
        directory: &Path,
    ) -> Result<Option<Self>, Failure> {
        let named = &facts.details.config_files.arguments;
        if named.is_empty() || (!self.arguments.is_empty() && self.of(directory).is_some()) {
            return Ok(None);
        }
        let paths = || named.iter().map(Path::new);
        // A pipe or a descriptor has other content now. Without any file, the settings in the facts count.
        let is_stream = |path: &Path| {
            ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|top| path.starts_with(top))
                || (path.exists() && !path.is_file() && !path.is_dir())
        };
        if paths().any(is_stream) || !paths().any(Path::exists) {
            return Ok(Some(Self::default()));
        }
        Self::new(&paths().map(OsString::from).collect::<Vec<_>>(), &[directory]).map(Some)
    }

    pub(super) fn of(&self, directory: &Path) -> Option<&Settings> {
        Some(&self.candidates(directory).first()?.settings)
    }

    /// Returns the files of the settings that [`of`](Self::of) returns, and the faulty ones that the agent may load.
    ///
    /// A fault can hide which directory a file names, so it counts for each one without `--config`.
    pub(super) fn files(&self, directory: &Path, product: Option<Product>) -> ConfigFiles {
        let candidates = self.candidates(directory);
        let own = candidates.first();
        let mut files = own.map(|own| own.files.clone()).unwrap_or_default();
        let datacenter = |config: &Config| config.settings.config(product?).details.datacenter;
        let rival = candidates.iter().skip(1).find(|other| {
            let own =
                datacenter(candidates[0]).or_else(|| Some(product?.default_datacenter().into()));
            datacenter(other).is_some_and(|theirs| own != Some(theirs))
        });
        files.rival = rival.map(|other| other.files.read.clone()).unwrap_or_default();
        let is_certain = self.unread(directory, product).is_some_and(|unread| unread.is_fatal);
        if is_certain || !files.arguments.is_empty() || archive::contains(directory) {
            return files;
        }
        // Some units of systemd need a file to exist, so an empty one is usual beside a whole configuration.
        let is_whole = own
            .is_some_and(|own| own.settings.describes_agent() && own.settings.data_dir().is_some());
        for unread in
            self.faulty_files.iter().filter(|it| product.is_none_or(|own| own == it.product))
        {
            let counts = if unread.stops_agent { !unread.is_in(&files) } else { !is_whole };
            if counts && !files.left_out.contains(&unread.fault) {
                files.read.retain(|file| !unread.is_of(file));
                files.left_out.push(unread.fault.clone());
            }
        }
        files
    }

    /// Returns the configurations that may belong to a directory, the likeliest first.
    fn candidates(&self, directory: &Path) -> Vec<&Config> {
        let named = self.read.iter().filter(|(own, _)| is_for(own, directory));
        let of_package = self.of_packages.iter().filter(|(it, _)| is_of_package(*it, directory));
        let mut all: Vec<_> =
            named.map(|(_, config)| config).chain(of_package.map(|(_, config)| config)).collect();
        all.sort_by_key(|config| config.is_spare);
        all
    }

    /// Returns whether the agent of a directory will run on this machine, with this network.
    ///
    /// A drill has a configuration, too, but its `data_dir` is another directory.
    pub(super) fn place(&self, directory: &Path) -> Place {
        let is = |own: &str| is_for(Path::new(own), directory);
        let has_package = Path::new(layout::package_config(Product::Consul)).exists();
        let mut configured = self.read.iter().filter_map(|(_, config)| config.settings.data_dir());
        if is(layout::CONTAINER_DIRECTORY) && !has_package {
            Place::Container
        } else if layout::USUAL_DIRECTORIES.into_iter().any(is) {
            Place::Machine
        } else if configured.any(is) {
            let mut pairs = self.arguments.iter().filter_map(|argument| split(argument));
            if pairs.any(|(own, _)| is(&String::from_utf8_lossy(own))) {
                Place::Argument
            } else {
                Place::Machine
            }
        } else {
            Place::Unknown
        }
    }

    /// Refuses the `data_dir` of a Nomad server whose files are in `server.data_dir`. Its folder `server` may be a leftover.
    ///
    /// Following the setting would hide that the operator's copy lacks the data.
    pub(super) fn refuse_if_unused(&self, directory: &Path) -> Result<(), Failure> {
        let Some(own) = self.server_folder_instead_of(directory) else { return Ok(()) };
        let config = |command: Command, path: &OsString| {
            let path = split(path).map_or(Path::new(path), |(_, path)| path);
            command.option("config", path.as_os_str().as_encoded_bytes())
        };
        let command = self.arguments.iter().fold(Command::new("serfsnap facts"), config).file(own);
        let has_raft = |folder: &Path| tree::has(folder)(layout::RAFT);
        let is_left_behind =
            !has_raft(own) && (has_raft(directory) || has_raft(&directory.join(layout::SERVER)));
        let or_else = if is_left_behind {
            "; that folder has no Raft data here, so if the setting is new, remove it instead"
        } else {
            ""
        };
        Err(Failure::at(
            directory,
            format!(
                "Nomad keeps the files of this server in {}, because of its setting server.data_dir; make a copy of \
                 that folder, too, and name it in place of this one, as in `{command}`{or_else}",
                shown_path(own)
            ),
        ))
    }

    /// Returns the `server.data_dir` of an agent, if this directory is its `data_dir` or a copy of that.
    fn server_folder_instead_of(&self, directory: &Path) -> Option<&Path> {
        self.read.iter().find_map(|(given_for, Config { settings, .. })| {
            let own = Path::new(settings.separate_server_dir()?);
            let is_top = match settings.text("data_dir") {
                Some(top) => is_for(Path::new(top), directory),
                // A flag gives the directory.
                None => is_of_package(Product::Nomad, directory),
            };
            let is_copy = is_same(given_for, directory) && tree::has(directory)(layout::SERVER);
            let is_own = is_for(own, directory) || is_for(directory, own);
            ((is_top || is_copy) && !is_own).then_some(own)
        })
    }

    /// Returns the fault of a folder that the agent of a directory may load, if no configuration was read for it.
    ///
    /// The agent certainly exits only if it has one of the usual directories. Any other may be a copy from elsewhere.
    pub(super) fn unread(
        &self,
        directory: &Path,
        product: Option<Product>,
    ) -> Option<UnreadConfig> {
        if self.of(directory).is_some() || archive::contains(directory) {
            return None;
        }
        let is_usual =
            layout::USUAL_DIRECTORIES.iter().any(|usual| is_for(Path::new(usual), directory));
        let counts = |it: &&Unread| product == Some(it.product) && (is_usual || !it.stops_agent);
        let unread = self.unread.iter().filter(counts).min_by_key(|it| !it.stops_agent)?;
        let mut found = UnreadConfig::default();
        (found.fault, found.is_fatal) = (unread.fault.clone(), unread.stops_agent);
        Some(found)
    }

    /// Prints why each configuration was not read, unless it is in these facts, whose plan says so.
    pub fn warn_of_unread(&self, judged: &[&Facts]) {
        let mut said = BTreeSet::new();
        for Facts { details, .. } in judged {
            said.extend(details.unread_config.iter().map(|unread| &unread.fault));
            said.extend(&details.config_files.left_out);
        }
        let configs = self.read.iter().map(|(_, config)| config);
        let configs = configs.chain(self.of_packages.iter().map(|(_, config)| config));
        let is_unused = |it: &&Unread| {
            it.stops_agent
                && self.arguments.is_empty()
                && !configs.clone().any(|config| it.is_in(&config.files))
        };
        for Unread { fault, .. } in
            self.unread.iter().chain(self.faulty_files.iter().filter(is_unused))
        {
            if said.insert(fault) {
                print_error(&format_args!("{fault}; it is not used"));
            }
        }
    }

    /// Refuses a configuration of the command line that belongs to none of the directories that were read.
    pub(super) fn require_used(&self, read: &[&Path]) -> Result<(), Failure> {
        let is_used = |own: &Path| read.iter().any(|directory| is_for(own, directory));
        let Some((unused, _)) = self.read.iter().find(|(own, _)| !is_used(own)) else {
            return Ok(());
        };
        Err(Failure::new(format!(
            "--config is for {}, which is not one of the data directories here; for facts, run `serfsnap facts --config \
             PATH` on their machine",
            shown_path(unused)
        )))
    }

    /// Returns the data directories of this machine. With `--config`, only that counts.
    pub fn directories(&self, is_explicit: bool) -> Result<Vec<PathBuf>, Failure> {
        let usual = layout::USUAL_DIRECTORIES.iter().map(Path::new);
        let usual = usual.filter(|path| !is_explicit && layout::is_in_use(tree::has(path)));
        let usual = usual.filter(|path| self.server_folder_instead_of(path).is_none());
        let configured = self
            .read
            .iter()
            .filter(|(_, config)| !config.is_spare)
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

    /// Adds a configuration that the command line does not name. It may be that of another agent, so a fault is no error.
    fn add_usual(&mut self, product: Product, guess: Guess) {
        match (guess.config, guess.directory) {
            (Ok(config), Some(directory)) => self.read.push((directory, config)),
            (Ok(config), None) => self.of_packages.push((product, config)),
            (Err(error), _) => {
                let (fault, stops_agent) = (error.to_string(), error.stops_agent());
                self.unread.push(Unread { product, fault, stops_agent });
            }
        }
    }
}

/// Splits an argument `DIR=PATH` of `--config`, unless a file has that name.
fn split(argument: &OsStr) -> Option<(&[u8], &Path)> {
    split_at_equals(argument).filter(|_| !Path::new(argument).exists())
}

fn read(paths: &[PathBuf]) -> Result<Settings, Failure> {
    Settings::read(paths).map_err(Failure::new)
}

/// Returns paths as the facts have them, so that a command in another working directory finds them.
fn texts(paths: &[PathBuf]) -> Vec<String> {
    let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone());
    paths.iter().map(|path| absolute(path).to_string_lossy().into_owned()).collect()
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
pub(super) fn is_for(own: &Path, directory: &Path) -> bool {
    is_same(own, directory) || is_same(&own.join(layout::SERVER), directory)
}

/// Returns whether the Linux packages of a product keep their data in a directory.
fn is_of_package(product: Product, directory: &Path) -> bool {
    layout::package_directories(product).iter().any(|usual| is_for(Path::new(usual), directory))
}

/// Returns whether two paths lead to one directory. In an archive, each has only one path.
fn is_same(one: &Path, other: &Path) -> bool {
    if archive::contains(one) { one == other } else { write::is_same(one, other) }
}
