//! The crates of the workspace, as cargo describes them.

use cargo_metadata::{DependencyKind, MetadataCommand, Package};

use crate::Outcome;
use crate::process::root;

/// The guide for authors of agents. It is in the folder of its crate, whose documentation includes it.
pub(crate) const GUIDE: &str = "crates/snapshot-io/EMBEDDING.md";

/// A crate of the workspace.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Crate {
    pub(crate) name: String,
    pub(crate) version: String,
    /// The oldest Rust that builds it, with three numbers.
    pub(crate) rust_version: String,
    /// The path of its `Cargo.toml`, from the root of the workspace.
    pub(crate) manifest: String,
    pub(crate) is_published: bool,
    pub(crate) is_library: bool,
    /// Whether `cargo test` builds the tests below `src`.
    pub(crate) builds_unit_tests: bool,
    /// Whether it has the feature `std`, which adds items to some crates.
    pub(crate) has_std: bool,
    /// The names of its dependencies, each with whether only its tests have it.
    pub(crate) dependencies: Vec<(String, bool)>,
}

impl Crate {
    fn new(package: &Package, manifest: String) -> Self {
        let dependencies = package.dependencies.iter();
        Self {
            name: package.name.to_string(),
            version: package.version.to_string(),
            rust_version: package.rust_version.iter().map(ToString::to_string).collect(),
            manifest,
            is_published: package.publish != Some(Vec::new()),
            is_library: package.targets.iter().any(cargo_metadata::Target::is_lib),
            builds_unit_tests: package
                .targets
                .iter()
                .any(|target| target.test && !target.is_test()),
            has_std: package.features.contains_key("std"),
            dependencies: dependencies
                .map(|found| (found.name.clone(), found.kind == DependencyKind::Development))
                .collect(),
        }
    }

    /// Returns whether it is a part of the tool, which is published but has no stable API.
    pub(crate) fn is_internal(&self) -> bool {
        self.is_published && self.name.starts_with("serfsnap-")
    }

    /// Returns whether users build on its API.
    pub(crate) fn is_stable_library(&self) -> bool {
        self.is_published && self.is_library && !self.is_internal()
    }

    /// Returns its folder from the root of the workspace, with a slash at the end.
    pub(crate) fn folder(&self) -> &str {
        self.manifest.trim_end_matches("Cargo.toml")
    }

    /// Returns the name with the version, as cargo names packages.
    pub(crate) fn full_name(&self) -> String {
        format!("{}-{}", self.name, self.version)
    }
}

/// Returns all crates.
pub(crate) fn crates() -> Outcome<Vec<Crate>> {
    let metadata = MetadataCommand::new().current_dir(root()).no_deps().exec()?;
    let found = metadata.packages.iter().map(|package| {
        let manifest = package.manifest_path.strip_prefix(&metadata.workspace_root)?;
        Ok(Crate::new(package, manifest.to_string()))
    });
    found.collect()
}

/// Returns the published crates, each after its dependencies. Those of its tests are not in its package.
pub(crate) fn published() -> Outcome<Vec<Crate>> {
    in_order(crates()?.into_iter().filter(|found| found.is_published).collect())
}

fn in_order(mut crates: Vec<Crate>) -> Outcome<Vec<Crate>> {
    let mut sorted: Vec<Crate> = Vec::new();
    while !crates.is_empty() {
        let is_ready = |candidate: &Crate| {
            !crates
                .iter()
                .any(|other| candidate.dependencies.contains(&(other.name.clone(), false)))
        };
        let next = crates.iter().position(is_ready);
        let next = next.ok_or("the published crates depend on each other in a circle")?;
        sorted.push(crates.remove(next));
    }
    Ok(sorted)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Returns a crate in the directory `a`, whose dependencies are only for tests if they begin with `dev `.
    pub(crate) fn made_up(name: &str, dependencies: &[&str]) -> Crate {
        let dependency = |text: &&str| (text.replace("dev ", ""), text.starts_with("dev "));
        let dependencies = dependencies.iter().map(dependency).collect();
        Crate {
            name: name.into(),
            manifest: "a/Cargo.toml".into(),
            dependencies,
            ..Crate::default()
        }
    }

    #[test]
    fn each_crate_comes_after_its_dependencies() {
        let tool = made_up("tool", &["library", "serde"]);
        let crates = vec![tool, made_up("library", &["core", "dev tool"]), made_up("core", &[])];
        let names: Vec<_> = in_order(crates).unwrap().into_iter().map(|found| found.name).collect();
        assert_eq!(names, ["core", "library", "tool"]);
    }

    #[test]
    fn a_circle_is_an_error() {
        let error = in_order(vec![made_up("a", &["b"]), made_up("b", &["a"])]).unwrap_err();
        assert!(error.to_string().contains("circle"));
    }
}
