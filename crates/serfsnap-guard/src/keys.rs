//! The gossip keys and the label, with which the guard asks gossip ports as its agent would.

use std::path::PathBuf;
use std::sync::Mutex;

use agent_client::gossip::{Client, Keyring};
use cluster_guard::Encryption;
use cluster_recovery::read::Settings;
use serfsnap_files::failure::Failure;
use serfsnap_files::gossip::labelled;

use super::agent_info::AgentInfo;
use super::connection::ANSWER_TIMEOUT;
use super::sync::lock;

/// Where the keys come from. They are read for each use, because operators add and replace them while guards run.
pub(crate) struct Keys {
    /// The file of `--keyring`.
    given: Option<PathBuf>,
    /// The key in the configuration, for an agent that keeps no keyring file.
    configured: Mutex<Option<String>>,
    labelled: Client,
}

impl Keys {
    pub(crate) fn new(
        given: Option<PathBuf>,
        label: &str,
        config: Option<&Settings>,
    ) -> Result<Self, Failure> {
        if let Some(path) = &given {
            Keyring::read_file(path).map_err(Failure::new)?;
        }
        let labelled = labelled(label)?.timeout(ANSWER_TIMEOUT);
        let keys = Self { given, configured: Mutex::default(), labelled };
        keys.configure(config);
        Ok(keys)
    }

    /// Takes the key of this configuration.
    pub(crate) fn configure(&self, config: Option<&Settings>) {
        let key =
            config.and_then(|config| config.text("server.encrypt").or(config.text("encrypt")));
        *lock(&self.configured) = key.filter(|key| !key.is_empty()).map(str::to_owned);
    }

    pub(crate) fn encryption(&self, info: &AgentInfo) -> Encryption {
        match self.read(info) {
            Ok(None) => Encryption::Off,
            Ok(Some(_)) => Encryption::On,
            Err(_) => Encryption::KeyMissing,
        }
    }

    /// Returns a client that encrypts as the agent does.
    pub(crate) fn client(&self, info: &AgentInfo) -> Result<Client, Failure> {
        let gossip = &info.gossip;
        let client = self.labelled.clone().keyring(self.read(info)?.unwrap_or_default());
        // An agent that sends without encryption also answers so.
        let accepts = gossip.accepts_unencrypted || gossip.sends_unencrypted;
        Ok(client.send_unencrypted(gossip.sends_unencrypted).accept_unencrypted(accepts))
    }

    /// Returns the keys, or `None` if gossip is not encrypted.
    fn read(&self, info: &AgentInfo) -> Result<Option<Keyring>, Failure> {
        if self.given.is_none() && info.is_encrypted == Some(false) {
            return Ok(None);
        }
        let own = info.keyring.as_ref();
        let existing = own.filter(|path| path.try_exists().unwrap_or(true));
        let configured = lock(&self.configured).clone();
        let read = match (self.given.as_ref().or(existing), configured, own) {
            (Some(path), ..) => Keyring::read_file(path),
            (None, Some(key), _) => Keyring::new([key]),
            _ if info.is_encrypted.is_none() => return Ok(None),
            (None, None, Some(path)) => Keyring::read_file(path),
            (None, None, None) => return Err(Failure::new(missing(""))),
        };
        read.map(Some).map_err(|error| {
            let words = missing(&format!("{error}; "));
            Failure::new(error).in_other_words(words)
        })
    }
}

fn missing(cause: &str) -> String {
    format!(
        "gossip is encrypted: {cause}let this user read the keyring of the agent, or give it with --keyring; until then, \
         nodes are recorded but not joined"
    )
}
