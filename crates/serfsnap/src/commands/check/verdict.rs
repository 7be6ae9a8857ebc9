//! The result of checking a file, and its exit code.

use serfsnap_analysis::diagnosis::known::Overlap;
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_files::failure::{CODE, Failure};
use snapshot_engine::{Clocks, Verdict};

/// The result for a file that could be read.
pub(crate) struct Checked {
    pub(crate) verdict: Verdict,
    pub(crate) alive: u64,
    pub(crate) failed: u64,
    pub(crate) startup: Startup,
    /// Whether the last line is incomplete. Complete lines without a seal do not count.
    pub(crate) torn: bool,
    pub(crate) findings_total: u64,
    pub(crate) bytes: u64,
    pub(crate) clocks: Clocks,
    /// The comparison with the members that the agent knows, if requested.
    pub(crate) held: Option<Overlap>,
    /// Why an operator should act; empty if all is well.
    pub(crate) reasons: Vec<String>,
}

pub(crate) fn exit_code(result: &Result<Checked, Failure>) -> u8 {
    match result {
        Ok(checked) => u8::from(!checked.reasons.is_empty()),
        Err(_) => CODE,
    }
}
