//! Generates the possible disks after a power failure.

use std::collections::{BTreeMap, HashSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use rand::rngs::Xoshiro256PlusPlus as Random;
use rand::{RngExt, SeedableRng};

use super::crash::{Choice, CrashImage, Fill};
use super::disk::{Disk, Operation};

/// Maximum number of unsynced operations for which every subset is tried.
pub const EXHAUSTIVE: usize = 10;

/// Maximum number of cuts of the last write that are tried with every subset of the other operations.
const MOST_CUTS: usize = 1 << 14;

const FILLS: [Fill; 4] = [Fill::Missing, Fill::Zeros, Fill::Old, Fill::Garbage];

/// Iterates over the disks that one power failure could leave; see
/// [`SimStorage::crash_images`](super::SimStorage::crash_images).
///
/// Images are generated on demand, and each is returned once.
pub struct CrashImages {
    disk: Disk,
    operations: Arc<[Operation]>,
    last_write: Option<LastWrite>,
    steps: Range<usize>,
    /// `None` if all images are generated.
    random: Option<Random>,
    seen: HashSet<u64>,
    garbage: u64,
}

#[derive(Clone, Copy)]
struct LastWrite {
    first_operation: u64,
    len: usize,
}

impl CrashImages {
    pub(super) fn new(disk: Disk, seed: u64, samples: usize) -> Self {
        let operations: Arc<[Operation]> = disk.unsynced().into();
        let parts = || operations.iter().filter_map(|operation| operation.part.as_ref());
        let last_write = parts().map(|part| part.write).max().map(|first_operation| LastWrite {
            first_operation,
            len: parts().filter(|part| part.write == first_operation).map(|part| part.len).sum(),
        });
        let mut images = Self {
            disk,
            operations,
            last_write,
            steps: 0..samples,
            random: Some(Random::seed_from_u64(seed)),
            seen: HashSet::new(),
            garbage: seed,
        };
        if images.operations.len() <= EXHAUSTIVE {
            images.steps = 0..images.subsets() + images.cuts();
            images.random = None;
        }
        images
    }

    /// Limits the number of images: if there are more than `draws`, that many random ones are used.
    #[must_use]
    pub fn at_most(mut self, draws: usize) -> Self {
        if self.steps.len() > draws {
            self.steps = 0..draws;
            self.random.get_or_insert_with(|| Random::seed_from_u64(self.garbage));
        }
        self
    }

    /// Returns whether all images are generated, instead of a random sample.
    #[must_use]
    pub const fn is_exhaustive(&self) -> bool {
        self.random.is_none()
    }

    fn subsets(&self) -> usize {
        FILLS.len() << self.operations.len()
    }

    /// Returns the number of cuts. The subsets already include the cuts before the first and after the last byte.
    fn cuts(&self) -> usize {
        let bytes = self.last_write.map_or(0, |write| write.len.saturating_sub(1));
        FILLS.len() * bytes * self.beside_cuts()
    }

    /// Returns how many choices of the other operations are tried with each cut: every subset or, if there are too
    /// many, every prefix.
    fn beside_cuts(&self) -> usize {
        let others = self.others().count();
        if self.cuts_beside_all() { 1 << others } else { others + 1 }
    }

    fn cuts_beside_all(&self) -> bool {
        let bytes = self.last_write.map_or(0, |write| write.len);
        (FILLS.len() * bytes) << self.others().count() <= MOST_CUTS
    }

    /// Returns the operations that do not belong to the last write.
    fn others(&self) -> impl Iterator<Item = &Operation> {
        self.operations.iter().filter(|operation| !self.is_last_write(operation))
    }

    fn is_last_write(&self, operation: &Operation) -> bool {
        self.last_write
            .zip(operation.part.as_ref())
            .is_some_and(|(last, part)| part.write == last.first_operation)
    }

    /// Returns the choice for one step of the iteration.
    fn choice(&self, step: usize) -> Choice {
        let fill = FILLS[step % FILLS.len()];
        let mut kept = BTreeMap::new();
        if step < self.subsets() {
            let subset = step / FILLS.len();
            keep(&mut kept, self.operations.iter(), |index| subset >> index & 1 == 1);
        } else {
            let step = (step - self.subsets()) / FILLS.len();
            let cuts = self.last_write.map_or(1, |write| write.len - 1);
            let (subset, all) = (step / cuts, self.cuts_beside_all());
            let kept_beside = |index| if all { subset >> index & 1 == 1 } else { index < subset };
            keep(&mut kept, self.others(), kept_beside);
            self.cut(&mut kept, step % cuts + 1);
        }
        Choice { kept, fill, length: None, garbage: self.garbage }
    }

    /// Returns a random choice. Half of them keep a prefix of the operations, the others each operation at random.
    pub(super) fn draw(&self, random: &mut Random) -> Choice {
        let count = self.operations.len();
        let mut kept = BTreeMap::new();
        if random.random() {
            let moment = random.random_range(0..=count);
            keep(&mut kept, self.operations.iter(), |index| index < moment);
        } else {
            let eighths = random.random_range(0..9);
            keep(&mut kept, self.operations.iter(), |_| random.random_range(0..8) < eighths);
        }
        if let Some(last) = self.last_write.filter(|_| random.random()) {
            self.cut(&mut kept, random.random_range(0..=last.len));
        }
        let fill = FILLS[random.random_range(0..FILLS.len())];
        let length = random.random::<bool>().then(|| random.random_range(0..usize::MAX));
        Choice { kept, fill, length, garbage: random.random() }
    }

    /// Keeps only the first `len` bytes of the last write.
    fn cut(&self, kept: &mut BTreeMap<u64, usize>, len: usize) {
        for operation in self.operations.iter().filter(|operation| self.is_last_write(operation)) {
            let Some(part) = &operation.part else { continue };
            match len.saturating_sub(part.start).min(part.len) {
                0 => kept.remove(&operation.number),
                bytes => kept.insert(operation.number, bytes),
            };
        }
    }

    pub(super) fn image(&self, choice: Choice) -> CrashImage {
        CrashImage::new(&self.disk, choice, Arc::clone(&self.operations))
    }
}

impl Iterator for CrashImages {
    type Item = CrashImage;

    fn next(&mut self) -> Option<CrashImage> {
        loop {
            let step = self.steps.next()?;
            let choice = match self.random.take() {
                None => self.choice(step),
                Some(mut random) => {
                    let mut choice = self.draw(&mut random);
                    self.random = Some(random);
                    if step < 2 {
                        choice.fill = Fill::Missing;
                        choice.kept.clear();
                        keep(&mut choice.kept, self.operations.iter(), |_| step == 0);
                    }
                    choice
                }
            };
            let image = self.image(choice);
            if self.seen.insert(image.fingerprint()) {
                return Some(image);
            }
        }
    }
}

impl fmt::Debug for CrashImages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CrashImages")
            .field("operations", &self.operations.len())
            .field("steps", &self.steps)
            .finish_non_exhaustive()
    }
}

/// Keeps the operations whose index `wanted` accepts.
fn keep<'a>(
    kept: &mut BTreeMap<u64, usize>,
    operations: impl Iterator<Item = &'a Operation>,
    mut wanted: impl FnMut(usize) -> bool,
) {
    for (index, operation) in operations.enumerate() {
        if wanted(index) {
            kept.insert(operation.number, operation.part.as_ref().map_or(0, |part| part.len));
        }
    }
}
