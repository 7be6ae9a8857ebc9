//! The nodes that can be the owner of a file.

use snapshot_engine::State;
use snapshot_format::Name;

/// The nodes that can be the owner of a file.
///
/// A failed node has an empty address, because its address in the file is outdated.
pub trait Members {
    fn all(&self) -> impl Iterator<Item = Member<'_>>;

    /// Returns the address of the node with exactly this name.
    fn addr_of(&self, name: &[u8]) -> Option<&[u8]>;
}

/// The name and address of a node.
pub(crate) type Member<'a> = (&'a [u8], &'a [u8]);

/// The nodes of a file under each setting of `rejoin_after_leave`.
pub struct States<'a>(pub Vec<&'a State>);

impl Members for States<'_> {
    fn all(&self) -> impl Iterator<Item = Member<'_>> {
        self.0.iter().flat_map(|state| {
            let alive = state.alive().map(|(name, addr)| (name.as_bytes(), addr.as_bytes()));
            alive.chain(state.failed().map(|(name, ..)| (name.as_bytes(), &b""[..])))
        })
    }

    fn addr_of(&self, name: &[u8]) -> Option<&[u8]> {
        let name = Name::new(name).ok()?;
        let alive = self.0.iter().find_map(|state| state.addr_of(name));
        let has_failed = |state: &&State| state.failed().any(|(failed, ..)| failed == name);
        let failed = || self.0.iter().any(has_failed).then_some(&b""[..]);
        alive.map(|addr| addr.as_bytes()).or_else(failed)
    }
}
