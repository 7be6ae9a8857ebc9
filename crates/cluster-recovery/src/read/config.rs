//! Picks the settings that matter for a recovery from the configuration of an agent.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use super::Settings;
use super::directory::fingerprint;
use super::hcl::integer;
use super::setting_types::switch;
use super::setting_values::duration;
use crate::details::ConfigDetails;
use crate::facts::{Config, Product};
use crate::log::Store;

impl Settings {
    /// Returns the directory in which the agent keeps its Raft data, or would keep it as a server.
    #[must_use]
    pub fn data_dir(&self) -> Option<&str> {
        self.separate_server_dir().or_else(|| self.text("data_dir"))
    }

    /// Returns Nomad's `server.data_dir`, unless that is the default folder `server`, or the agent is no server.
    #[must_use]
    pub fn separate_server_dir(&self) -> Option<&str> {
        let usual = self.text("data_dir").map(|top| Path::new(top).join("server"));
        let own = self.value(Product::Nomad, "server.data_dir")?;
        (usual.as_deref() != Some(Path::new(own)) && self.is_server() != Some(false)).then_some(own)
    }

    /// Returns whether the settings are those of an agent, and more than its services or the file of a package.
    #[must_use]
    pub fn describes_agent(&self) -> bool {
        let has = |keys: &[&str]| keys.iter().any(|key| self.text(key).is_some());
        // A client of Consul needs no setting for its role.
        let of_client = ["node_name", "bind_addr", "advertise_addr", "retry_join"];
        has(&["server", "server.enabled", "client.enabled"])
            || (has(&["data_dir"]) && has(&of_client))
    }

    /// Returns the product, if a setting shows it.
    pub(super) fn product(&self) -> Option<Product> {
        let has = |keys: &[&str]| keys.iter().any(|key| self.text(key).is_some());
        let consul = has(&["server", "node_name"]).then_some(Product::Consul);
        has(&["server.enabled", "client.enabled"]).then_some(Product::Nomad).or(consul)
    }

    /// Returns whether the agent is a server, if a setting says so. A flag may do it instead.
    pub(super) fn is_server(&self) -> Option<bool> {
        self.switch(Product::Nomad, "server.enabled").or(self.switch(Product::Consul, "server"))
    }

    /// Returns the settings that matter for a recovery, as an agent of this product reads them.
    #[must_use]
    pub fn config(&self, product: Product) -> Config {
        // Nomad has most of Consul's settings in its `server` block.
        let own = |key: &str| format!("{}{key}", product.choose("", "server."));
        let is_on = |key: &str| self.switch(product, &own(key)) == Some(true);
        let name = match product {
            Product::Consul => self.value(product, "node_name").map(str::to_owned),
            Product::Nomad => {
                let region = self.value(product, "region").unwrap_or("global");
                self.value(product, "name").map(|name| format!("{name}.{region}"))
            }
        };
        let gossip = self.gossip_address(product);
        // Both products give Raft the host of gossip.
        let rpc =
            gossip.and_then(|gossip| Some(SocketAddr::new(gossip.ip(), self.rpc_port(product)?)));
        let max_age = self.text("server_rejoin_age_max").and_then(duration);
        let (retry_join, mut details) = self.seeds(product, self.details(product));
        let expected = self.value(product, &own("bootstrap_expect"));
        details.bootstrap_expect = if is_on("bootstrap") {
            Some(1)
        } else {
            expected.map_or(Some(0), |text| integer(text)?.try_into().ok())
        };
        Config {
            name,
            id: self.value(product, "node_id").map(str::to_ascii_lowercase),
            rpc_address: rpc.map(|address| address.to_string()),
            gossip_address: gossip.map(|address| address.to_string()),
            retry_join,
            rejoin_after_leave: is_on("rejoin_after_leave"),
            key: self.value(product, &own("encrypt")).and_then(fingerprint),
            bootstraps_alone: details.bootstrap_expect == Some(1),
            max_age_seconds: max_age.map(|age| age.as_secs()),
            details,
        }
    }

    fn details(&self, product: Product) -> ConfigDetails {
        let backend = product.choose("raft_logstore.backend", "server.raft_logstore.backend");
        let store = match self.value(product, backend) {
            Some("boltdb") => Some(Store::Bolt),
            Some("wal") => Some(Store::Wal),
            _ => None,
        };
        let common =
            ConfigDetails { store, refused: self.refusal(product), ..ConfigDetails::default() };
        if product == Product::Nomad {
            let removed = ["retry_join", "start_join", "retry_max", "retry_interval"];
            let removed = removed.into_iter().map(|key| format!("server.{key}"));
            return ConfigDetails {
                removed_settings: removed.filter(|key| self.text(key).is_some()).collect(),
                datacenter: self.value(product, "region").map(Into::into),
                ignores_client_state: self.switch(product, "client.enabled") == Some(false)
                    || self.value(product, "client.state_dir").is_some(),
                ..common
            };
        }
        // No configuration may have the keys of these files.
        let state_files = [
            ("server_metadata.json", &["last_seen_unix"][..]),
            (
                "acl-tokens.json",
                &["agent", "default", "replication", "agent_master", "agent_recovery"],
            ),
        ];
        let has = |keys: &[&str]| keys.iter().any(|key| self.text(key).is_some());
        ConfigDetails {
            datacenter: self.value(product, "datacenter").map(str::to_lowercase),
            ignores_keyrings: self.switch(product, "disable_keyring_file") == Some(true),
            has_no_wan: self.text("ports.serf_wan").is_some_and(|port| port.starts_with('-')),
            state_file: state_files
                .iter()
                .find(|(_, keys)| has(keys))
                .map(|(file, _)| (*file).into()),
            ..common
        }
    }

