//! Formats values for the page. The templates escape them.

use bytesize::ByteSize;
use maud::{Markup, PreEscaped, html};
use serde::Serialize;
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::output::json;
use serfsnap_files::output::time::utc;
use serfsnap_files::shell::{Command, Sentence};
use snapshot_engine::UnixMillis;

/// Formats a command with a button that copies it.
pub(crate) fn command(command: &Command) -> Markup {
    html! {
        span.command {
            code { (command.to_string()) }
            button.copy type="button" aria-label="Copy this command" { "Copy" }
        }
    }
}

/// Formats a sentence that may hold a command.
pub(crate) fn sentence(sentence: &Sentence) -> Markup {
    html! { (sentence.before) @if let Some(held) = &sentence.command { (command(held)) } (prose(sentence.after)) }
}

/// Formats text in which backticks mark code. That gets no button, because a name may have backticks, too.
pub(crate) fn prose(text: &str) -> Markup {
    let parts: Vec<_> = text.split('`').collect();
    html! {
        @for pair in parts.chunks(2).enumerate() {
            @match pair {
                (at, [words, code]) if 2 * at + 2 < parts.len() => { (words) code { (code) } },
                (_, rest) => (rest.join("`")),
            }
        }
    }
}

/// Formats a name or an address from a file; unprintable bytes become escape sequences.
pub(crate) fn name(name: &[u8]) -> Markup {
    html! { span.name { (shown_name(name)) } }
}

/// Formats names or addresses with commas between them.
pub(crate) fn names<'a>(names: impl Iterator<Item = &'a Vec<u8>>) -> Markup {
    html! { @for (at, one) in names.enumerate() { @if at > 0 { ", " } (name(one)) } }
}

/// Formats the words that explain a colour of a plot.
pub(crate) fn key(colour: &'static str, words: &str) -> Markup {
    html! { span.key style={ "--c:var(--" (colour) ")" } { (words) } }
}

/// Formats a time, such as `2025-11-23 03:03:20 UTC`.
pub(crate) fn time(at: UnixMillis) -> String {
    utc(at).replace('T', " ").replace('Z', " UTC")
}

/// Serializes a value for a script element, so that it cannot close the element.
pub(crate) fn data(value: &impl Serialize) -> Markup {
    let mut out = Vec::new();
    // Writing to memory cannot fail, and the values hold nothing that JSON lacks.
    let _ = json::piece(&mut out, value);
    // JSON has these characters only in strings, so they can be escaped.
    let text = String::from_utf8_lossy(&out);
    PreEscaped(text.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026"))
}

/// Formats a number without separators, so that it can be copied into a command or a search.
pub(crate) fn number(number: u64) -> String {
    number.to_string()
}

/// Formats a coordinate in a picture; more digits would only enlarge the page.
pub(crate) fn tenths(pixels: f64) -> String {
    format!("{pixels:.1}")
}

/// Formats a size, such as `129 MiB` or `1.5 KiB`.
pub(crate) fn size(bytes: u64) -> String {
    ByteSize(bytes).display().iec().to_string().replace(".0 ", " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_text_stays_text() {
        let name = b"</script><img src=x onerror='a(\"b\")'>&\x1b[2J\xff\n";
        let shown =
            "&lt;/script&gt;&lt;img src=x onerror='a(&quot;b&quot;)'&gt;&amp;\\u{1b}[2J\\xff\\n";
        assert_eq!(super::name(name).0, format!("<span class=\"name\">{shown}</span>"));
        let value = String::from_utf8_lossy(name);
        let json = data(&value).0;
        assert!(!json.contains(['<', '>', '&']), "{json}");
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), value);
    }

    #[test]
    fn commands_can_be_copied_and_other_code_cannot() {
        let sentence = Sentence::new("on `serf x` run ", Command::new("a && b"), " or `serf y`");
        let html = super::sentence(&sentence).0;
        assert_eq!(html.matches("<button").count(), 1);
        assert!(html.contains("<code>a &amp;&amp; b</code>"));
    }

    #[test]
    fn only_pairs_of_backticks_mark_code() {
        assert_eq!(prose("a `<b>` c").0, "a <code>&lt;b&gt;</code> c");
        assert_eq!(prose("`a` b `c").0, "<code>a</code> b `c");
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
