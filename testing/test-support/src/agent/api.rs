//! What tests ask of Consul and Nomad over HTTP.

use std::io;

use serde_json::{Value, json};

use super::{Agent, Pool, Product};
use crate::{http, wait_until};

/// The states of a member by Consul's numbers, in Nomad's words.
const STATES: [&str; 5] = ["none", "alive", "leaving", "left", "failed"];

impl Agent {
    /// Sends a request for a path such as `/v1/agent/self`, and returns the status and the body.
    ///
    /// # Errors
    /// The agent does not respond.
    pub fn request(&self, method: &str, path: &str, body: &str) -> io::Result<(u16, String)> {
        let token = self.token.as_deref();
        match &self.curl {
            Some(curl) => http::request_with_curl(curl, method, path, token, body),
            None => http::request(self.http_addr(), method, path, token, body),
        }
    }

    /// Returns the JSON of a response, or `None` if the agent does not respond or refuses.
    pub fn ask(&self, method: &str, path: &str) -> Option<Value> {
        let (status, body) = self.request(method, path, "").ok()?;
        (status == 200).then(|| serde_json::from_str(&body).unwrap_or_default())
    }

    /// Returns the sorted names of the members, each with `alive`, `leaving`, `left` or `failed`.
    ///
    /// Names of Nomad's default region lack their `.global`, so that they are the same for both products.
    pub fn members(&self, pool: Pool) -> Vec<(String, &'static str)> {
        let query = if pool == Pool::Wan { "?wan=1" } else { "" };
        let answer = self.ask("GET", &format!("/v1/agent/members{query}")).unwrap_or_default();
        let list = self.product.choose(&answer, &answer["Members"]);
        let mut members = Vec::new();
        for (number, state) in STATES.into_iter().enumerate() {
            let has_state =
                |member: &Value| member["Status"] == number || member["Status"] == state;
            let names = http::names(list, "Name", has_state);
            members.extend(names.iter().map(|name| (name.replace(".global", ""), state)));
        }
        members.sort_unstable();
        members
    }

    /// Returns the sorted names of the [`members`](Self::members) that are alive.
    pub fn alive(&self, pool: Pool) -> Vec<String> {
        let members = self.members(pool).into_iter();
        members.filter(|(_, state)| *state == "alive").map(|(name, _)| name).collect()
    }

    /// Waits until exactly these members are alive, as this agent sees it.
    #[track_caller]
    pub fn wait_alive(&self, pool: Pool, names: &[&str]) {
        let mut names = names.to_vec();
        names.sort_unstable();
        let what = format!("{} knows {names:?} in {pool:?}", self.node_name);
        wait_until(&what, || self.alive(pool) == names);
    }

    /// Returns the sorted Raft addresses of the voters in this server's own configuration. It needs no leader.
    pub fn voters(&self) -> Vec<String> {
        let group = self.ask("GET", "/v1/operator/raft/configuration?stale").unwrap_or_default();
        http::names(&group["Servers"], "Address", |server| server["Voter"] == true)
    }

    /// Returns the Raft address of the leader that this agent follows.
    pub fn leader(&self) -> Option<String> {
        let leader = self.ask("GET", "/v1/status/leader?stale")?;
        leader.as_str().filter(|leader| !leader.is_empty()).map(str::to_owned)
    }

    /// Returns the state of a server in its Raft group, such as `Leader`, and its term.
    pub fn raft(&self) -> (String, u64) {
        let agent = self.ask("GET", "/v1/agent/self").unwrap_or_default();
        let raft = &agent[self.product.choose("Stats", "stats")]["raft"];
        let stat = |name: &str| raft[name].as_str().unwrap_or_default();
        (stat("state").to_owned(), stat("term").parse().unwrap_or_default())
    }

    /// Returns the index of the last entry in this server's log, or `None` if it does not answer.
    pub fn last_index(&self) -> Option<u64> {
        let agent = self.ask("GET", "/v1/agent/self")?;
        let index = &agent[self.product.choose("Stats", "stats")]["raft"]["last_log_index"];
        index.as_str()?.parse().ok()
    }

    /// Lets the agent join another one, and returns whether it did.
    pub fn join(&self, other: &Self) -> bool {
        let path = self.product.choose("/v1/agent/join/", "/v1/agent/join?address=");
        let answer = self.ask("PUT", &format!("{path}{}", other.gossip_addr()));
        answer.is_some_and(|answer| self.product == Product::Consul || answer["num_joined"] == 1)
    }

    /// Repeats a [`join`](Self::join) until it works.
    #[track_caller]
    pub fn wait_join(&self, other: &Self) {
        wait_until(&format!("{} joins {}", self.node_name, other.node_name), || self.join(other));
    }

    /// Repeats a request until the agent accepts it, and returns the JSON of the response.
    #[track_caller]
    pub fn create(&self, method: &str, path: &str, body: &Value) -> Value {
        let mut answer = None;
        wait_until(&format!("{} accepts {path}", self.node_name), || {
            answer = self.request(method, path, &body.to_string()).ok();
            matches!(answer, Some((200, _)))
        });
        serde_json::from_str(&answer.unwrap().1).unwrap_or_default()
    }

    /// Writes a key of Consul or a variable of Nomad through this agent, and returns whether it was committed.
    pub fn put(&self, key: &str, value: &str) -> bool {
        let body = json!({ "Items": { "value": value } }).to_string();
        matches!(self.request("PUT", &self.key_path(key), &body), Ok((200, _)))
    }

    /// Returns what [`put`](Self::put) wrote, from this server's own copy of the data.
    pub fn own_copy(&self, key: &str) -> Option<String> {
        let stored = self.ask("GET", &format!("{}?stale&raw", self.key_path(key)))?;
        stored["Items"]["value"].as_str().map(str::to_owned)
    }

    /// Returns the sorted keys with this prefix in this server's own copy, or `None` if it does not answer.
    pub fn own_keys(&self, prefix: &str) -> Option<Vec<String>> {
        let consul = format!("/v1/kv/{prefix}?stale&keys");
        let path = self.product.choose(consul, format!("/v1/vars?stale&prefix={prefix}"));
        let list: Vec<Value> = match self.request("GET", &path, "").ok()? {
            (200, body) => serde_json::from_str(&body).ok()?,
            (404, _) => Vec::new(),
            _ => return None,
        };
        let key =
            |item: &Value| self.product.choose(item, &item["Path"]).as_str().map(str::to_owned);
        list.iter().map(key).collect()
    }

    fn key_path(&self, key: &str) -> String {
        format!("/v1/{}/{key}", self.product.choose("kv", "var"))
    }
}
