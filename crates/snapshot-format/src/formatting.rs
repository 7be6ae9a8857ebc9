//! Parts of `Display` and `Debug` that the snapshot crates share.

use core::fmt;

/// Maximum number of bytes that `Debug` shows of a buffer: the whole excerpt of a finding, or a few lines.
const MAX_SHOWN: usize = 120;

/// Writes text of several parts with the width, fill, alignment and precision of the formatter, as `str` does.
///
/// # Errors
/// The error of the formatter.
pub fn pad(f: &mut fmt::Formatter<'_>, text: fmt::Arguments<'_>) -> fmt::Result {
    // Only padding needs the length in advance, and so an allocation.
    if f.width().is_none() && f.precision().is_none() {
        return f.write_fmt(text);
    }
    f.pad(&alloc::fmt::format(text))
}

/// Pads what a function writes, as [`pad`] does.
///
/// # Errors
/// The error of the formatter.
pub fn pad_with(
    f: &mut fmt::Formatter<'_>,
    write: impl Fn(&mut fmt::Formatter<'_>) -> fmt::Result,
) -> fmt::Result {
    struct Written<F>(F);

    impl<F: Fn(&mut fmt::Formatter<'_>) -> fmt::Result> fmt::Display for Written<F> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.0(f)
        }
    }

    pad(f, format_args!("{}", Written(write)))
}

/// Shows bytes as text that cannot control a terminal. `Debug` shows only the start of a long buffer, and its length.
#[derive(Clone, Copy)]
pub struct Escaped<'a>(pub &'a [u8]);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        pad_with(f, |f| escaped(self.0, f))
    }
}

impl fmt::Debug for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = &self.0[..self.0.len().min(MAX_SHOWN)];
        write!(f, "\"{}\"", shown.escape_ascii())?;
        if shown.len() < self.0.len() {
            write!(f, ".. ({} bytes)", self.0.len())?;
        }
        Ok(())
    }
}

/// Writes printable characters unchanged and all others as `\xNN` or `\u{…}`.
fn escaped(bytes: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for chunk in bytes.utf8_chunks() {
        // These could hide, reorder or colour the text around them.
        let is_hidden = |character: char| character.is_control() || is_invisible(character);
        // The text between them is written in one piece, because each write takes long.
        let (text, mut start) = (chunk.valid(), 0);
        for (at, hidden) in text.match_indices(is_hidden) {
            write!(f, "{}{}", &text[start..at], hidden.escape_default())?;
            start = at + hidden.len();
        }
        f.write_str(&text[start..])?;
        for byte in chunk.invalid() {
            write!(f, "\\x{byte:02x}")?;
        }
    }
    Ok(())
}

/// Returns whether Unicode gives the character no visible shape: separators, direction marks, joiners, variation
/// selectors, tags.
const fn is_invisible(character: char) -> bool {
    matches!(character,
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}'
        | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
        | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e0fff}')
}
