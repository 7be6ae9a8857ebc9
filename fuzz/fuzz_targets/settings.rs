//! The target of [`serfsnap_fuzz::settings`].
#![cfg_attr(fuzzing, no_main)]

#[cfg(fuzzing)]
libfuzzer_sys::fuzz_target!(|data: &[u8]| serfsnap_fuzz::settings(data));

#[cfg(not(fuzzing))]
fn main() -> Result<(), &'static str> {
    Err("this program needs the fuzzer: cargo fuzz run -s none settings")
}
