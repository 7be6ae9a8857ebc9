//! The nodes that a snapshot recovers, and the changes between two states.

pub mod content;
pub mod difference;
pub mod node_status;
pub mod tracker;
