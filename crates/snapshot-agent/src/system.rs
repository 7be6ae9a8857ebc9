//! What differs between operating systems. There is a file for each kind of system, with the same items.

#[cfg_attr(unix, path = "system/unix/process.rs")]
#[cfg_attr(windows, path = "system/windows/process.rs")]
pub(crate) mod process;
