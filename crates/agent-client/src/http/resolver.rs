//! Decides which addresses a client may contact.

use std::io;

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::NextTimeout;

use super::OptionsError;
use crate::secrets::is_local;

/// Resolves every URL to the addresses of one host, so that no other can be contacted.
#[derive(Debug)]
pub(super) struct OneHost {
    uri: Uri,
    resolver: DefaultResolver,
    is_only_local: bool,
}

impl OneHost {
    pub(super) fn new(uri: Uri) -> Self {
        Self { uri, resolver: DefaultResolver::default(), is_only_local: false }
    }

    /// Leaves out the addresses of other machines. A name can change its addresses, so each request checks them.
    pub(super) fn only_local(self) -> Self {
        Self { is_only_local: true, ..self }
    }
}

impl Resolver for OneHost {
    fn resolve(
        &self,
        _uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let all = self.resolver.resolve(&self.uri, config, timeout)?;
        let mut allowed = self.empty();
        for addr in all.iter().filter(|addr| !self.is_only_local || is_local(**addr)) {
            allowed.push(*addr);
        }
        if allowed.is_empty() {
            return Err(io::Error::other(OptionsError::PlainText).into());
        }
        Ok(allowed)
    }
}
