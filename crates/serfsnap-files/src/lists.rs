//! Reads lists that people type, save or pipe into the tool.
//!
//! Each step has its own module: [`source`] reads bytes, `encoding` decodes them, [`stream`] splits the text into
//! lines and JSON documents, and modules such as [`members`] and [`names`] interpret them.
//! Pipes can stay open, because each document is processed as soon as it is complete.

pub mod address_map;
pub(crate) mod cells;
pub(crate) mod encoding;
pub mod facts;
mod file;
mod json;
pub mod list;
pub mod members;
pub mod names;
pub(crate) mod pasted;
pub mod source;
pub mod stdin;
pub mod stream;
mod unique_keys;
pub mod units;
pub mod yaml;
