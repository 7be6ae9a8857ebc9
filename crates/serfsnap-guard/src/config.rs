//! Finds the API and the certificates of an agent in its configuration.
//!
//! Tokens are never taken from it: the agent's own tokens have more rights than a guard needs.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

use agent_client::http::Options;
use cluster_recovery::Product;
use cluster_recovery::read::Settings;
use serfsnap_files::failure::Failure;
use serfsnap_files::layout::{CONSUL_API_PORT, NOMAD_API_PORT, usual_configs};

/// The configuration of the guarded agent.
pub(crate) struct Config {
    product: Product,
    settings: Settings,
}

/// A port of the agent that can have certificates of its own.
#[derive(Clone, Copy)]
enum Port {
    Https,
    Rpc,
}

impl Config {
    /// Reads the arguments of `--config`.
    pub(crate) fn read(product: Product, paths: &[PathBuf]) -> Result<Self, Failure> {
        let settings = whole_settings(product, paths)?;
        if settings.is_empty() {
            let advice = "name the files of the agent, or their folder";
            return Err(Failure::new("--config: found no setting").advice(advice));
        }
        Ok(Self { product, settings })
    }

    /// Reads the first of the usual places that has settings.
    pub(crate) fn find(product: Product) -> Result<Option<Self>, Failure> {
        for path in usual_configs(product) {
            let settings = whole_settings(product, &[path.into()])?;
            if !settings.is_empty() {
                return Ok(Some(Self { product, settings }));
            }
        }
        Ok(None)
    }

    pub(crate) const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the address of the API. Of Consul's two, that is the one without TLS, unless `prefers_https` is set.
    ///
    /// An error says why the address is unknown, and what to do.
    pub(crate) fn address(&self, prefers_https: bool) -> Result<String, String> {
        let (scheme, port, keys) = match self.product {
            Product::Consul => {
                match (self.port("ports.http", CONSUL_API_PORT), self.port("ports.https", 0)) {
                    (Some(port), https) if !prefers_https || https.is_none() => {
                        ("http", port, ["addresses.http", "client_addr"])
                    }
                    (_, Some(port)) => ("https", port, ["addresses.https", "client_addr"]),
                    _ => return Err(NO_API.to_owned()),
                }
            }
            _ => (
                if self.is_on("tls.http") { "https" } else { "http" },
                self.port("ports.http", NOMAD_API_PORT).ok_or(NO_API)?,
                ["addresses.http", "bind_addr"],
            ),
        };
        let found = keys.into_iter().find_map(|key| Some((key, self.text(key)?)));
        let (key, hosts) = found.unwrap_or((keys[1], "127.0.0.1"));
        url(scheme, hosts, port).ok_or_else(|| {
            let flag = if self.product == Product::Consul { "--consul" } else { "--nomad" };
            format!(
                "the guard cannot evaluate `{key} = {hosts:?}` in the agent's configuration: give the address, as in \
                 `{flag} {scheme}://ADDR:{port} --config PATH`"
            )
        })
    }

    /// Returns the certificates for the API of the agent.
    pub(crate) fn for_api(&self) -> Options {
        let is_required = match self.product {
            Product::Consul => {
                is_true(self.tls(Port::Https, "verify_incoming"))
                    || self.is_on("verify_incoming_https")
            }
            _ => self.is_on("tls.verify_https_client"),
        };
        // Often only the agent may read its key, so it is left alone if the API does not ask for it.
        self.certificates(Port::Https, is_required)
    }

    /// Returns the certificates with which the agent itself talks to servers.
    pub(crate) fn for_servers(&self) -> Options {
        let options = self.certificates(Port::Rpc, true);
        let Some(domain) = self.text("domain") else { return options };
        let datacenter = self.text("datacenter").unwrap_or("dc1");
        options.server_name(format!("server.{datacenter}.{}", domain.trim_end_matches('.')))
    }

    fn certificates(&self, port: Port, with_key: bool) -> Options {
        let mut options = Options::new("");
        if let Some(path) = self.tls(port, "ca_file") {
            options = options.ca_file(path);
        }
        if let Some(path) = self.tls(port, "ca_path") {
            options = options.ca_path(path);
        }
        let Some(cert) = self.tls(port, "cert_file") else { return options };
        if let Some(key) = self.tls(port, "key_file").filter(|_| with_key) {
            options = options.client_cert(cert, key);
        }
        options.server_name_from(cert)
    }

    /// Returns a setting of TLS. Since 1.12, Consul has a block for each port, and one with defaults.
    fn tls(&self, port: Port, name: &str) -> Option<&str> {
        let blocks: &[&str] = match (self.product, port) {
            (Product::Consul, Port::Https) => &["tls.https.", "tls.defaults.", ""],
            (Product::Consul, Port::Rpc) => &["tls.internal_rpc.", "tls.defaults.", ""],
            _ if self.is_on("tls.http") || self.is_on("tls.rpc") => &["tls."],
            _ => &[],
        };
        blocks.iter().find_map(|block| self.text(&format!("{block}{name}")))
    }

