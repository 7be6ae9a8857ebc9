//! TLS and ACLs for a cluster, with a CA and a token of its own.

use serde_json::json;

use super::Cluster;
use crate::{Product, daemon, wait_until};

impl Cluster {
    /// Requires certificates for Raft and RPC, and a token for requests. Call it before [`form`](Self::form).
    ///
    /// The HTTP API stays without TLS. The certificates are outside the data directories.
    pub fn secure(&mut self) {
        let product = self.agents[0].product;
        for arguments in [&["tls", "ca", "create"][..], &["tls", "cert", "create", "-server"]] {
            let mut command = daemon::client(self.agents[0].release.program());
            let output = command.args(arguments).current_dir(self.root()).output().unwrap();
            assert!(output.status.success(), "{arguments:?}: {output:?}");
        }
        let ca = format!("{}-agent-ca", product.program());
        let server = product.choose("dc1-server-consul-0", "global-server-nomad");
        let files = [&ca, server, &format!("{server}-key")];
        let [ca, cert, key] = files.map(|name| self.root().join(format!("{name}.pem")));
        let token = format!("00000001-0000-4000-8000-{:012}", std::process::id());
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

    /// Makes the token of the agents the first one of Nomad. Consul takes it from the configuration.
    #[track_caller]
    pub fn bootstrap_acls(&self) {
        let first = &self.agents[0];
        let (Product::Nomad, Some(token)) = (first.product, &first.token) else { return };
        let secret = json!({ "BootstrapSecret": token }).to_string();
        wait_until("Nomad accepts its first token", || {
            first.request("POST", "/v1/acl/bootstrap", &secret).is_ok()
                && first.ask("GET", "/v1/acl/tokens").is_some()
        });
    }
}
