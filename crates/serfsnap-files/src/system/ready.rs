//! The result of waiting for an input and signals.

/// What has happened; nothing after a time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ready {
    /// The input can be read without waiting.
    pub input: bool,
    pub signal: bool,
}
