//! Guesses which files in the usual places an agent loads. Only its command line would show that.

use std::path::{Path, PathBuf};

use cluster_recovery::read::{Settings, SettingsError};
use cluster_recovery::{ConfigFiles, Product};
use serfsnap_files::{layout, tree};

use super::{Config, Unread, is_same, texts};

/// A configuration in the usual places.
pub(super) struct Guess {
    /// Its `data_dir`, if it shows one.
    pub(super) directory: Option<PathBuf>,
    pub(super) config: Result<Config, SettingsError>,
    /// The whole configuration that the files without a fault are, if it is that of a second agent.
    pub(super) second: Option<Config>,
    /// Whether it has no settings, or is a leftover that cannot be read.
    is_useless: bool,
}

/// Returns the configurations of a product that this machine has, the likeliest first.
pub(super) fn guesses(product: Product) -> Vec<Guess> {
    let places = layout::usual_configs(product);
    let mut all: Vec<_> = places.map(|place| (place, Guess::new(product, &[place]))).collect();
    let managed = Path::new(layout::MANAGED_CONSUL_CONFIG);
    let own =
        (product == Product::Consul && managed.is_dir()).then(|| Guess::new(product, &[managed]));
    let Some(mut own) = own.filter(|own| own.directory.is_some() || own.is_whole()) else {
        return all.into_iter().map(|(_, guess)| guess).filter(|it| !it.is_useless).collect();
    };
    let package = Path::new(layout::package_config(product));
    if all.iter().any(|(_, guess)| guess.is_whole()) {
        own.make_spare();
    } else if let Some((_, part)) = all.iter_mut().find(|(place, _)| *place == package) {
        let is_together = match (&part.directory, &own.directory) {
            (Some(one), Some(other)) => is_same(one, other) || (part.is_used() && !own.is_used()),
            _ => true,
        };
        if is_together {
            // Ansible's role loads both folders, and in this order.
            *part = Guess::new(product, &[managed, package]);
            own.make_spare();
        } else if !part.is_used() {
            // Puppet's module leaves the file of the package, and its empty directory.
            part.make_spare();
        }
    }
    let all = all.into_iter().map(|(_, guess)| guess).chain([own]);
    all.filter(|guess| !guess.is_useless).collect()
}

/// Returns the fault of each file in the usual places, once for each directory that the file names.
///
/// A guess has only one directory, but a fault hides which setting wins, and each file can be that of another agent.
pub(super) fn faulty_files(product: Product) -> Vec<Unread> {
    let managed = Path::new(layout::MANAGED_CONSUL_CONFIG);
    let managed = (product == Product::Consul && managed.is_dir()).then_some(managed);
    let places = layout::usual_configs(product).chain(managed);
    let mut all = Vec::new();
    for file in Settings::files(&places.map(PathBuf::from).collect::<Vec<_>>()) {
        let Some(fault) = fault(product, &file) else { continue };
        let unread = |directory: Option<PathBuf>| Unread {
            product,
            stops_agent: directory.is_some(),
            directory,
            fault: fault.clone(),
        };
        let named = Settings::data_dirs_despite_faults(&file);
        // Such a file may be a job or a policy, which no agent loads.
        if named.is_empty() {
            all.push(unread(None));
        }
        all.extend(named.into_iter().map(|directory| unread(Some(directory.into()))));
    }
    all
}

impl Guess {
    fn new(product: Product, places: &[&Path]) -> Self {
        let paths: Vec<_> = places.iter().map(PathBuf::from).collect();
        let (read, files) = (Settings::read(&paths), Settings::files(&paths));
        let is_refused = read.as_ref().map_or(true, |settings| settings.refusal(product).is_some());
        let hidden =
            || places.iter().rev().flat_map(|it| Settings::data_dirs_despite_faults(it)).next();
        let named = read.as_ref().ok().and_then(Settings::data_dir).map(String::from);
        let directory = named.or_else(|| is_refused.then(hidden)?).map(PathBuf::from);
        // An agent that loads only some files of a folder can run beside a job or a template.
        let rest = is_refused.then(|| without_faults(product, &files)).flatten();
        // The faulty file may be the only one with `data_dir`, or the others may be those of a second agent.
        let is_for_same_agent = |rest: &Config| match (rest.settings.data_dir(), &directory) {
            (Some(own), Some(shown)) => is_same(Path::new(own), shown) || !shown.is_dir(),
            (own, shown) => own.is_some() || shown.is_none(),
        };
        let second = match rest {
            Some(rest) if is_for_same_agent(&rest) => {
                let directory = rest.settings.data_dir().map(PathBuf::from);
                return Self { directory, config: Ok(rest), second: None, is_useless: false };
            }
            rest => rest.map(|rest| Config { is_spare: true, ..rest }),
        };
        let is_empty = read.as_ref().is_ok_and(Settings::is_empty) && !is_refused;
        let config = read.map(|settings| {
            let mut found = ConfigFiles::default();
            found.read = texts(&files);
            found.is_fragment = directory.is_none() && !settings.describes_agent();
            Config { settings, files: found, is_spare: false }
        });
        Self { directory, config, second, is_useless: is_empty }
    }

    fn is_whole(&self) -> bool {
        self.config.as_ref().is_ok_and(|config| config.settings.describes_agent())
    }

    /// Returns whether an agent has run in its `data_dir`.
    fn is_used(&self) -> bool {
        self.directory.as_deref().is_some_and(|path| layout::is_in_use(tree::has(path)))
    }

    /// Marks a configuration as one that is probably left over. Its faults are then of no interest.
    fn make_spare(&mut self) {
        match &mut self.config {
            Ok(config) => config.is_spare = true,
            Err(_) => self.is_useless = true,
        }
    }
}

/// Returns the configuration without the files that an agent refuses, if the others are a whole one.
fn without_faults(product: Product, files: &[PathBuf]) -> Option<Config> {
    let (mut intact, mut found) = (Vec::new(), ConfigFiles::default());
    for file in files {
        match fault(product, file) {
            Some(fault) => found.left_out.push(fault),
            None => intact.push(file.clone()),
        }
    }
    let settings = Settings::read(&intact).ok()?;
    found.read = texts(&intact);
    let is_whole = settings.describes_agent() && settings.refusal(product).is_none();
    is_whole.then_some(Config { settings, files: found, is_spare: false })
}

/// Returns the path, the line and the cause for which an agent refuses a file.
fn fault(product: Product, file: &Path) -> Option<String> {
    match Settings::read(&[file.into()]) {
        // A refusal begins with the name of the file.
        Ok(settings) => {
            Some(format!("{}/{}", file.parent()?.display(), settings.refusal(product)?))
        }
        Err(error) => error.stops_agent().then(|| error.to_string()),
    }
}
