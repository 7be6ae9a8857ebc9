//! Finds out from a file which agent it belongs to, which peers the agent would contact, and what is wrong.

pub(crate) mod json;
pub(crate) mod known;
pub(crate) mod outlook;
pub(crate) mod owner;
pub(crate) mod peers;
pub(crate) mod pool;
pub(crate) mod probe;
pub(crate) mod raft_data;
pub(crate) mod trouble;
