//! The evidence for the owner of a file.

/// The evidence for the owner of a file, the most reliable first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum By {
    /// NODE=PATH on the command line.
    Argument,
    /// The `#@node` line of the file.
    File,
    /// A component of its path is the name of a node.
    Path,
    /// A component of its path is the address of a node.
    Address,
    /// The agent recorded itself first after each start.
    Log,
    /// A part of a component of its path is the name of exactly one node.
    PartOfPath,
    /// The file has no other node.
    Only,
    /// None: the owner is unknown, and the name of the file is shown instead.
    FileName,
}

impl By {
    /// Returns the word in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Argument => "argument",
            Self::File => "file",
            Self::Path => "path",
            Self::Address => "address",
            Self::Log => "log",
            Self::PartOfPath => "part-of-path",
            Self::Only => "only-node",
            Self::FileName => "file-name",
        }
    }

    /// Returns the explanation after "owner NAME, ".
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Argument => "as given",
            Self::File => "named in the file",
            Self::Path | Self::PartOfPath => "by its path",
            Self::Address => "by the address in its path",
            Self::Log => "which recorded itself first",
            Self::Only => "the only node in it",
            Self::FileName => "unknown",
        }
    }
}
