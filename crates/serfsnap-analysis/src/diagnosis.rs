//! Finds out from a file which agent it belongs to, which peers the agent would contact, and what is wrong.

pub mod fault;
pub mod json;
pub mod known;
pub(crate) mod misread;
pub mod owner;
pub mod peers;
pub mod pool;
pub mod probe;
pub mod raft_data;
pub mod startup;
