//! Decides whether a last line without a newline is complete.
//!
//! Agents skip it, because a crash may have truncated it, but some editors save complete lines in this way.

use snapshot_engine::{Report, State};
use snapshot_format::{Name, Record, intended};

use crate::address;
use crate::snapshot::clock::Clock;

/// Returns the last line if the rest of the file shows that it is complete.
pub fn whole(bytes: &[u8], state: &State, report: &Report) -> Option<Vec<u8>> {
    // An agent that writes seals has written an unfinished last batch again.
    if report.is_sealed() {
        return None;
    }
    let line = intended(bytes)?;

    let is_whole = match Record::parse(&line).ok()? {
        Record::Alive { addr, .. } => {
            // A truncated port would differ from the ports of the other nodes.
            let (_, port) = address::host_and_port(addr)?;
            state.alive().any(|(_, addr)| address::port(addr.as_bytes()) == Some(port))
        }
        Record::NotAlive { name } => {
            let is_longer = |(other, _): (Name<'_>, _)| {
                other != name && other.as_bytes().starts_with(name.as_bytes())
            };
            state.addr_of(name).is_some() && !state.alive().any(is_longer)
        }
        // Even if digits are missing, the clock was at least this high.
        record => {
            Clock::of_record(&record).is_some_and(|(clock, time)| time > clock.time(state.clocks()))
        }
    };
    is_whole.then_some(line)
}

#[cfg(test)]
mod tests {
    use snapshot_engine::{DocumentReader, Mode};
    use snapshot_format::{Lines, Trust};

    use super::*;
    use crate::snapshot::rules::policy;

    #[track_caller]
    fn check(last: &str, is_whole: bool) {
        let mut reader = DocumentReader::new(Mode::Hardened, &policy(false), 7);
        for line in Lines::new(b"alive: a 10.0.0.1:8301\nalive: ab 10.0.0.2:8301\nclock: 12\n") {
            reader.line(line, Trust::Unsealed);
        }
        let (document, report) = reader.finish(None);
        let found = whole(last.as_bytes(), document.state(true), &report);
        assert_eq!(found.is_some(), is_whole, "{last}: {found:?}");
    }

    #[test]
    fn a_line_is_complete_only_if_nothing_can_be_missing() {
        check("alive: c 10.0.0.3:8301", true);
        check("alive: c 10.0.0.3:830", false);
        check("alive: c 10.0.0.3", false);
        check("not-alive: ab", true);
        check("not-alive: a", false);
        check("not-alive: c", false);
        check("clock: 13", true);
        check("clock: 1", false);
        check("event-clock: 1", true);
        check("event-clo", false);
        check("leave", false);
    }
}
