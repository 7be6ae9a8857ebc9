//! The target of [`serfsnap_fuzz::raft_wal`].
#![cfg_attr(fuzzing, no_main)]

#[cfg(fuzzing)]
libfuzzer_sys::fuzz_target!(|data: &[u8]| serfsnap_fuzz::raft_wal(data));

#[cfg(not(fuzzing))]
fn main() -> Result<(), &'static str> {
    Err("this program needs the fuzzer: cargo fuzz run -s none raft_wal")
}
