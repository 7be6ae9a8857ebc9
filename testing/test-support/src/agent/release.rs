//! The versions of Consul and Nomad that tests run.

use std::sync::OnceLock;

use serde_json::{Value, json};

use super::Product;
use crate::{daemon, has_programs, skip_missing};

/// A version of a product, which is a program of its own on the `PATH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// Consul 1.8.
    Consul,
    /// Nomad 1.6.3.
    Nomad,
    /// Nomad 1.11.3.
    CurrentNomad,
}

impl Release {
    /// Returns the version that runs unless a test asks for another one.
    pub(crate) fn usual(product: Product) -> Self {
        product.choose(Self::Consul, Self::Nomad)
    }

    /// Returns the product of which this is a version.
    pub fn product(self) -> Product {
        match self {
            Self::Consul => Product::Consul,
            Self::Nomad | Self::CurrentNomad => Product::Nomad,
        }
    }

    /// Returns its word in the names of outages.
    pub fn word(self) -> &'static str {
        if self == Self::CurrentNomad { "nomad1.11" } else { self.product().program() }
    }

    /// Returns the name on the `PATH`.
    pub fn program(self) -> &'static str {
        match self {
            Self::Consul | Self::Nomad => self.product().program(),
            Self::CurrentNomad => "nomad-1.11",
        }
    }

    /// Returns whether this version is installed; if not, calls [`skip_missing`].
    #[must_use]
    #[track_caller]
    pub fn can_run(self) -> bool {
        static VERSIONS: [OnceLock<String>; 3] = [const { OnceLock::new() }; 3];
        if !has_programs(&[self.program(), "setpriv", "timeout"]) {
            return false;
        }
        let printed = VERSIONS[self as usize].get_or_init(|| {
            let output = daemon::isolated(self.program()).arg("version").output().unwrap();
            String::from_utf8_lossy(&output.stdout).into_owned()
        });
        let found = printed.lines().next().unwrap_or_default();
        let needed = match self {
            Self::Consul => "Consul v1.8",
            Self::Nomad => "Nomad v1.6.3",
            Self::CurrentNomad => "Nomad v1.11.3",
        };
        let fits =
            found.strip_prefix(needed).is_some_and(|rest| !rest.starts_with(char::is_numeric));
        if !fits {
            skip_missing(format_args!("`{}` to be {needed}, not {found:?}", self.program()));
        }
        fits
    }

    /// Returns the settings that keep an agent from contacting anything but its cluster. Tests cannot change them.
    pub fn isolation(self) -> Value {
        let mut settings = self.product().isolation();
        if self == Self::CurrentNomad {
            settings["reporting"] =
                json!({ "license": { "enabled": false }, "disable_usage_reporting": true });
        }
        settings
    }
}
