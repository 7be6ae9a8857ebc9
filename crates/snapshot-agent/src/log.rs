//! The log on stderr, with messages of the agent and of the engine.

use std::io::{self, Write};

use tracing_subscriber::EnvFilter;

use crate::config::{Config, LogFormat};

/// The target of the error that ends the agent. No filter hides it.
pub(crate) const FATAL: &str = "snapshot_agent::fatal";

pub(crate) fn start(config: &Config) {
    let filter = EnvFilter::new(format!("{},{FATAL}=error", config.log));
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(false)
        // Otherwise the logger panics if its own disk is full.
        .log_internal_errors(false)
        .with_writer(|| OneLine(io::stderr()));
    match config.log_format {
        LogFormat::Text => log.init(),
        LogFormat::Json => log.json().init(),
    }
}

/// Writes each event as one line, whatever it contains.
///
/// The engine logs names of members without escaping them, and a member may choose any name.
struct OneLine<W>(W);

impl<W: Write> Write for OneLine<W> {
    /// Writes one event, given with its newline.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event.strip_suffix(b"\n").unwrap_or(event));
        let mut line = String::with_capacity(event.len());
        for char in text.chars() {
            if char.is_control() {
                line.extend(char.escape_default());
            } else {
                line.push(char);
            }
        }
        line.push('\n');
        self.0.write_all(line.as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line() {
        let mut out = OneLine(Vec::new());
        out.write_all(b"join: a\nalive: b\x1b[31m\n").unwrap();
        out.write_all("join: w\u{e4}b\n".as_bytes()).unwrap();
        let expect = "join: a\\nalive: b\\u{1b}[31m\njoin: w\u{e4}b\n";
        assert_eq!(String::from_utf8(out.0).unwrap(), expect);
    }
}
