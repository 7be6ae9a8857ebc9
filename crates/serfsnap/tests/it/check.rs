//! Tests of `check`.

mod mistyped_addresses;
#[cfg(target_os = "linux")]
mod poisoned_clocks;
#[cfg(target_os = "linux")]
mod prometheus;
