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

/// Returns each file in the usual places that an agent refuses, or that is empty or cut off, as after a full disk.
pub(super) fn faulty_files(product: Product) -> Vec<Unread> {
    let managed = Path::new(layout::MANAGED_CONSUL_CONFIG);
    let managed = (product == Product::Consul && managed.is_dir()).then_some(managed);
    let places: Vec<_> = layout::usual_configs(product).chain(managed).map(PathBuf::from).collect();
    let unread = |file: &PathBuf| {
        let refused = fault(product, file);
        // Nomad takes a part of a JSON file for the whole, and the strict parser of Consul shows that.
        let is_part = |settings: Settings| settings.partial_file(Product::Consul).is_some();
        let is_cut = file.metadata().is_ok_and(|it| it.len() == 0)
            || Settings::read(std::slice::from_ref(file)).is_ok_and(is_part);
        let cut = is_cut.then(|| format!("{}: the file is empty or incomplete", file.display()));
        Some(Unread { product, stops_agent: refused.is_some(), fault: refused.or(cut)? })
    };
    Settings::files(&places).iter().filter_map(unread).collect()
}

impl Guess {
    fn new(product: Product, places: &[&Path]) -> Self {
        let paths: Vec<_> = places.iter().map(PathBuf::from).collect();
        let (read, files) = (Settings::read(&paths), Settings::files(&paths));
        let is_refused = read.as_ref().map_or(true, |settings| settings.refusal(product).is_some());
        // An agent that loads only some files of a folder can run beside a job or a template.
        if let Some(rest) = is_refused.then(|| without_faults(product, &files)).flatten() {
            let directory = rest.settings.data_dir().map(PathBuf::from);
            return Self { directory, config: Ok(rest), is_useless: false };
        }
        let directory = read.as_ref().ok().and_then(Settings::data_dir).map(PathBuf::from);
        let is_empty = read.as_ref().is_ok_and(Settings::is_empty) && !is_refused;
        let config = read.map(|settings| {
            let mut found = ConfigFiles::default();
            found.read = texts(&files);
            found.is_fragment = directory.is_none() && !settings.describes_agent();
            Config { settings, files: found, is_spare: false }
        });
        Self { directory, config, is_useless: is_empty }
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
