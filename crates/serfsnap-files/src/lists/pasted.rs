//! Recognises what terminals, web pages and editors add to text.

/// Cleans text as [`visible`] does, but keeps bytes that are not UTF-8, which a name may have.
pub(super) fn visible_bytes(text: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    for chunk in text.utf8_chunks() {
        bytes.extend_from_slice(visible(chunk.valid().as_bytes()).as_bytes());
        bytes.extend_from_slice(chunk.invalid());
    }
    bytes
}

/// Returns text as it looks: without colour codes and invisible characters, and with ordinary spaces.
pub(crate) fn visible(text: &[u8]) -> String {
    let mut text = String::from_utf8_lossy(text).into_owned();
    if has_colours(&text) {
        text = anstream::adapter::strip_str(&text).to_string();
    }
    if text.is_ascii() {
        return text;
    }
    let plain = |character: char| match character {
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => None,
        _ if character.is_whitespace() && !character.is_ascii() => Some(' '),
        _ => Some(character),
    };
    text.chars().filter_map(plain).collect()
}

/// Returns whether text has colour codes, and no other escape sequences.
pub(super) fn has_colours(text: &str) -> bool {
    // Other escape sequences stay, because an unfinished one would hide the names after it.
    let is_colour = |code: &str| {
        let end =
            code.strip_prefix('[').map(|code| code.trim_start_matches(|c| matches!(c, '0'..=';')));
        end.is_some_and(|end| end.starts_with(['m', 'K'])) || code.starts_with("(B")
    };
    text.contains('\x1b') && text.split('\x1b').skip(1).all(is_colour)
}

/// Removes spaces, and a pair of quotes around the whole text.
pub(crate) fn unquoted(text: &str) -> &str {
    const PAIRS: [[char; 2]; 5] =
        [['"', '"'], ['\'', '\''], ['`', '`'], ['\u{2018}', '\u{2019}'], ['\u{201c}', '\u{201d}']];
    let text = text.trim();
    let inside = |[open, close]: [char; 2]| {
        text.strip_prefix(open)?.strip_suffix(close).filter(|inside| !inside.contains(close))
    };
    PAIRS.into_iter().find_map(inside).map_or(text, str::trim)
}

/// Returns whether a line is the prompt of a shell, with or without a command.
pub(super) fn is_prompt(line: &str) -> bool {
    let line = line.trim();
    let Some((place, command)) = line.split_once(['$', '#', '%', '>', '\u{276f}']) else {
        return false;
    };
    let is_place = place.contains('@')
        || ["/", "~", "PS ", "sh-", "bash-"].iter().any(|start| place.starts_with(start))
        || (place.is_empty() && !line.starts_with('#'));
    let lists_members = ["consul members", "serf members", "server members"]
        .iter()
        .any(|words| command.contains(words));
    (is_place && (command.is_empty() || command.starts_with(' ')))
        || (lists_members && !place.ends_with([' ', '\t']))
        || (place.get(1..3) == Some(":\\") && !place.contains(": "))
}

/// Recognises the lines that programs print around a complete list.
///
/// Other errors do not count, because the list before them may be cut off.
#[derive(Debug, Default)]
pub(super) struct Remarks {
    /// Whether Nomad has said that it lacks a leader. It then exits with 1, although its list is complete.
    explains_exit: bool,
}

impl Remarks {
    /// Returns whether the next line of a list is such a remark.
    pub(super) fn is_remark(&mut self, line: &str) -> bool {
        const NO_LEADER: &str = "Error determining leaders: ";
        // How each line begins and ends.
        const REMARKS: [(&str, &str); 7] = [
            // `nomad server members` prints these, the first two if a region has no leader.
            (NO_LEADER, ""),
            ("* Region \"", ""),
            ("==> View and manage Nomad ", ""),
            // `kubectl exec` prints this.
            ("Defaulted container \"", ""),
            // `ssh -t` prints these at a normal end.
            ("Connection to ", " closed."),
            ("Shared connection to ", " closed."),
            // This is the title of `ansible --list-hosts`.
            ("hosts (", "):"),
        ];
        let line = line.trim();
        self.explains_exit |= line.starts_with(NO_LEADER);
        if line == "command terminated with exit code 1" {
            return std::mem::take(&mut self.explains_exit);
        }
        REMARKS.iter().any(|(start, end)| line.starts_with(start) && line.ends_with(end))
    }
}