    /// Returns the advertised gossip address: that in the first key that is set, unless it is a template or a name.
    ///
    /// Consul's `serf_lan` only binds, and `advertise_addr_ipv4` is only for its catalog.
    fn gossip_address(&self, product: Product) -> Option<SocketAddr> {
        let hosts: &[&str] = product.choose(
            &["advertise_addr", "bind_addr"][..],
            &["advertise.serf", "addresses.serf", "bind_addr"],
        );
        let host = hosts.iter().find_map(|key| self.value(product, key))?;
        literal(host, self.gossip_port(product))
    }

    /// Returns the port on which the agent gossips.
    pub(super) fn gossip_port(&self, product: Product) -> &str {
        let port = self.value(product, product.choose("ports.serf_lan", "ports.serf"));
        port.unwrap_or(product.gossip_port())
    }

    /// Returns the port of the address in Raft.
    ///
    /// The host in Nomad's `advertise.rpc` is only for clients, but its port counts for servers too. With
    /// `serf = "10.0.0.1"` and `rpc = "192.0.2.1:5647"` in `advertise`, Raft has the server at 10.0.0.1:5647.
    pub(super) fn rpc_port(&self, product: Product) -> Option<u16> {
        let advertised = self.value(product, "advertise.rpc").filter(|_| product == Product::Nomad);
        let own = advertised
            .filter(|text| text.parse::<IpAddr>().is_err())
            .and_then(|text| text.rsplit_once(':')?.1.parse().ok());
        let port = self.value(product, product.choose("ports.server", "ports.rpc"));
        own.or_else(|| port.unwrap_or(product.rpc_port()).parse().ok())
    }

    /// Returns the IP addresses that the agent joins, and adds to the details what else the lists show.
    ///
    /// Lists grow from file to file, apart from those in `server_join`. An entry without a port has the agent's own.
    fn seeds(&self, product: Product, mut details: ConfigDetails) -> (Vec<String>, ConfigDetails) {
        // Each list for retries is followed by the one for the start.
        let lists = match product {
            Product::Consul => vec![self.list("retry_join"), self.list("start_join")],
            Product::Nomad => vec![
                self.last_list("server.server_join.retry_join"),
                self.last_list("server.server_join.start_join"),
                self.list("server.retry_join"),
                self.list("server.start_join"),
            ],
        };
        let at_start = lists.iter().skip(1).step_by(2).copied().flatten();
        details.start_join = at_start.map(|text| shown(text, self.gossip_port(product))).collect();
        let mut seeds = Vec::new();
        for text in lists.into_iter().flatten() {
            let Some(usual) = literal(text, product.gossip_port()) else {
                details.has_named_seeds = true;
                details.other_seeds.push(without_secrets(text));
                continue;
            };
            let seed = literal(text, self.gossip_port(product)).unwrap_or(usual);
            details.seeds_at_own_port.extend((seed != usual).then_some(seeds.len()));
            seeds.push(seed.to_string());
        }
        let (keys, port): (&[&str], _) = match product {
            Product::Consul => (
                &["retry_join_wan", "start_join_wan", "primary_gateways"],
                self.value(product, "ports.serf_wan").unwrap_or(Product::WAN_PORT),
            ),
            Product::Nomad => {
                (&["client.servers", "client.server_join.retry_join"], product.rpc_port())
            }
        };
        let others = keys.iter().flat_map(|key| self.list(key));
        details.other_seeds.extend(others.map(|text| shown(text, port)));
        (seeds, details)
    }

    /// Returns the value that counts. An empty one unsets a key of Consul; Nomad skips it, and also a 0.
    pub(super) fn value(&self, product: Product, key: &str) -> Option<&str> {
        let mut values = self.list(key).iter().rev().map(String::as_str);
        match product {
            Product::Consul => values.next().filter(|text| !text.is_empty()),
            Product::Nomad => values.find(|text| !matches!(*text, "" | "0")),
        }
    }

    /// Returns a setting that is a whole number.
    pub(super) fn number(&self, product: Product, key: &str) -> Option<i64> {
        integer(self.value(product, key)?)
    }

    /// Returns a boolean setting. No later file can turn off what one of Nomad's files has turned on.
    pub(super) fn switch(&self, product: Product, key: &str) -> Option<bool> {
        let mut values = self.list(key).iter().map(|text| switch(text));
        match product {
            Product::Consul => values.next_back()?,
            Product::Nomad => values.max()?,
        }
    }
}

/// Returns a seed as the facts have it.
fn shown(seed: &str, port: &str) -> String {
    literal(seed, port).map_or_else(|| without_secrets(seed), |seed| seed.to_string())
}

/// Returns a host name as it is, and a description of anything else.
fn without_secrets(seed: &str) -> String {
    let is_name = seed.chars().all(|c| c.is_alphanumeric() || "-_.:[]%".contains(c));
    if is_name { seed } else { "a cloud query or template" }.to_owned()
}

/// Returns `ip:port` for an IP address with or without a port, and `None` for names, templates and `0.0.0.0`.
fn literal(text: &str, port: &str) -> Option<SocketAddr> {
    let bare = || {
        let ip: IpAddr = text.trim_matches(['[', ']']).parse().ok()?;
        Some(SocketAddr::new(ip, port.parse().ok()?))
    };
    text.parse().ok().or_else(bare).filter(|address| !address.ip().is_unspecified())
}
