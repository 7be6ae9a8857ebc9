//! Reads snapshots by the rules of an agent, and lists that people write.

pub(crate) mod archive;
pub(crate) mod blocks;
pub(crate) mod file_type;
pub(crate) mod from_end;
pub(crate) mod gossip;
pub(crate) mod input;
pub(crate) mod last_line;
pub(crate) mod limits;
pub(crate) mod locate;
pub(crate) mod names;
pub(crate) mod reading;
pub(crate) mod rules;
pub(crate) mod self_records;
pub(crate) mod serf_crate;
pub(crate) mod subject;
pub(crate) mod text;
pub(crate) mod typos;
