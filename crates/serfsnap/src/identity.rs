//! The flags `--cluster` and `--node` of the commands that write a new snapshot.

use std::ffi::OsString;

use serfsnap_files::failure::Failure;
use snapshot_engine::Identity;

/// Returns the identity that --cluster and --node give.
pub(crate) fn identity(
    cluster: Option<&OsString>,
    node: Option<&OsString>,
) -> Result<Identity, Failure> {
    let identity = Identity::new(given("--cluster", cluster)?, given("--node", node)?);
    identity.map_err(|error| Failure::new(error).context("--cluster or --node"))
}

/// Checks the bytes of an identity: the engine would cut a long one, and does not know the flag of an empty one.
fn given<'a>(option: &str, value: Option<&'a OsString>) -> Result<Option<&'a [u8]>, Failure> {
    let Some(value) = value else { return Ok(None) };
    match value.len() {
        0 => Err(Failure::new(format!("{option} is empty; leave it out, or set it"))),
        len if len > Identity::MAX_LEN => Err(Failure::new(format!(
            "{option} has {len} bytes; the maximum is {}",
            Identity::MAX_LEN
        ))),
        _ => Ok(Some(value.as_encoded_bytes())),
    }
}
