//! Helpers for several tests: decoding, sealing, states of the oracle, and an engine driven by hand.

pub(crate) mod disk;
pub(crate) mod driver;

use std::time::Duration;

use snapshot_engine::{
    Document, DocumentReader, Durability, Engine, LogStart, Mode, Policy, Replay, Report, State,
};
use snapshot_format::{Block, Decoder, Record};
pub(crate) use test_support::ledger::{self, rules_of};
pub(crate) use test_support::snapshots::{model_of, policy, sealed};

/// Returns a policy with only the necessary syncs and checks.
pub(crate) fn quiet() -> Policy {
    policy(|policy| {
        policy.durability = Durability::Os;
        policy.check_interval = Duration::ZERO;
    })
}

pub(crate) fn corpus(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/../../corpus/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

pub(crate) fn edge_case(id: &str) -> Vec<u8> {
    let cases = String::from_utf8(corpus("edge-cases.jsonl")).unwrap();
    let row = cases
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap())
        .find(|row| row["id"] == id);
    test_support::unhex(row.unwrap()["input_hex"].as_str().unwrap())
}

pub(crate) fn decode(file: &[u8], mode: Mode, rejoin_after_leave: bool) -> (State, Report) {
    decode_with(file, mode, &policy(|policy| policy.rejoin_after_leave = rejoin_after_leave))
}

pub(crate) fn decode_with(file: &[u8], mode: Mode, policy: &Policy) -> (State, Report) {
    let mut replay = Replay::new(mode, policy, 7);
    let decoder = blocks(file, |block| replay.block(block));
    replay.finish(decoder.torn())
}

/// Reads a file as a tool does, under both settings.
pub(crate) fn document(file: &[u8], mode: Mode, policy: &Policy) -> (Document, Report) {
    let mut reader = DocumentReader::new(mode, policy, 7);
    let decoder = blocks(file, |block| reader.block(block));
    reader.finish(decoder.torn())
}

/// Calls `each` for every block, and returns the decoder, which has the torn end.
pub(crate) fn blocks(mut file: &[u8], mut each: impl FnMut(Block<'_>)) -> Decoder {
    let mut decoder = Decoder::new();
    loop {
        let space = decoder.space();
        let n = file.len().min(space.len());
        space[..n].copy_from_slice(&file[..n]);
        file = &file[n..];
        decoder.filled(n);
        while let Some(block) = decoder.next_block() {
            each(block);
        }
        if n == 0 {
            return decoder;
        }
    }
}

/// Returns an engine with the same nodes that does not know in which runs they were seen, and so dials them at random.
pub(crate) fn without_order(engine: &mut Engine) -> Engine {
    let policy = engine.policy().clone();
    let mut state = State::new(&policy, 7);
    state.extend(engine.state().records().filter(|it| !matches!(it, Record::Seen { .. })));
    Engine::new(policy, state, LogStart::Disabled)
}
