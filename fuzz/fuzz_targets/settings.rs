//! The target of [`serfsnap_fuzz::settings`].
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| serfsnap_fuzz::settings(data));
