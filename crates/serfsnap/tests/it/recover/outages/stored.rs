//! Stores the facts of an outage with the plan that has recovered it, for the test `stored_plans`.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::fault::Fault;
use super::operator::Operator;
use super::outage::{Feature, Outage};
use super::plan::{Plan, agent};
use super::site::Site;

/// Returns the flags, the facts of each machine, and the parts of the plan that programs compare.
pub(super) fn collect(site: &Site<'_>, operator: &Operator, plan: &Plan) -> Value {
    let root = site.cluster.root().to_str().unwrap();
    let facts = |name: &&str| {
        let facts = operator.facts(site, name).replace(root, "/data");
        let mut facts: Value = serde_json::from_str(&facts).unwrap();
        // A host with the old name of its agent would deny the new one.
        let prefix = if site.round.has(|fault| fault == Fault::Rename) { "host-" } else { "" };
        if !site.outage.has(Feature::HostNames) {
            facts["host"] = json!(format!("{prefix}{name}"));
        }
        facts
    };
    let field = |(name, value): (&String, &Value)| match name.as_str() {
        // These depend on the wording, or on the machine that runs the command.
        "text" | "by_hand" | "done" => None,
        "agent" | "from" => Some((name.clone(), json!(agent(value)))),
        _ => Some((name.clone(), value.clone())),
    };
    let step = |step: &Value| step.as_object().unwrap().iter().filter_map(field).collect::<Value>();
    let causes = plan.0["causes"].as_array().unwrap().iter();
    json!({
        "outage": site.outage.to_string(),
        "flags": operator.flags(),
        "facts": site.machines.iter().map(facts).collect::<Value>(),
        "plan": {
            "verdict": plan.verdict(),
            "causes": causes.map(|cause| json!({ "kind": cause["kind"] })).collect::<Value>(),
            "steps": plan.steps().map(step).collect::<Value>(),
            "start": { "first": plan.group("first"), "later": plan.group("later"), "clients": plan.group("clients") },
        },
    })
}

/// Writes what [`collect`] has returned, with one line for the facts of each machine.
pub(super) fn write(outage: &Outage, stored: &Value) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/outages");
    fs::create_dir_all(&directory).unwrap();
    let facts = stored["facts"].as_array().unwrap().iter().map(|facts| format!("    {facts}"));
    let facts = facts.collect::<Vec<_>>().join(",\n");
    let fields =
        ["outage", "flags", "plan"].map(|name| format!("  \"{name}\": {},\n", stored[name]));
    let text = format!("{{\n{}  \"facts\": [\n{facts}\n  ]\n}}\n", fields.concat());
    fs::write(directory.join(format!("{}.json", outage.name)), text).unwrap();
}
