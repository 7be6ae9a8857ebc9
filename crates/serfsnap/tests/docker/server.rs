//! What the tests ask of a server in a container, over HTTP.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use test_support::{OLD_KEYS, Product, holds_within, http, wait_until};

/// With default settings, the leader can take more than a minute to remove old servers and to promote new ones.
pub(crate) const PATIENCE: Duration = Duration::from_secs(180);

pub(crate) struct Server {
    pub(crate) product: Product,
    /// The IP address that Docker has given it.
    pub(crate) address: String,
}

impl Server {
    /// Returns the JSON of a response, or `None` if the agent does not respond or refuses.
    pub(crate) fn ask(&self, method: &str, path: &str, body: &str) -> Option<Value> {
        let api = SocketAddr::new(self.address.parse().unwrap(), self.product.choose(8500, 4646));
        let (status, body) = http::request(api, method, path, None, body).ok()?;
        (status == 200).then(|| serde_json::from_str(&body).unwrap_or_default())
    }

    /// Returns the sorted Raft addresses of the voters in this server's own configuration.
    pub(crate) fn voters(&self) -> Vec<String> {
        let group =
            self.ask("GET", "/v1/operator/raft/configuration?stale", "").unwrap_or_default();
        http::names(&group["Servers"], "Address", |server| server["Voter"] == true)
    }

    pub(crate) fn put(&self, key: &str) -> bool {
        let body = json!({ "Items": { "value": key } }).to_string();
        self.ask("PUT", &self.key_path(key), &body).is_some()
    }

    /// Returns whether this server's own copy of the data has a key.
    pub(crate) fn has(&self, key: &str) -> bool {
        let stored = self.ask("GET", &format!("{}?stale&raw", self.key_path(key)), "");
        stored.is_some_and(|stored| stored["Items"]["value"] == key)
    }

    fn key_path(&self, key: &str) -> String {
        format!("/v1/{}/{key}", self.product.choose("kv", "var"))
    }

    fn raft_address(&self) -> String {
        format!("{}:{}", self.address, self.product.choose(8300, 4647))
    }
}

pub(crate) fn write_old_keys(servers: &[Server]) {
    for key in OLD_KEYS {
        wait_until("a leader accepts a write", || servers[0].put(key));
    }
    assert_serve(servers);
}

/// Checks once that exactly these servers vote, at their present addresses, and that each takes a write and has all keys.
pub(crate) fn serve(servers: &[Server], new_key: &str) -> Result<(), String> {
    let mut addresses: Vec<_> = servers.iter().map(Server::raft_address).collect();
    addresses.sort_unstable();
    for server in servers {
        let (name, voters) = (&server.address, server.voters());
        if voters != addresses {
            return Err(format!("{name} has the voters {voters:?}, and not {addresses:?}"));
        }
        let leader = server.ask("GET", "/v1/status/leader?stale", "").unwrap_or_default();
        if !addresses.iter().any(|address| leader == *address) {
            return Err(format!("{name} has the leader {leader}"));
        }
        if let Some(key) = OLD_KEYS.iter().chain([&new_key]).find(|key| !server.has(key)) {
            let is_written = *key == new_key && servers[0].put(key);
            return Err(format!("the copy of {name} lacks {key}; written now: {is_written}"));
        }
        if !server.put("probe") {
            return Err(format!("a write through {name} fails"));
        }
    }
    Ok(())
}

#[track_caller]
pub(crate) fn assert_serve(servers: &[Server]) {
    static CHECKS: AtomicU32 = AtomicU32::new(0);
    let (key, mut result) = (format!("new/{}", CHECKS.fetch_add(1, Ordering::Relaxed)), Ok(()));
    let is_serving = holds_within(PATIENCE, || {
        result = serve(servers, &key);
        result.is_ok()
    });
    assert!(is_serving, "the cluster does not serve: {}", result.unwrap_err());
}
