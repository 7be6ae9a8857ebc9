//! Statistics that Consul and Nomad return with the same names.

/// The used part of the statistics of a gossip pool.
#[derive(Default, serde::Deserialize)]
pub(crate) struct SerfStats {
    #[serde(default)]
    encrypted: Option<String>,
    #[serde(default)]
    member_time: Option<String>,
}

impl SerfStats {
    /// Returns the Lamport clock of joins and leaves, or `None` if the agent does not say it.
    pub(crate) fn member_time(&self) -> Option<u64> {
        self.member_time.as_deref()?.parse().ok()
    }

    /// Returns whether gossip is encrypted, or `None` if the agent does not say it.
    pub(crate) fn is_encrypted(&self) -> Option<bool> {
        self.encrypted.as_deref()?.parse().ok()
    }
}
