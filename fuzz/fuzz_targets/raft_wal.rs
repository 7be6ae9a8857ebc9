//! The target of [`serfsnap_fuzz::raft_wal`].
#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| serfsnap_fuzz::raft_wal(data));
