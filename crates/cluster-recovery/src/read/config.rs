//! Picks the settings that matter for a recovery from the configuration of an agent.

use std::net::{IpAddr, SocketAddr};

use super::Settings;
use super::directory::fingerprint;
use crate::facts::{Config, Product};

impl Settings {
    /// Returns the directory in which the agent keeps its Raft data, or would keep it as a server.
    #[must_use]
    pub fn data_dir(&self) -> Option<&str> {
        self.text("server.data_dir").or_else(|| self.text("data_dir"))
    }

    /// Returns the product, if a setting shows it.
    pub(super) fn product(&self) -> Option<Product> {
        let has = |keys: &[&str]| keys.iter().any(|key| self.text(key).is_some());
        let consul = has(&["server", "node_name"]).then_some(Product::Consul);
        has(&["server.enabled", "client.enabled"]).then_some(Product::Nomad).or(consul)
    }

    /// Returns whether the agent is a server, if a setting says so. A flag may do it instead.
    pub(super) fn is_server(&self) -> Option<bool> {
        self.text("server.enabled").or_else(|| self.text("server")).map(|text| text == "true")
    }

    /// Returns the settings that matter for a recovery, as an agent of this product reads them.
    #[must_use]
    pub fn config(&self, product: Product) -> Config {
        // Nomad has most of Consul's settings in its `server` block.
        let own = |key: &str| self.text(&format!("{}{key}", product.choose("", "server.")));
        let consul: &[&str] = &["retry_join", "start_join"];
        let nomad: &[&str] = &[
            "server.server_join.retry_join",
            "server.server_join.start_join",
            "server.retry_join",
            "server.start_join",
        ];
        let seeds = product.choose(consul, nomad).iter().flat_map(|key| self.list(key));
        let (name, rpc_address, gossip_address) = match product {
            Product::Consul => {
                let hosts = ["advertise_addr", "advertise_addr_ipv4", "bind_addr"];
                (
                    self.text("node_name").map(str::to_owned),
                    self.address(hosts, "ports.server", product.rpc_port()),
                    self.address(hosts, "ports.serf_lan", product.gossip_port()),
                )
            }
            Product::Nomad => {
                let region = self.text("region").unwrap_or("global");
                let rpc = ["advertise.rpc", "addresses.rpc", "bind_addr"];
                let gossip = ["advertise.serf", "addresses.serf", "bind_addr"];
                (
                    self.text("name").map(|name| format!("{name}.{region}")),
                    self.address(rpc, "ports.rpc", product.rpc_port()),
                    self.address(gossip, "ports.serf", product.gossip_port()),
                )
            }
        };
        let max_age = self.text("server_rejoin_age_max").map(humantime::parse_duration);
        Config {
            name,
            id: self.text("node_id").filter(|id| !id.is_empty()).map(str::to_ascii_lowercase),
            rpc_address,
            gossip_address,
            retry_join: seeds.filter_map(|seed| literal(seed, product.gossip_port())).collect(),
            rejoin_after_leave: own("rejoin_after_leave") == Some("true"),
            key: own("encrypt").and_then(fingerprint),
            bootstraps_alone: own("bootstrap") == Some("true")
                || own("bootstrap_expect") == Some("1"),
            max_age_seconds: max_age.and_then(Result::ok).map(|age| age.as_secs()),
        }
    }

    /// Returns the address in the first of the keys that is set. If that is a template, later keys do not count.
    fn address(&self, keys: [&str; 3], port_key: &str, port: &str) -> Option<String> {
        let text = keys.iter().find_map(|key| self.text(key).filter(|text| !text.is_empty()))?;
        literal(text, self.text(port_key).unwrap_or(port))
    }
}

/// Returns `ip:port` for an IP address with or without a port, and `None` for names, templates and `0.0.0.0`.
fn literal(text: &str, port: &str) -> Option<String> {
    let bare = || {
        let ip: IpAddr = text.trim_matches(['[', ']']).parse().ok()?;
        Some(SocketAddr::new(ip, port.parse().ok()?))
    };
    let address = text.parse().ok().or_else(bare)?;
    (!address.ip().is_unspecified()).then(|| address.to_string())
}
