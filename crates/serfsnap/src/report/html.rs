//! Escapes and formats text for the page.

use std::fmt::{self, Display, Write as _};

use serde::Serialize;
use snapshot_engine::UnixMillis;

use crate::output::escape::shown_name;
use crate::output::json;
use crate::output::shell::{Command, Sentence};
use crate::output::time::utc;

/// Escapes text for an element or a quoted attribute.
pub(super) fn text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            other => escaped.push(other),
        }
    }
    escaped
}

/// Escapes bytes from a file; unprintable ones become escape sequences.
pub(super) fn bytes(bytes: &[u8]) -> String {
    text(&shown_name(bytes))
}

/// Escapes a sentence. Its command gets a button that copies it.
pub(super) fn code(line: &Sentence) -> String {
    text(&line.before)
        + &line.command.as_ref().map_or_else(String::new, command)
        + &text(line.after)
}

/// Formats a shell command with a button that copies it.
pub(super) fn command(command: &Command) -> String {
    format!(
        "<span class=\"command\"><code>{}</code><button type=\"button\" class=\"copy\" \
         aria-label=\"Copy this command\">Copy</button></span>",
        text(&command.to_string())
    )
}

/// Formats a time, such as `2025-11-23 03:03:20 UTC`.
pub(super) fn time(at: UnixMillis) -> String {
    utc(at).replace('T', " ").replace('Z', " UTC")
}

/// Serializes a value for a script element, so that it cannot close the element.
pub(super) fn data(value: &impl Serialize) -> String {
    let mut out = Vec::new();
    // Writing to memory cannot fail, and the values hold nothing that JSON lacks.
    let _ = json::piece(&mut out, value);
    // JSON has these characters only in strings, so they can be escaped.
    let text = String::from_utf8_lossy(&out);
    text.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
}

/// Formats a number without separators, so that it can be copied into a command or a search.
pub(super) fn number(number: u64) -> String {
    number.to_string()
}

/// Formats a size, such as `129 MiB` or `1.5 KiB`.
pub(super) fn size(bytes: u64) -> String {
    let (unit, name) = match bytes {
        0..1024 => return format!("{bytes} B"),
        1024..1_048_576 => (1024, "KiB"),
        _ => (1024 * 1024, "MiB"),
    };
    let (whole, tenth) = (bytes / unit, bytes % unit * 10 / unit);
    if whole < 10 && tenth > 0 {
        return format!("{whole}.{tenth} {name}");
    }
    format!("{} {name}", number(whole))
}

/// Appends a value to the page.
pub(super) fn push(page: &mut String, what: impl Display) {
    // Writing to a string cannot fail.
    let _: fmt::Result = write!(page, "{what}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_stays_text() {
        let name = b"</script><img src=x onerror='a(\"b\")'>&\x1b[2J\xff\n";
        let shown = "&lt;/script&gt;&lt;img src=x onerror=&#39;a(&quot;b&quot;)&#39;&gt;&amp;\\u{1b}[2J\\xff\\n";
        assert_eq!(bytes(name), shown);
        let value = String::from_utf8_lossy(name);
        let json = data(&value);
        assert!(!json.contains(['<', '>', '&']), "{json}");
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), value);
    }

    #[test]
    fn commands_can_be_copied_and_other_code_cannot() {
        let sentence = Sentence::new("on `serf x` run ", Command::new("a && b"), " or `serf y`");
        let html = code(&sentence);
        assert_eq!(html.matches("<button").count(), 1);
        assert!(html.contains("<code>a &amp;&amp; b</code>"));
    }

    #[test]
    fn numbers_and_times_have_one_format() {
        assert_eq!(number(12_345_678), "12345678");
        assert_eq!(time(UnixMillis(1_763_867_000_000)), "2025-11-23 03:03:20 UTC");
        assert_eq!(size(129 * 1024 * 1024), "129 MiB");
        assert_eq!(size(20_480), "20 KiB");
        assert_eq!(
            (size(1000), size(8192), size(1536)),
            ("1000 B".into(), "8 KiB".into(), "1.5 KiB".into())
        );
    }
}
