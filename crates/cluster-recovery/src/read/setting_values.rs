//! Checks the values that count after all files of a configuration are merged. Only those that a plan uses are checked.

use std::net::IpAddr;
use std::time::Duration;

use super::Settings;
use super::directory::base64;
use super::hcl::integer;
use crate::facts::Product::{self, Consul, Nomad};

/// A key, a test of its value, and what the agent needs.
type Rule = (&'static str, fn(&str) -> bool, &'static str);

const KEY: &str = "is not base64, so the key may be cut";
const PORT: &str = "must be at most 65535";
const ABSOLUTE: &str = "must be an absolute path";
const BACKEND: &str = "must be `boltdb` or `wal`";
/// The lowest `server_rejoin_age_max` with which Consul starts.
const MIN_AGE: Duration = Duration::from_secs(6 * 3600);

const OF_CONSUL: &[Rule] = &[
    ("datacenter", is_datacenter, "must consist of letters, digits, `-` and `_`"),
    ("data_dir", |path| !path.is_empty(), "must not be empty"),
    ("node_name", |name| name.is_empty() || !name.trim().is_empty(), "must not be blank"),
    ("encrypt", |key| base64(key).is_some(), KEY),
    ("bind_addr", is_address, "must be one IP address without a port, or a template"),
    ("advertise_addr", is_advertised, "must be one IP address other than 0.0.0.0, or a template"),
    ("bootstrap_expect", |number| !number.starts_with('-'), "must not be negative"),
    ("ports.server", is_port, PORT),
    ("ports.serf_lan", is_port, PORT),
    ("ports.serf_wan", is_port, PORT),
    ("server_rejoin_age_max", is_duration, "must be a duration such as `168h`, without days"),
    ("server_rejoin_age_max", is_long_enough, "must be at least `6h`"),
    // Newer versions have a name for their default, too.
    ("raft_logstore.backend", |name| is_backend(name) || name == "default", BACKEND),
];

const OF_NOMAD: &[Rule] = &[
    ("data_dir", is_absolute, ABSOLUTE),
    ("client.state_dir", is_absolute, ABSOLUTE),
    ("server.encrypt", |key| base64(key).is_some(), KEY),
];

/// The values that Nomad checks only when it opens Raft.
const OF_NOMAD_SERVER: &[Rule] = &[("server.raft_logstore.backend", is_backend, BACKEND)];

impl Settings {
    /// Returns the first value that an agent of this product refuses, with its file and line.
    pub(super) fn wrong_value(&self, product: Product) -> Option<String> {
        let value = |key| product.choose(self.text(key), self.value(Nomad, key));
        let opens_raft = product == Nomad && self.is_server() != Some(false);
        let of_server = OF_NOMAD_SERVER.iter().filter(|_| opens_raft);
        let mut rules = product.choose(OF_CONSUL, OF_NOMAD).iter().chain(of_server);
        let broken = rules.find(|(key, is_valid, _)| value(key).is_some_and(|it| !is_valid(it)));
        let (key, needed) = broken
            .map(|(key, _, needed)| (*key, *needed))
            .or_else(|| self.contradiction().filter(|_| product == Consul))?;
        Some(format!("{}: `{key}` {needed}", self.place(key, value(key)?)?))
    }

    /// Returns a setting of Consul that another one rules out. A setting that is missing may be given by a flag.
    fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        let expected = self.number(Consul, "bootstrap_expect").unwrap_or(0);
        let bootstraps = self.switch(Consul, "bootstrap") == Some(true);
        if self.switch(Consul, "server") == Some(false) && (bootstraps || expected > 0) {
            Some(("server", "must be `true` with `bootstrap` or `bootstrap_expect`"))
        } else if bootstraps && expected > 1 {
            Some(("bootstrap", "must not be `true` with `bootstrap_expect`"))
        } else if self
            .rpc_port(Consul)
            .is_some_and(|port| port > 0 && self.gossip_port(Consul).parse() == Ok(port))
        {
            let key =
                if self.text("ports.server").is_some() { "ports.server" } else { "ports.serf_lan" };
            Some((key, "gives RPC and gossip the same port"))
        } else {
            None
        }
    }
}

fn is_datacenter(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
}

fn is_backend(name: &str) -> bool {
    ["boltdb", "wal"].contains(&name)
}

fn is_port(number: &str) -> bool {
    integer(number).is_none_or(|port| port <= u16::MAX.into())
}

fn is_address(text: &str) -> bool {
    // Older versions of Go accept zeros before a number.
    let is_byte = |part: &str| !part.starts_with('+') && part.parse::<u8>().is_ok();
    let text = text.trim();
    match text.rsplit_once("{{") {
        Some((_, template)) => template.contains("}}"),
        None => {
            text == "[::]"
                || text.parse::<IpAddr>().is_ok()
                || text.split('.').map(is_byte).eq([true; 4])
        }
    }
}

fn is_advertised(text: &str) -> bool {
    let is_any = text.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_unspecified());
    text.is_empty() || (is_address(text) && !is_any)
}

/// Returns whether a text has only the units of Go's durations, and ends with one.
fn is_duration(text: &str) -> bool {
    let mut units = text.split(|c: char| c.is_ascii_digit() || ".+-".contains(c));
    let is_unit = |unit| ["", "ns", "us", "µs", "ms", "s", "m", "h"].contains(&unit);
    text == "0" || (text.ends_with(['s', 'm', 'h']) && units.all(is_unit))
}

fn is_long_enough(text: &str) -> bool {
    duration(text).is_some_and(|age| age >= MIN_AGE)
}

/// Returns the value of a positive duration of Go, which may have a sign, and may begin with its decimal point.
pub(super) fn duration(text: &str) -> Option<Duration> {
    humantime::parse_duration(&format!("0{}", text.trim_start_matches('+'))).ok()
}

/// Returns whether a path is absolute on Unix or on Windows. The facts may be gathered from a copy on the other system.
fn is_absolute(path: &str) -> bool {
    matches!(path.as_bytes(), [b'/', ..] | [b'\\', b'\\', ..] | [_, b':', b'/' | b'\\', ..])
}
