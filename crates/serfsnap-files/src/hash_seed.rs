//! Randomness for hash tables and temporary names.

use std::hash::{BuildHasher, Hasher, RandomState};

/// Returns a random seed for hash tables, so that names from the network cannot be chosen to collide.
pub fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish()
}
