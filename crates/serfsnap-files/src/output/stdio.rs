//! Standard output and standard error.
//!
//! Unlike `println!`, nothing here panics if a pipe is closed.

use std::borrow::Cow;
use std::fmt::{self, Write as _};
use std::io::{self, BufWriter, IsTerminal, StdoutLock, Write};
#[cfg(unix)]
use std::os::fd::AsFd as Stream;
#[cfg(windows)]
use std::os::windows::io::AsHandle as Stream;

use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};

use crate::output::escape::{MAX_SHOWN, cut, shown};
use crate::output::wrap::wrapped;

/// What a pipe of Linux holds.
const BUFFER_BYTES: usize = 64 * 1024;

/// Buffered standard output. The caller must flush it, because dropping it ignores errors.
pub struct Out {
    writer: BufWriter<StdoutLock<'static>>,
    colour: bool,
    /// The width of the terminal in columns; `None` for a pipe, which gets whole lines.
    pub width: Option<usize>,
    screen: Option<Screen>,
}

/// How much of the terminal the output has filled.
#[derive(Clone, Copy, Debug)]
struct Screen {
    columns: usize,
    rows: usize,
    /// Complete rows.
    printed: usize,
    /// Bytes in the current row.
    column: usize,
}

/// How urgent a word is; it decides the colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    Good,
    Notable,
    Bad,
    Heading,
}

impl Out {
    pub fn new() -> Self {
        let stdout = io::stdout();
        let colour = AutoStream::choice(&stdout) != ColorChoice::Never;
        if colour {
            // Some consoles of Windows show colours only after they were told, which this does.
            let _ = AutoStream::always_ansi(io::stdout());
        }
        let size = stdout.is_terminal().then(|| terminal_size::terminal_size_of(&stdout));
        let screen = size.flatten().map(|(width, height)| Screen {
            columns: usize::from(width.0),
            rows: usize::from(height.0),
            printed: 0,
            column: 0,
        });
        let width = screen.map(|screen| screen.columns);
        Self {
            writer: BufWriter::with_capacity(BUFFER_BYTES, stdout.lock()),
            colour,
            width,
            screen,
        }
    }

    /// Returns whether the first line has scrolled out of the terminal, or will when the prompt appears.
    pub fn has_scrolled(&self) -> bool {
        // The prompt needs one row.
        self.screen.is_some_and(|screen| screen.printed + 1 >= screen.rows)
    }

    /// Prints a line for people, which wraps on a terminal. A command on a line of its own must use `writeln!`.
    pub fn say(&mut self, text: &str) -> io::Result<()> {
        match self.width {
            Some(width) => writeln!(self, "{}", wrapped(text, width)),
            None => writeln!(self, "{text}"),
        }
    }

    /// Shortens text to the width of the terminal, or in a pipe to `MAX_SHOWN`.
    pub fn cut<'a>(&self, text: &'a str) -> Cow<'a, str> {
        cut(text, self.width.unwrap_or(MAX_SHOWN))
    }

    /// Colours text if the output is a terminal that supports it.
    pub fn paint(&self, tone: Tone, text: &str) -> String {
        if !self.colour {
            return text.to_owned();
        }
        let style = match tone {
            Tone::Good => AnsiColor::Green.on_default(),
            Tone::Notable => AnsiColor::Yellow.on_default(),
            Tone::Bad => AnsiColor::Red.on_default().bold(),
            Tone::Heading => Style::new().bold(),
        };
        format!("{style}{text}{style:#}")
    }
}

impl Screen {
    /// Counts the rows of a text. It takes each byte for a column, so the count is never too low.
    fn print(&mut self, text: &[u8]) {
        for (at, part) in text.split(|&byte| byte == b'\n').enumerate() {
            if at > 0 {
                self.printed += 1;
                self.column = 0;
            }
            self.column += part.len();
            while self.column > self.columns.max(1) {
                self.printed += 1;
                self.column -= self.columns.max(1);
            }
        }
    }
}

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.writer.write(bytes)?;
        if let Some(screen) = &mut self.screen {
            screen.print(&bytes[..written]);
        }
        Ok(written)
    }

    /// Passes JSON, which is written in pieces of a few bytes, to the fast path of the buffer.
    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Some(screen) = &mut self.screen {
            screen.print(bytes);
        }
        self.writer.write_all(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

/// Prints a message to standard error. It is escaped, because it may quote a file or a member.
pub fn print_error(what: &dyn fmt::Display) {
    let mut line = String::from("serfsnap: ");
    // Writing to a string cannot fail, and if standard error is closed, there is nowhere to report it.
    let _ = write!(line, "{what}");
    let mut line = shown(line.as_bytes());
    if let Some(width) = width_of(io::stderr()) {
        line = wrapped(&line, width);
    }
    let _ = writeln!(io::stderr(), "{line}");
}

/// Returns the width of a terminal in columns, and `None` for any other stream.
pub fn width_of(stream: impl Stream) -> Option<usize> {
    terminal_size::terminal_size_of(stream).map(|(width, _)| usize::from(width.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrapped_lines_count_as_several_rows() {
        let check = |text: &str, printed, column| {
            let mut screen = Screen { columns: 10, rows: 5, printed: 0, column: 0 };
            // The division into pieces must not matter.
            text.as_bytes().chunks(3).for_each(|piece| screen.print(piece));
            assert_eq!((screen.printed, screen.column), (printed, column), "{text:?}");
        };
        check("", 0, 0);
        check("a\nb", 1, 1);
        check("0123456789\n", 1, 0);
        check("0123456789a\n\n", 3, 0);
        check("0123456789012345678901234", 2, 5);
    }
}
