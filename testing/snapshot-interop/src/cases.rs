//! Runs the random cases of a comparison, each with its own seed and file.

use std::fs;
use std::path::Path;

use crate::Outcome;
use crate::judge::Judge;

/// What all comparisons of written files share.
pub(crate) struct Cases<'a> {
    pub(crate) judge: &'a mut Judge,
    pub(crate) directory: &'a Path,
    pub(crate) seed: u64,
}

impl Cases<'_> {
    /// Runs `count` cases on files with this name and a number, and returns the figures that they have added up.
    pub(crate) fn run<Figures: Default>(
        &mut self,
        name: &str,
        count: u64,
        case: fn(&mut Judge, &Path, u64, &mut Figures) -> Outcome,
    ) -> Outcome<Figures> {
        let mut figures = Figures::default();
        for number in 0..count {
            let seed = self.seed.wrapping_mul(1_000_000_007).wrapping_add(number);
            let path = self.directory.join(format!("{name}-{number}"));
            case(self.judge, &path, seed, &mut figures)
                .map_err(|error| format!("seed {seed}: {error}"))?;
            fs::remove_file(&path)?;
        }
        Ok(figures)
    }
}
