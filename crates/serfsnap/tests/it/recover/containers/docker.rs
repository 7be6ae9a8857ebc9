//! The stand-in for `docker` 20.10, with one network and a container for each server.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::json;
use test_support::{Product, Signal, unused_host};

use super::container::Container;
use super::servers::Servers;
use super::terminal::{Answer, Runtime, line};

const NETWORK: &str = "consul";

#[derive(Clone)]
pub(super) struct Docker {
    /// The restart policy of all containers.
    pub(super) restart: String,
    /// The containers on the network, each with its address if that is pinned.
    connected: BTreeMap<String, Option<String>>,
    /// The volume with the configuration.
    config: PathBuf,
}

impl Docker {
    pub(super) fn new(servers: &Servers) -> Self {
        let config = match servers.cluster.agents[0].product {
            Product::Consul => {
                json!({ "data_dir": "/consul/data", "server": true, "retry_join": servers.names })
            }
            Product::Nomad => json!({
                "data_dir": "/nomad/data",
                "server": { "enabled": true, "server_join": { "retry_join": servers.names } },
            }),
        };
        Self {
            restart: "always".to_owned(),
            connected: servers.names.iter().map(|name| (name.clone(), None)).collect(),
            config: servers.config_volume(&config),
        }
    }

    fn run(&self, servers: &Servers, mut arguments: &[&str]) -> Answer {
        let base = servers.cluster.root().join("helper");
        let mut container =
            Container { base, hostname: "0123abcd".to_owned(), owner: [0, 0], mounts: Vec::new() };
        let mut has_input = false;
        loop {
            arguments = match arguments {
                ["--rm", rest @ ..] | ["--network", "none", rest @ ..] => rest,
                ["-i", rest @ ..] => {
                    has_input = true;
                    rest
                }
                ["--user", owner, rest @ ..] => {
                    let (user, group) = owner.split_once(':').unwrap_or((owner, "0"));
                    container.owner = [user, group].map(|id| id.parse().unwrap());
                    rest
                }
                ["--hostname", name, rest @ ..] => {
                    (*name).clone_into(&mut container.hostname);
                    rest
                }
                ["--volumes-from", name, rest @ ..] => {
                    let data = servers.volume(name).ok_or(format!("No such container: {name}"))?;
                    let paths = servers.cluster.agents[0]
                        .product
                        .choose(["/consul/data", "/consul/config"], ["/nomad/data", "/etc/nomad"]);
                    container.mounts.push((data, paths[0].to_owned(), "rw"));
                    container.mounts.push((self.config.clone(), paths[1].to_owned(), "rw"));
                    rest
                }
                ["-v", mount, rest @ ..] if mount.starts_with('/') && mount.ends_with(":ro") => {
                    let (from, to) = mount.trim_end_matches(":ro").split_once(':').unwrap();
                    container.mounts.push((from.into(), to.to_owned(), "ro"));
                    rest
                }
                ["busybox", program @ ..] if has_input => {
                    return Ok(container.command_line(program));
                }
                _ => panic!("the stand-in does not know `docker run … {arguments:?}`"),
            };
        }
    }

    /// Starts all containers. One without a pinned address gets any, which no `--map` has named.
    fn start(&self, servers: &mut Servers) {
        let address =
            |name| self.connected[name].clone().unwrap_or_else(|| unused_host().to_string());
        let addresses: Vec<_> = servers.names.iter().map(address).collect();
        servers.start(&addresses);
    }
}

impl Runtime for Docker {
    const PROGRAM: &'static str = "docker";
    const BLOCK: &'static str = "containers-docker";

    fn call(&mut self, servers: &mut Servers, arguments: &[&str], _: &str) -> Answer {
        match arguments {
            ["update", "--restart", policy @ ("no" | "unless-stopped"), names @ ..]
                if servers.names == names =>
            {
                (*policy).clone_into(&mut self.restart);
            }
            ["inspect", "-f", "{{if .State.Running}}{{.Id}}{{end}}", names @ ..]
                if servers.names == names =>
            {
                return Ok(line(&running(servers).join("\n")));
            }
            // The real program fails without an argument, and for a container that does not run.
            ["kill", ids @ ..] if !ids.is_empty() && running(servers) == ids => {
                assert_eq!(self.restart, "no", "a restart of Docker would start the servers");
                servers.stop(Signal::KILL);
            }
            ["run", rest @ ..] => return self.run(servers, rest),
            ["network", "disconnect", NETWORK, name] => {
                self.connected.remove(*name).ok_or(format!("{name} is not connected"))?;
            }
            ["network", "connect", "--ip", address, NETWORK, name] => {
                if self.connected.contains_key(*name) {
                    return Err(format!("{name} is already connected"));
                }
                self.connected.insert((*name).to_owned(), Some((*address).to_owned()));
            }
            ["start", names @ ..] if servers.names == names => self.start(servers),
            _ => panic!("the stand-in does not know `docker {arguments:?}`"),
        }
        Ok(line("done"))
    }
}

/// Returns the ids of the containers that run.
fn running(servers: &Servers) -> Vec<String> {
    let agents = servers.cluster.agents.iter().filter(|agent| agent.is_running());
    agents.map(|agent| format!("id-of-{}", agent.node_name)).collect()
}
