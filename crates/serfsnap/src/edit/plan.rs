//! The planned contents of a file, and the changes.

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{shown_path, shown_start};
use serfsnap_files::output::time::now;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::{Document, Report};
use snapshot_format::{Lines, Record};

use crate::edit::change::Changes;
use crate::edit::lost_peers::LostPeer;
use crate::edit::original::{Needs, Original};

/// A file before and after an edit.
pub(crate) struct Plan {
    pub(crate) original: Original,
    edited: Edited,
    /// The lost peers that the new file lacks; none if nothing is to be written.
    pub(crate) dropped_peers: Vec<LostPeer>,
    pub(crate) new_bytes: u64,
    pub(crate) new_lines: u64,
}

/// A command that edits a file.
pub(crate) trait Edit {
    /// What the edit needs besides the state that our reader recovers.
    const NEEDS: Needs = Needs { serf_state: false, lowered_clock: false };

    /// Whether a complete last line is kept if only its newline is missing. Otherwise, a note reports that it is
    /// dropped.
    const KEEPS_LAST_LINE: bool = false;

    /// Returns whether the edit can also repair this damaged file. If not, the file is refused, because a rewrite would
    /// hide the damage. This needs Serf's state.
    fn takes_damage(&self, _report: &Report) -> bool {
        false
    }

    /// Makes the change; an error says why this file cannot be changed.
    fn edit(&self, original: &Original) -> Result<Edited, String>;

    /// Applies the edit's arguments to the lost peers, so that no offered `revive` undoes the edit.
    fn edit_lost_peers(&self, _original: &Original, _peers: &mut [LostPeer]) {}

    /// Returns whether there are changes to write.
    fn is_needed(&self, plan: &Plan) -> bool {
        !plan.changes().is_empty()
    }

    /// Summarises the changes, or the planned ones; printed after the path.
    fn heading(&self, plan: &Plan, done: bool) -> String {
        plan.changes().heading(done)
    }

    /// Returns the message for a file that needs no change; printed after the path.
    fn nothing(&self, _plan: &Plan) -> String {
        "nothing to change".to_owned()
    }
}

/// The result of an edit.
#[derive(Default)]
pub(crate) struct Edited {
    /// `None` if the edit itself changes nothing.
    pub(crate) document: Option<Document>,
    /// Additional information for people.
    pub(crate) notes: Vec<String>,
    /// Arguments that match nothing, and so may be mistyped.
    pub(crate) warnings: Vec<String>,
}

impl Plan {
    /// Reads the file and makes the change in memory.
    pub(crate) fn new<E: Edit>(
        edit: &E,
        argument: FileArgument<'_>,
        allow_empty: bool,
    ) -> Result<Self, Failure> {
        let takes_damage = |report: &Report| edit.takes_damage(report);
        let original = Original::read(argument, E::NEEDS, takes_damage)?;
        let mut edited = edit.edit(&original).map_err(|why| Failure::at(argument.path(), why))?;
        take_last_line::<E>(&original, &mut edited);
        let mut plan =
            Self { original, edited, dropped_peers: Vec::new(), new_bytes: 0, new_lines: 0 };
        let is_needed = edit.is_needed(&plan);
        if !allow_empty && is_needed && plan.empties() {
            let path = shown_path(argument.path());
            return Err(Failure::new(format!(
                "{path}: this would remove every node, and the agent would find no peer; --allow-empty writes it anyway"
            )));
        }
        if is_needed {
            let mut peers = LostPeer::dropped(&plan.original, plan.document());
            edit.edit_lost_peers(&plan.original, &mut peers);
            plan.edited.notes.extend(LostPeer::notes(&peers, argument.path()));
            let connects = plan.adds_contacts() || peers.iter().any(|peer| !peer.is_unwanted);
            let condition = plan.original.join_condition.filter(|_| connects);
            plan.edited.notes.extend(condition.map(ToString::to_string));
            plan.dropped_peers = peers;
        }
        let (mut bytes, mut lines) = (0, 0);
        // The time in the seals does not matter, because it always has thirteen digits.
        for batch in plan.document().batches(now()) {
            bytes += batch.len() as u64;
            lines += Lines::new(&batch).count() as u64;
        }
        (plan.new_bytes, plan.new_lines) = (bytes, lines);
        Ok(plan)
    }

    /// Returns whether the file is damaged, or lowers a sealed clock. Only an edit that needs Serf's state knows that.
    pub(crate) fn is_damaged(&self) -> bool {
        self.original.is_damaged()
    }

    /// Returns the new contents of the file.
    pub(crate) fn document(&self) -> &Document {
        self.edited.document.as_ref().unwrap_or(&self.original.document)
    }

    /// Returns whether the edit removes the last alive node, either for our reader or for an unmodified agent.
    fn empties(&self) -> bool {
        let original = &self.original;
        REJOIN_SETTINGS.into_iter().any(|rejoin_after_leave| {
            let readings = [
                original.serf_state(rejoin_after_leave),
                original.document.state(rejoin_after_leave),
            ];
            readings.iter().any(|state| !state.is_empty())
                && self.document().state(rejoin_after_leave).is_empty()
        })
    }

    /// Returns whether an unmodified agent would dial a node at an address that it did not have.
    fn adds_contacts(&self) -> bool {
        REJOIN_SETTINGS.into_iter().any(|it| self.kept(it) < self.document().state(it).len())
    }

    pub(crate) fn report(&self) -> &Report {
        &self.original.report
    }

    pub(crate) fn notes(&self) -> &[String] {
        &self.edited.notes
    }

    pub(crate) fn warnings(&self) -> &[String] {
        &self.edited.warnings
    }

    pub(crate) fn changes(&self) -> Changes<'_> {
        if self.edited.document.is_none() && !self.original.is_damaged() {
            return Changes::default();
        }
        Changes::new(&self.original, self.document())
    }

    pub(crate) fn torn_bytes(&self) -> u64 {
        self.report().torn.as_ref().map_or(0, |torn| torn.end - torn.start)
    }

    /// Returns the number of nodes that stay alive at the same address, as Serf reads both files.
    pub(crate) fn kept(&self, rejoin_after_leave: bool) -> usize {
        let (before, after) = (
            self.original.serf_state(rejoin_after_leave),
            self.document().state(rejoin_after_leave),
        );
        before.alive().filter(|(name, addr)| after.addr_of(*name) == Some(*addr)).count()
    }
}

/// Keeps a complete last line without a newline, or reports that it is dropped, as agents and other commands do.
fn take_last_line<E: Edit>(original: &Original, edited: &mut Edited) {
    let Some(line) = &original.last_line else { return };
    let shown = shown_start(line);
    if !E::KEEPS_LAST_LINE {
        edited.notes.push(format!(
            "the last line has no newline and is dropped: `{shown}`; to keep it, run `serfsnap repair` first"
        ));
        return;
    }
    if let Ok(record) = Record::parse(line) {
        edited.document.get_or_insert_with(|| original.document.clone()).apply(&record);
        edited.notes.push(format!("the last line has no newline, so no agent reads it: `{shown}`"));
    }
}
