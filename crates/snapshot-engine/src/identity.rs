//! The cluster and the node that own a file.

use alloc::boxed::Box;

use snapshot_format::{InvalidText, Name, Text};

/// The cluster and the node that own a file, if the host names them.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Identity {
    cluster: Option<Box<[u8]>>,
    node: Option<Box<[u8]>>,
}

/// Why names are no [`Identity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidIdentity {
    /// The name of the node is empty, as from a variable that is not set.
    #[error("the name of the node is empty; set it")]
    EmptyNode,
    /// The name of the cluster is empty, as from a variable that is not set.
    #[error("the name of the cluster is empty; set it, or name no cluster")]
    EmptyCluster,
    /// A name contains a newline.
    #[error(transparent)]
    Text(#[from] InvalidText),
}

/// Gives the kind `InvalidInput`, and keeps the error inside.
#[cfg(feature = "std")]
impl From<InvalidIdentity> for std::io::Error {
    fn from(error: InvalidIdentity) -> Self {
        Self::new(std::io::ErrorKind::InvalidInput, error)
    }
}

impl Identity {
    /// Maximum length of a name in the file, in bytes. Both names and the format line fit one batch.
    pub const MAX_LEN: usize = snapshot_format::MAX_NAME;

    /// Creates an identity. Longer names are cut to [`MAX_LEN`](Self::MAX_LEN).
    ///
    /// # Errors
    /// [`InvalidIdentity`] if a name is empty or contains a newline.
    pub fn new(cluster: Option<&[u8]>, node: Option<&[u8]>) -> Result<Self, InvalidIdentity> {
        let kept = |name: &[u8], if_empty| match Text::new(name)? {
            _ if name.is_empty() => Err(if_empty),
            _ => Ok(Box::from(&name[..name.len().min(Self::MAX_LEN)])),
        };
        Ok(Self {
            cluster: cluster.map(|name| kept(name, InvalidIdentity::EmptyCluster)).transpose()?,
            node: node.map(|name| kept(name, InvalidIdentity::EmptyNode)).transpose()?,
        })
    }

    /// Creates the identity of a node from text or bytes.
    ///
    /// ```
    /// # use snapshot_engine::Identity;
    /// let identity = Identity::of_node("web-1")?.in_cluster("prod")?;
    /// assert_eq!(identity, Identity::new(Some(b"prod"), Some(b"web-1"))?);
    /// # Ok::<(), snapshot_engine::InvalidIdentity>(())
    /// ```
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn of_node(name: impl AsRef<[u8]>) -> Result<Self, InvalidIdentity> {
        Self::new(None, Some(name.as_ref()))
    }

    /// Returns this identity with the name of its cluster.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn in_cluster(self, cluster: impl AsRef<[u8]>) -> Result<Self, InvalidIdentity> {
        Self::new(Some(cluster.as_ref()), self.node().map(|name| name.as_bytes()))
    }

    /// Returns the name of the cluster.
    #[must_use]
    pub fn cluster(&self) -> Option<Text<'_>> {
        self.cluster.as_deref().and_then(|id| Text::new(id).ok())
    }

    /// Returns the name of the owner.
    #[must_use]
    pub fn node(&self) -> Option<Name<'_>> {
        self.node.as_deref().and_then(|name| Name::new(name).ok())
    }
}