    /// Returns a port, or `None` if it is switched off.
    fn port(&self, key: &str, default: u16) -> Option<u16> {
        self.text(key).map_or(Some(default), |text| text.parse().ok()).filter(|port| *port > 0)
    }

    fn is_on(&self, key: &str) -> bool {
        is_true(self.text(key))
    }

    fn text(&self, key: &str) -> Option<&str> {
        self.settings.text(key).filter(|text| !text.is_empty())
    }
}

const NO_API: &str = "the agent's configuration switches its HTTP API off: set `ports.http`, because the guard needs it";

/// Returns whether a setting is true. HCL also reads numbers and strings as booleans, in the spellings of Go.
pub(crate) fn is_true(setting: Option<&str>) -> bool {
    matches!(setting, Some("true" | "True" | "TRUE" | "t" | "T" | "1"))
}

/// Returns the URL for one host of a list with spaces, or `None` if all are templates. Loopback is preferred.
fn url(scheme: &str, hosts: &str, port: u16) -> Option<String> {
    // A loop or a condition spans several pairs of braces, so nothing between the outer ones is certain.
    let before = hosts.split_once("{{").map_or(hosts, |(before, _)| {
        before.trim_end_matches(|character: char| !character.is_whitespace())
    });
    let after = hosts.rsplit_once("}}").map_or("", |(_, after)| {
        after.trim_start_matches(|character: char| !character.is_whitespace())
    });
    let urls = before.split_whitespace().chain(after.split_whitespace()).filter_map(|host| {
        if host.starts_with("unix://") {
            // The client has no TLS for sockets. The RPC ports of servers do not depend on this address.
            return (scheme == "http").then(|| (1, host.to_owned()));
        }
        let Ok(ip) = host.trim_matches(['[', ']']).parse() else {
            return Some((2, format!("{scheme}://{host}:{port}")));
        };
        let ip: IpAddr = match ip {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
            ip => ip,
        };
        let rank = if ip.is_loopback() { 0 } else { 2 };
        Some((rank, format!("{scheme}://{}", std::net::SocketAddr::new(ip, port))))
    });
    urls.min_by_key(|(rank, _)| *rank).map(|(_, url)| url)
}

/// Reads a configuration, unless a file is cut, as it is while another program writes it.
fn whole_settings(product: Product, paths: &[PathBuf]) -> Result<Settings, Failure> {
    let settings = Settings::read(paths).map_err(Failure::new)?;
    match settings.partial_file(product) {
        Some(fault) => Err(Failure::new(fault.to_owned())),
        None => Ok(settings),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_is_that_of_the_configuration() {
        let address = |product, text: &str, prefers_https| {
            let mut settings = Settings::default();
            settings.add("a.hcl".as_ref(), text.as_bytes()).unwrap();
            Config { product, settings }.address(prefers_https).unwrap_or_else(|why| why)
        };
        let check = |product, text: &str, expect: &str| {
            let found = address(product, text, false);
            assert!(found.starts_with(expect), "{text}: {found}");
        };
        let consul = |text, expect| check(Product::Consul, text, expect);
        consul("bind_addr = \"10.0.0.1\"", "http://127.0.0.1:8500");
        consul("client_addr = \"0.0.0.0\" ports { http = 80 }", "http://127.0.0.1:80");
        consul("client_addr = \"[::]\"", "http://[::1]:8500");
        consul("client_addr = \"10.0.0.1 127.0.0.2\"", "http://127.0.0.2:8500");
        consul("client_addr = \"10.0.0.1\" addresses { http = \"unix:///a\" }", "unix:///a");
        consul("ports { http = -1, https = 8501 }", "https://127.0.0.1:8501");
        consul("ports { http = -1, https = 1 } addresses { https = \"::2\" }", "https://[::2]:1");
        consul("ports { http = -1 }", "the agent's configuration switches its HTTP API off");
        consul("client_addr = \"{{ GetPrivateIP }} 10.0.0.1\"", "http://10.0.0.1:8500");
        consul("client_addr = \"unix://{{ a }}/b\"", "the guard cannot evaluate `client_addr = ");
        let both = "ports { https = 8501 }";
        consul(both, "http://127.0.0.1:8500");
        assert_eq!(address(Product::Consul, both, true), "https://127.0.0.1:8501");

        let nomad = |text, expect| check(Product::Nomad, text, expect);
        nomad("consul { address = \"10.0.0.1:8500\" }", "http://127.0.0.1:4646");
        nomad("bind_addr = \"10.0.0.1\" tls { http = true }", "https://10.0.0.1:4646");
        nomad("tls { http = \"True\" }", "https://127.0.0.1:4646");
        nomad("tls { http = 1 }", "https://127.0.0.1:4646");
        nomad("tls { http = 0 }", "http://127.0.0.1:4646");
        nomad("bind_addr = \"a\" addresses { http = \"b\" } ports { http = 1 }", "http://b:1");
        nomad("bind_addr = \"{{ GetPrivateIP }}\"", "the guard cannot evaluate `bind_addr = ");
    }
}
