//! The target of [`serfsnap_fuzz::raft_db`].
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| serfsnap_fuzz::raft_db(data));
