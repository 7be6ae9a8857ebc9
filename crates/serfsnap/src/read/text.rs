//! Reads lists that people type, save or pipe into the tool.
//!
//! Each step has its own module: [`source`] reads bytes, [`encoding`] decodes them, [`stream`] splits the text into
//! lines and JSON documents, and modules such as [`members`] and [`names`] interpret them.
//! Pipes can stay open, because each document is processed as soon as it is complete.

pub(crate) mod cells;
pub(crate) mod encoding;
mod file;
mod json;
pub(crate) mod list;
pub(crate) mod members;
pub(crate) mod names;
pub(crate) mod pasted;
pub(crate) mod source;
pub(crate) mod stdin;
pub(crate) mod stream;
mod unique_keys;
pub(crate) mod units;
