//! Finds out from the snapshot of the agent whether it has left its cluster on purpose.
//!
//! Its list shows a leave for less than a second, and at a reboot the guard has ended before. The snapshot shows it in
//! every case, so a restart and a reboot have the same result.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use snapshot_format::Record;

/// Longer lines are not records, and are read in pieces.
const MAX_LINE_BYTES: u64 = 4096;

/// Returns how often the agent has started since its last leave, or `None` if it has not left or has had company since.
///
/// An agent writes its own name at each start. It may never write the names of its company, so a leave before an
/// earlier start says nothing about now.
pub(super) fn starts_since(snapshot: &Path, own: &[u8]) -> io::Result<Option<usize>> {
    match File::open(snapshot) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        file => count_starts(BufReader::new(file?), own),
    }
}

fn count_starts(mut lines: impl BufRead, own: &[u8]) -> io::Result<Option<usize>> {
    let (mut starts, mut line) = (None, Vec::new());
    while lines.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line)? > 0 {
        match line.strip_suffix(b"\n").map(Record::parse) {
            Some(Ok(Record::Leave)) => starts = Some(0),
            Some(Ok(Record::Alive { name, .. })) => {
                starts = starts.filter(|_| name.as_bytes() == own).map(|starts| starts + 1);
            }
            _ => {}
        }
        line.clear();
    }
    Ok(starts)
}

#[cfg(test)]
mod tests {
    use super::count_starts;

    #[test]
    fn a_leave_counts_until_the_agent_has_company() {
        let check = |lines: &[&str], expect| {
            assert_eq!(
                count_starts(lines.concat().as_bytes(), b"c1").unwrap(),
                expect,
                "{lines:?}"
            );
        };
        let (own, other) = ("alive: c1 10.0.0.9:8301\n", "alive: s1 10.0.0.1:8301\n");
        check(&[own, other], None);
        check(&[own, other, "leave"], None);
        check(&[own, other, "leave\n", "clock: 7\n"], Some(0));
        check(&[own, other, "leave\n", own], Some(1));
        check(&["leave\n", own, own], Some(2));
        check(&["leave\n", own, other, "not-alive: s1\n"], None);
    }
}
