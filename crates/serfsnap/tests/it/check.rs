//! Tests of `check`.

mod mistyped_addresses;
mod poisoned_clocks;
mod prometheus;
