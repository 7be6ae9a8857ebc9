//! Corrects typing mistakes in lines that were edited by hand.

use alloc::vec::Vec;
use core::net::{Ipv4Addr, Ipv6Addr};

use crate::{Addr, KEYWORDS, Line, Name, ParseError, Problem, Record};

/// Returns the intended line, without its newline, for one with typing mistakes.
///
/// It corrects spaces and tabs at either end and around the colon, a missing space after the colon, keywords in another
/// letter case, and a tab between name and address. If an IP address has no port, the result has none, either.
///
/// `None` means that the intention is unclear. Do not pass valid lines: a name may end with a space, which would be
/// removed.
///
/// ```
/// let meant = snapshot_format::intended(b" Alive:web-1\t10.0.0.1:7946 ");
/// assert_eq!(meant.as_deref(), Some(&b"alive: web-1 10.0.0.1:7946"[..]));
/// ```
#[must_use]
pub fn intended(line: &[u8]) -> Option<Vec<u8>> {
    let line = line.trim_ascii();
    if line.contains(&b'\n') {
        return None;
    }
    if line.eq_ignore_ascii_case(b"leave") {
        return Some(b"leave".to_vec());
    }
    let (word, body) = line.split_at(memchr::memchr(b':', line)?);
    let (word, body) = (word.trim_ascii(), body[1..].trim_ascii());
    let mut words = KEYWORDS.into_iter().filter_map(|keyword| keyword.strip_suffix(b": "));
    // No person types a coordinate.
    let keyword = words.find(|it| it.eq_ignore_ascii_case(word) && *it != b"coordinate")?;
    if keyword != b"alive" {
        let meant = [keyword, b": ", body].concat();
        return (!body.is_empty() && Record::parse(&meant).is_ok()).then_some(meant);
    }
    let (name, addr) = body.split_at(body.iter().rposition(u8::is_ascii_whitespace)?);
    let (name, addr) = (name.trim_ascii(), &addr[1..]);
    let text = str::from_utf8(addr).unwrap_or_default();
    if text.parse::<Ipv6Addr>().is_ok() {
        return (!may_have_port(text)).then(|| [b"alive: ", name, b" [", addr, b"]"].concat());
    }
    let is_whole = text.parse::<Ipv4Addr>().is_ok() || Addr::new(addr).ok()?.is_dialable();
    is_whole.then(|| [b"alive: ", name, b" ", addr].concat())
}

/// Returns whether a line with this result is invalid as it is written, so that a reader may correct it.
///
/// A line that is too long is not corrected, because a reader has only its first bytes.
#[must_use]
pub fn may_be_mistyped(parsed: &Result<Record<'_>, ParseError>) -> bool {
    match parsed {
        Err(error) => error.problem != Problem::TooLong,
        Ok(Record::Alive { addr, .. }) => !addr.is_dialable(),
        Ok(_) => false,
    }
}

/// The white space at the end of a line that an editor has added.
///
/// Serf ends a line with white space only in a `not-alive` whose name ends with it. So white space there is an editor's
/// only if the line before has it, too, and that line is of another kind, or has it from an editor.
/// Empty lines between the two do not count.
#[derive(Clone, Copy, Debug, Default)]
pub struct LineEnd {
    number: u64,
    has_added_return: bool,
    has_added_space: bool,
}

impl LineEnd {
    /// Moves on to this line. The caller may leave out lines that end in anything but white space.
    pub fn advance(&mut self, line: &Line<'_>) {
        let before = if self.number + 1 == line.number { *self } else { Self::default() };
        let kept = if line.len == 0 { before } else { Self::default() };
        *self = Self { number: line.number, ..kept };
        let is_whole = line.len == line.bytes.len() as u64;
        if !is_whole || !line.bytes.last().is_some_and(u8::is_ascii_whitespace) {
            return;
        }
        // Serf may have appended the record to a torn line.
        let is_edited = memchr::memmem::find(line.bytes, b"not-alive: ").is_none();
        let without_return = line.bytes.strip_suffix(b"\r");
        let last = without_return.unwrap_or(line.bytes).last();
        self.has_added_return = without_return.is_some() && (is_edited || before.has_added_return);
        self.has_added_space =
            last.is_some_and(u8::is_ascii_whitespace) && (is_edited || before.has_added_space);
    }

    /// Returns the known node that this line removes, if it is a `not-alive` with this name.
    pub fn removed<'a>(
        &self,
        name: Name<'a>,
        knows: impl Fn(Name<'_>) -> bool,
    ) -> Option<Name<'a>> {
        let bytes = name.as_bytes();
        let spellings = [
            Some(bytes),
            bytes.strip_suffix(b"\r").filter(|_| self.has_added_return),
            self.has_added_space.then(|| bytes.trim_ascii_end()),
        ];
        spellings.into_iter().flatten().map(Name::trusted).find(|name| knows(*name))
    }
}

/// Returns whether the last group of an IPv6 address can also be a port, as in `::1:7946`.
fn may_have_port(addr: &str) -> bool {
    addr.rsplit_once(':')
        .is_some_and(|(host, port)| host.parse::<Ipv6Addr>().is_ok() && port.parse::<u16>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::intended;

    #[track_caller]
    fn check(line: &str, meant: Option<&str>) {
        let found = intended(line.as_bytes());
        assert_eq!(found.as_deref().map(|text| str::from_utf8(text).unwrap()), meant, "{line:?}");
    }

    #[test]
    fn typing_mistakes_are_corrected() {
        let node = Some("alive: web-1 10.0.0.1:7946");
        for line in [
            "alive: web-1 10.0.0.1:7946",
            "alive: web-1 10.0.0.1:7946 \t\r",
            "\t alive: web-1 10.0.0.1:7946",
            "ALIVE: web-1 10.0.0.1:7946",
            "Alive:web-1 10.0.0.1:7946",
            "alive :\tweb-1\t 10.0.0.1:7946",
        ] {
            check(line, node);
        }
        check("alive: web 1 db.example:1 ", Some("alive: web 1 db.example:1"));
        check("not-alive:  web-1 ", Some("not-alive: web-1"));
        check("Clock:5 ", Some("clock: 5"));
        check("EVENT-CLOCK: 5", Some("event-clock: 5"));
        check("query-clock:\t5", Some("query-clock: 5"));
        check(" Leave ", Some("leave"));
    }

    #[test]
    fn an_ip_address_may_lack_its_port() {
        check("alive: a 10.0.0.1 ", Some("alive: a 10.0.0.1"));
        check("alive: a fd00::1", Some("alive: a [fd00::1]"));
        // These may be incomplete addresses.
        check("alive: a 10.0.0", None);
        check("alive: a db-1", None);
        // This may have a port, or not.
        check("alive: a ::1:7946", None);
        check("alive: a fd00::1:a946", Some("alive: a [fd00::1:a946]"));
    }

    #[test]
    fn unclear_lines_are_not_corrected() {
        for line in [
            "",
            " ",
            "# alive: a 10.0.0.1:1",
            "alive:",
            "alive: a",
            "alive: 10.0.0.1:1",
            "alive: a 10.0.0.1:0",
            "not-alive: ",
            "clock: five",
            "clock: 5 6",
            "leave: ",
            "leave now",
            "coordinate: {}",
            "xalive: a 10.0.0.1:1",
        ] {
            check(line, None);
        }
    }
}
