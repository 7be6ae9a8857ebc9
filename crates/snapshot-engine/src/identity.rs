//! The cluster and the node that own a file.

use alloc::boxed::Box;

use snapshot_format::{InvalidText, Name, Text};

/// The cluster and the node that own a file, if the host names them.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Identity {
    cluster: Option<Box<[u8]>>,
    node: Option<Box<[u8]>>,
}

impl Identity {
    /// Maximum length of a name in the file, in bytes. Both names and the format line fit one batch.
    pub const MAX_LEN: usize = snapshot_format::MAX_NAME;

    /// Creates an identity. Empty names count as absent, and longer ones are cut to [`MAX_LEN`](Self::MAX_LEN).
    ///
    /// # Errors
    /// [`InvalidText`] if a name contains a newline.
    pub fn new(cluster: Option<&[u8]>, node: Option<&[u8]>) -> Result<Self, InvalidText> {
        let kept = |text: &[u8]| Box::from(&text[..text.len().min(Self::MAX_LEN)]);
        let given = |text: Option<&[u8]>| {
            text.filter(|text| !text.is_empty())
                .map(|text| Text::new(text).map(|_| kept(text)))
                .transpose()
        };
        Ok(Self { cluster: given(cluster)?, node: given(node)? })
    }

    /// Creates the identity of a node from text or bytes.
    ///
    /// ```
    /// # use snapshot_engine::Identity;
    /// let identity = Identity::of_node("web-1")?.in_cluster("prod")?;
    /// assert_eq!(identity, Identity::new(Some(b"prod"), Some(b"web-1"))?);
    /// # Ok::<(), snapshot_format::InvalidText>(())
    /// ```
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn of_node(name: impl AsRef<[u8]>) -> Result<Self, InvalidText> {
        Self::new(None, Some(name.as_ref()))
    }

    /// Returns this identity with the name of its cluster.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn in_cluster(self, cluster: impl AsRef<[u8]>) -> Result<Self, InvalidText> {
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
