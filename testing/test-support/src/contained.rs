//! Compares JSON that a release promised with the current JSON.

use serde_json::Value;

/// Checks that `found` has everything that `promised` has.
///
/// Objects may have additional fields; arrays must have the same length and order.
/// Three placeholders match varying values: `<text>` any text, `<texts>` an array of texts, and `<number>` any number.
///
/// # Errors
/// Describes the first difference and its place.
pub fn contained(promised: &Value, found: &Value) -> Result<(), String> {
    let holds = match (promised, found) {
        (Value::Object(promised), Value::Object(found)) => {
            for (key, value) in promised {
                let found = found.get(key).ok_or_else(|| format!(".{key} is missing"))?;
                contained(value, found).map_err(|why| format!(".{key}{why}"))?;
            }
            true
        }
        (Value::Array(promised), Value::Array(found)) if promised.len() == found.len() => {
            for (index, (value, found)) in promised.iter().zip(found).enumerate() {
                contained(value, found).map_err(|why| format!("[{index}]{why}"))?;
            }
            true
        }
        (Value::String(any), Value::Array(found)) if any == "<texts>" => {
            found.iter().all(Value::is_string)
        }
        (Value::String(any), found) if any == "<text>" => found.is_string(),
        (Value::String(any), found) if any == "<number>" => found.is_number(),
        _ => promised == found,
    };
    if holds { Ok(()) } else { Err(format!(" was {promised}, is {found}")) }
}
