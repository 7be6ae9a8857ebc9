//! A recorder for unit tests that writes events down as text.

use snapshot_engine::{Event, InvalidEvent, Member, Name};

use crate::commands::record::member::Recorder;

/// Stores events as text. `known` and the name "known" are alive.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    pub(crate) events: Vec<String>,
    pub(crate) known: Vec<Vec<u8>>,
}

impl Recorder for Notes {
    fn record(&mut self, event: Event<'_>) -> Result<(), InvalidEvent> {
        snapshot_engine::Policy::default().admit(&event)?;
        let member =
            |what: &str, member: Member<'_>| format!("{what} {} {}", member.name(), member.addr());
        self.events.push(match event {
            Event::MemberJoin(of) => member("join", of),
            Event::MemberUpdate(of) => member("update", of),
            Event::MemberFailed(of) => member("failed", of),
            Event::MemberLeave(of) => member("leave", of),
            Event::MemberReap(of) => member("reap", of),
            Event::User(time) => format!("user {time}"),
            Event::Query(time) => format!("query {time}"),
            Event::Clock(time) => format!("clock {time}"),
            Event::Coordinate(of) => format!("coordinate {}", of.height()),
            Event::Leave => "leave".to_owned(),
            _ => unreachable!(),
        });
        Ok(())
    }

    fn is_alive(&self, name: Name<'_>) -> bool {
        name.as_bytes() == b"known" || self.known.iter().any(|known| known == name.as_bytes())
    }

    fn alive_without(&self, holds: &dyn Fn(&[u8]) -> bool) -> Vec<Vec<u8>> {
        self.known.iter().filter(|name| !holds(name)).cloned().collect()
    }
}

/// Checks what a line records, and the message about its bad parts.
pub(crate) fn check_line(
    record_line: impl Fn(&[u8], &mut Notes) -> Result<(), String>,
    line: &str,
    recorded: &[&str],
    complaint: &str,
) {
    let mut notes = Notes::default();
    let outcome = record_line(line.as_bytes(), &mut notes);
    assert_eq!(notes.events, recorded, "{line}");
    assert_eq!(outcome.err().as_deref().unwrap_or_default(), complaint, "{line}");
}
