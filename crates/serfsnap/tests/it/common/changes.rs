//! Applies the changes that an edit reported to the state of the file before.

use serde_json::Value;
use snapshot_model::{Model, Rules, replay};

/// Returns the bytes of a field, which is in hex if it is not text.
pub(crate) fn bytes(object: &Value, key: &str) -> Vec<u8> {
    match object[format!("{key}_hex")].as_str() {
        Some(hex) => test_support::unhex(hex),
        None => object[key].as_str().unwrap().as_bytes().to_vec(),
    }
}

/// Reads a file by the rules of Serf, and its failed nodes by ours.
pub(crate) fn model_of(file: &[u8], rejoins: bool) -> Model {
    let mut model = replay(file, &Rules::serf(rejoins));
    model.failed = replay(file, &Rules::hardened(rejoins)).failed;
    model.failed.retain(|name, _| !model.alive.contains_key(name));
    model
}

/// Applies the reported changes, and checks the old values that they name.
pub(crate) fn apply_changes(mut model: Model, shown: &Value, rejoins: bool) -> Model {
    let reading = if rejoins { "rejoining" } else { "leaving" };
    let is_seen =
        |change: &&Value| [reading, "both"].contains(&change["reading"].as_str().unwrap());
    for change in shown["nodes"].as_array().unwrap().iter().filter(is_seen) {
        let name = bytes(change, "name");
        let was = model.alive.remove(&name).map(|addr| (addr, None));
        let was = was.or_else(|| model.failed.remove(&name).map(|(addr, at)| (addr, Some(at))));
        let place = |place: &Value| (bytes(place, "addr"), place["failed_at_ms"].as_u64());
        let shown = |key: &str| Some(&change[key]).filter(|place| !place.is_null()).map(place);
        assert_eq!(was, shown("was"), "{change}");
        match shown("becomes") {
            Some((addr, None)) => _ = model.alive.insert(name, addr),
            Some((addr, Some(at))) => _ = model.failed.insert(name, (addr, at)),
            None => {}
        }
    }
    for change in shown["clocks"].as_array().unwrap().iter().filter(is_seen) {
        let clock = match change["clock"].as_str().unwrap() {
            "clock" => &mut model.clock,
            "event_clock" => &mut model.event_clock,
            _ => &mut model.query_clock,
        };
        assert_eq!(*clock, change["was"], "{change}");
        *clock = change["becomes"].as_u64().unwrap();
    }
    model
}
