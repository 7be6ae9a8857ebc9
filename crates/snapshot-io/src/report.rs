//! Tells the host and its operator how the snapshot is doing.

pub(crate) mod callbacks;
pub(crate) mod metrics;
pub(crate) mod queue;
pub(crate) mod reporter;
