//! TLS, ACLs and gossip encryption for a cluster, with a CA, a token and a key of its own.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use serde_json::json;

use super::Cluster;
use crate::{Product, daemon, wait_until};

impl Cluster {
    /// Requires certificates for Raft and RPC, and a token for requests. Call it before [`form`](Self::form).
    ///
    /// The HTTP API stays without TLS. The certificates are outside the data directories.
    pub fn secure(&mut self) {
        let product = self.agents[0].product;
        let [ca, cert, key] = self.create_certificates();
        let token = token(1);
        self.configure(&match product {
            Product::Consul => json!({
                "ca_file": ca,
                "cert_file": cert,
                "key_file": key,
                "verify_incoming_rpc": true,
                "verify_outgoing": true,
                "verify_server_hostname": true,
                "primary_datacenter": "dc1",
                // `agent_master` lets an agent join while there is no leader.
                "acl": {
                    "enabled": true,
                    "default_policy": "deny",
                    "tokens": { "master": token, "agent_master": token, "agent": token },
                },
            }),
            Product::Nomad => json!({
                "tls": { "rpc": true, "verify_server_hostname": true, "ca_file": ca, "cert_file": cert, "key_file": key },
                "acl": { "enabled": true },
            }),
        });
        self.agents.iter_mut().for_each(|agent| agent.token = Some(token.clone()));
    }

    /// Creates a CA and a certificate for the servers. Returns the files of the CA, the certificate and its key.
    pub fn create_certificates(&self) -> [PathBuf; 3] {
        let product = self.agents[0].product;
        self.tls(&["ca", "create"]);
        self.tls(&["cert", "create", "-server"]);
        let ca = format!("{}-agent-ca", product.program());
        let server = product.choose("dc1-server-consul-0", "global-server-nomad");
        [&ca, server, &format!("{server}-key")].map(|name| self.root().join(format!("{name}.pem")))
    }

    /// Runs the command `tls` of the product, which writes its files beside the data directories.
    pub fn tls(&self, arguments: &[&str]) {
        let mut command = daemon::client(self.agents[0].release.program());
        let output = command.arg("tls").args(arguments).current_dir(self.root()).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }

    /// Gives all agents the same new gossip key for their next start.
    pub fn encrypt(&mut self) {
        let settings = json!({ "encrypt": gossip_key() });
        self.agents.iter_mut().for_each(|agent| agent.configure_server(&settings));
    }

    /// Makes the token of the agents the first one of Nomad. Consul takes it from the configuration.
    #[track_caller]
    pub(super) fn bootstrap_acls(&self) {
        let first = &self.agents[0];
        let (Product::Nomad, Some(token)) = (first.product, &first.token) else { return };
        let secret = json!({ "BootstrapSecret": token }).to_string();
        wait_until("Nomad accepts its first token", || {
            first.request("POST", "/v1/acl/bootstrap", &secret).is_ok()
                && first.ask("GET", "/v1/acl/tokens").is_some()
        });
    }
}

/// Returns the ACL token of this number, which no other test program has.
pub fn token(number: u8) -> String {
    format!("{number:08}-0000-4000-8000-{:012}", std::process::id())
}

/// Returns 32 bytes in base64, which no other call returns, also in other test programs.
pub fn gossip_key() -> String {
    static KEYS: AtomicU32 = AtomicU32::new(0);
    format!("{:021}{:021}A=", KEYS.fetch_add(1, Ordering::Relaxed), std::process::id())
}
