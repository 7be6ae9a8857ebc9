//! Records changes of a member, from a line of events, a member list or a live agent.

use agent_client::rpc::Change;
use serfsnap_files::output::escape::{shortened, shown};
use snapshot_engine::{Event, InvalidEvent, Member, Name};

/// Used for members that left, failed or were reaped without an address: the log needs one, but ignores it.
const UNKNOWN_ADDR: &[u8] = b"0.0.0.0:1";

/// Accepts events.
pub(crate) trait Recorder {
    fn record(&mut self, event: Event<'_>) -> Result<(), InvalidEvent>;
    fn is_alive(&self, name: Name<'_>) -> bool;
    /// Returns the names of all alive nodes for which `holds` is false.
    fn alive_without(&self, holds: &dyn Fn(&[u8]) -> bool) -> Vec<Vec<u8>>;
}

/// Records the change of a member; an error says in a sentence why it cannot be recorded.
///
/// `addr` is `host:port`. It is ignored for a member that left or was reaped, and optional for one that failed: if
/// the member was alive, the log has its address.
pub(crate) fn record_change(
    change: Change,
    name: &[u8],
    addr: Option<&[u8]>,
    recorder: &mut impl Recorder,
) -> Result<(), String> {
    let counts = change.is_alive() || change == Change::Failed;
    let addr = addr.filter(|_| counts);
    if change.is_alive() && addr.is_none() {
        return Err("addr and port are missing".to_owned());
    }
    let member = Member::new(name, addr.unwrap_or(UNKNOWN_ADDR));
    let member = member.map_err(|error| match addr {
        Some(addr) => format!("{error} (at {})", shortened(&shown(addr))),
        None => error.to_string(),
    })?;
    let event = match change {
        Change::Join => Event::MemberJoin(member),
        Change::Update => Event::MemberUpdate(member),
        Change::Leave => Event::MemberLeave(member),
        Change::Reap => Event::MemberReap(member),
        // Without an address, there is nothing to keep.
        Change::Failed if addr.is_none() && !recorder.is_alive(member.name()) => return Ok(()),
        Change::Failed => Event::MemberFailed(member),
    };
    recorder.record(event).map_err(|error| error.to_string())
}

/// Collects the members that could not be recorded, for one message about all of them.
#[derive(Debug, Default)]
pub(crate) struct Refused(Vec<String>);

impl Refused {
    /// Adds the result for the member at this index.
    pub(crate) fn note(&mut self, index: usize, name: &str, outcome: Result<(), String>) {
        if let Err(why) = outcome {
            self.0.push(format!("member {} ({}): {why}", index + 1, shortened(name)));
        }
    }

    pub(crate) fn outcome(self) -> Result<(), String> {
        if self.0.is_empty() { Ok(()) } else { Err(self.0.join("; ")) }
    }
}
