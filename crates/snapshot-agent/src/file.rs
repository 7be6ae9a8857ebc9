//! The configuration file: TOML with the names of the flags.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use snapshot_io::tools::FromUtf16;
use toml::de::{DeTable, DeValue};

/// The maximum length of the settings, enough for ten thousands of addresses to join.
const SETTINGS_BYTES: u64 = 1 << 20;
/// The maximum length of a file with a key or a token. A token must fit into a header of HTTP.
pub(crate) const SECRET_BYTES: u64 = 64 << 10;

/// The settings of a file, a list as one setting for each of its values.
///
/// An error says on which line and what to do.
pub(crate) fn read(file: &Path, known: &[&str]) -> Result<Vec<(String, String)>, String> {
    parse(&read_text(file, SETTINGS_BYTES)?, known)
}

/// Reads a file in UTF-8, or in UTF-16 with a byte-order mark, and fails at the limit.
pub(crate) fn read_text(file: &Path, max_bytes: u64) -> Result<String, String> {
    let mut source = File::open(file).map_err(|error| error.to_string())?.take(max_bytes + 1);
    let mut bytes = Vec::new();
    FromUtf16::new(&mut source).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if source.limit() == 0 {
        return Err(format!(
            "it has more than {} KiB; check that this is the right file",
            max_bytes >> 10
        ));
    }
    text(&bytes).map(str::to_owned)
}

/// Returns the text without an editor's byte-order mark.
fn text(bytes: &[u8]) -> Result<&str, String> {
    let text = str::from_utf8(bytes).map_err(|error| {
        let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
        format!(
            "line {line}: this is not UTF-8, perhaps a code page of Windows; save the file as UTF-8"
        )
    })?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
}

fn parse(text: &str, known: &[&str]) -> Result<Vec<(String, String)>, String> {
    let table = DeTable::parse(text).map_err(|error| syntax_error(text, &error))?;
    let mut settings = Vec::new();
    for (key, value) in table.get_ref() {
        let name = key.get_ref().as_ref();
        let line = text[..key.span().start].matches('\n').count() + 1;
        if !known.contains(&name) {
            let known = known.join(", ");
            return Err(format!("line {line}: no setting is called `{name}`; there are {known}"));
        }
        let values = match value.get_ref() {
            DeValue::Array(values) => values.iter().map(|value| plain(value.get_ref())).collect(),
            value => plain(value).map(|value| vec![value]),
        };
        let values = values.ok_or_else(|| {
            format!("line {line}: `{name}` must be a string, a number, true or false, or a list of those")
        })?;
        settings.extend(values.into_iter().map(|value| (name.to_owned(), value)));
    }
    Ok(settings)
}

/// Describes an error without the text of its line, which may have the token.
fn syntax_error(text: &str, error: &toml::de::Error) -> String {
    let why = error.message();
    let Some(before) = error.span().and_then(|span| text.get(..span.start)) else {
        return why.to_owned();
    };
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
    format!("line {line}, column {column}: {why}")
}

/// As one would write it behind a flag.
fn plain(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => Some(number.to_string()),
        DeValue::Boolean(truth) => Some(truth.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{parse, text};

    #[track_caller]
    fn check(text: &str, expect: Result<&[(&str, &str)], &str>) {
        let settings = parse(text, &["bind", "join", "rejoin-after-leave"]);
        match (settings, expect) {
            (Ok(settings), Ok(expect)) => {
                let settings: Vec<_> = settings.iter().map(|(k, v)| (&**k, &**v)).collect();
                assert_eq!(settings, expect);
            }
            (Err(message), Err(expect)) => assert!(message.contains(expect), "{message}"),
            (settings, _) => panic!("{settings:?}"),
        }
    }

    #[test]
    fn a_file_has_the_names_of_the_flags() {
        check("", Ok(&[]));
        check("bind = \"[::1]:0\"", Ok(&[("bind", "[::1]:0")]));
        check("rejoin-after-leave = true", Ok(&[("rejoin-after-leave", "true")]));
        check("join = [\"a:1\", \"b:1\"]", Ok(&[("join", "a:1"), ("join", "b:1")]));
    }

    #[test]
    fn an_editor_may_leave_a_mark_but_no_code_page() {
        assert_eq!(text("\u{feff}name = \"z\u{fc}\"".as_bytes()).unwrap(), "name = \"z\u{fc}\"");
        assert!(
            text(b"bind = 1\nname = \"z\xfc\"")
                .unwrap_err()
                .starts_with("line 2: this is not UTF-8")
        );
    }

    #[test]
    fn an_error_says_where_and_what_to_do() {
        let known = "line 2: no setting is called `port`; there are bind, join, rejoin-after-leave";
        check("bind = \"a\"\nport = 1", Err(known));
        check("[bind]\nip = \"::1\"", Err("line 1: `bind` must be a string"));
        check("bind = ", Err("line 1, column 8"));
    }
}
