//! What differs between operating systems. Unix and Windows have one file each for every module but
//! `ready`, with the same items.

#[cfg_attr(unix, path = "system/unix/arguments.rs")]
#[cfg_attr(windows, path = "system/windows/arguments.rs")]
pub mod arguments;
#[cfg_attr(unix, path = "system/unix/files.rs")]
#[cfg_attr(windows, path = "system/windows/files.rs")]
pub mod files;
#[cfg_attr(unix, path = "system/unix/growing.rs")]
#[cfg_attr(windows, path = "system/windows/growing.rs")]
pub mod growing;
#[cfg_attr(unix, path = "system/unix/holders.rs")]
#[cfg_attr(windows, path = "system/windows/holders.rs")]
pub(crate) mod holders;
pub(crate) mod ready;
#[cfg_attr(unix, path = "system/unix/signals.rs")]
#[cfg_attr(windows, path = "system/windows/signals.rs")]
pub mod signals;

#[cfg(target_os = "linux")]
pub use holders::answer_if_child;
