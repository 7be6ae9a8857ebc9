//! Finds out from one file which agent it belongs to, which peers the agent would contact, and what is wrong.
//!
//! | question | module |
//! |---|---|
//! | Which agent wrote the file? Serf does not record it, so the path and the log give clues. | `owner` |
//! | Which gossip pool is it of: Consul's LAN or WAN, Nomad's, or plain Serf? | `pool` |
//! | Which of its nodes would the agent dial? | `peers` |
//! | What follows from these three when the agent starts? | `startup` |
//! | Which peers does an unmodified agent lose, although our reader recovers them? | `misread` |
//! | What needs action, and which command fixes it? | `fault` |
//! | Does the file agree with the members that a running agent lists? | `known` |
//! | Who answers at its addresses now? | `probe` |
//! | Is there Raft data beside it, which only `doctor` judges? | `raft_data` |
//!
//! A *fault* is wrong content, such as two names at one address. Damage to the bytes is a *finding* of the reader.
//! `json` has the objects that several commands print.

pub mod fault;
pub mod json;
pub mod known;
pub mod misread;
pub mod owner;
pub mod peers;
pub mod pool;
pub mod probe;
pub mod raft_data;
pub mod startup;
