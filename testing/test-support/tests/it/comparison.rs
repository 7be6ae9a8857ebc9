//! The comparison must find every change that breaks a program, and accept all others.

use serde_json::{Value, json};
use test_support::contained;

fn check(promised: &Value, found: &Value, expect: &str) {
    let difference = contained(promised, found).err().unwrap_or_default();
    assert_eq!(difference, expect, "{promised} and {found}");
}

#[test]
fn additions_pass() {
    check(&json!({ "a": 1 }), &json!({ "a": 1, "b": 2 }), "");
    check(&json!({ "a": [{ "b": null }] }), &json!({ "a": [{ "b": null, "c": 1 }] }), "");
}

#[test]
fn removals_fail() {
    check(&json!({ "a": 1, "b": 2 }), &json!({ "a": 1 }), ".b is missing");
    check(&json!({ "a": null }), &json!({}), ".a is missing");
    check(&json!({ "a": [{ "b": 1 }] }), &json!({ "a": [{ "c": 1 }] }), ".a[0].b is missing");
    check(&json!({ "a": [1, 2] }), &json!({ "a": [1] }), ".a was [1,2], is [1]");
}

#[test]
fn changed_types_fail() {
    check(&json!({ "a": 1 }), &json!({ "a": "1" }), ".a was 1, is \"1\"");
    check(&json!({ "a": null }), &json!({ "a": 0 }), ".a was null, is 0");
    check(&json!({ "a": {} }), &json!({ "a": [] }), ".a was {}, is []");
    check(&json!([1.0]), &json!([1]), "[0] was 1.0, is 1");
}

#[test]
fn changed_values_fail() {
    check(
        &json!({ "verdict": "clean" }),
        &json!({ "verdict": "good" }),
        ".verdict was \"clean\", is \"good\"",
    );
    check(&json!([1, 2]), &json!([2, 1]), "[0] was 1, is 2");
    check(&json!([1]), &json!([1, 2]), " was [1], is [1,2]");
}

#[test]
fn prose_is_compared_by_its_type() {
    check(&json!({ "error": "<text>" }), &json!({ "error": "no such file" }), "");
    check(
        &json!({ "error": "<text>" }),
        &json!({ "error": null }),
        ".error was \"<text>\", is null",
    );
    check(&json!("<texts>"), &json!(["a", "b"]), "");
    check(&json!("<texts>"), &json!("a"), " was \"<texts>\", is \"a\"");
    check(&json!("<texts>"), &json!([1]), " was \"<texts>\", is [1]");
    check(&json!("<number>"), &json!(1.5), "");
    check(&json!("<number>"), &json!("1.5"), " was \"<number>\", is \"1.5\"");
}
