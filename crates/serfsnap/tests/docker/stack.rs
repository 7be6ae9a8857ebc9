//! Servers in containers, as an operator would set them up.
//!
//! They have the default timings, the default node names, which are the ids of their containers, and encrypted gossip.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs, thread};

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::{
    Product, Release, Turn, find_program, gossip_key, has_programs, wait_until, write_file,
};

use crate::engine::{
    MAIN_RANGE, OTHER_RANGE, Scope, docker, inspect, local, log, printed, try_docker,
};
use crate::images::{self, config_path, data_path};
use crate::server::{Server, assert_serve, write_old_keys};

/// Each server has another one.
const POLICIES: [&str; 3] = ["always", "on-failure:7", "unless-stopped"];
/// The network alias that all servers have, and by which they find each other.
const ALIAS: &str = "servers";
/// The service of the client.
pub(crate) const CLIENT: &str = "client";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Launcher {
    Run,
    /// `docker compose`.
    Compose,
    /// `docker-compose` 1.
    OldCompose,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storage {
    Named,
    Anonymous,
    /// The configuration is a bind mount, too. With the others, a helper cannot see it.
    Bind,
}

pub(crate) struct Stack {
    pub(crate) release: Release,
    pub(crate) launcher: Launcher,
    storage: Storage,
    /// The names of the containers, or of Compose's services.
    pub(crate) names: Vec<String>,
    /// The first three numbers of the servers' addresses, or `None` if their network has no subnet.
    pub(crate) subnet: Option<String>,
    /// The subnet of a second network of the servers.
    other_subnet: String,
    /// The name of the servers' network, without the prefix.
    pub(crate) network: &'static str,
    /// The addresses that the servers get when they are created; without one, Docker chooses.
    pub(crate) pins: Vec<String>,
    /// The host names that the servers get when they are created; without one, Docker chooses.
    pub(crate) hostnames: Vec<String>,
    /// The names of existing volumes that Compose mounts as the data directories.
    pub(crate) external_volumes: Vec<String>,
    /// The configuration of each server.
    pub(crate) configs: Vec<Value>,
    /// The networks of a Consul client without `bind`, which Compose has if there are any.
    pub(crate) client_networks: Vec<&'static str>,
    /// Further options of `docker create`, which replace the restart policy.
    pub(crate) options: Vec<String>,
    pub(crate) scope: Scope,
    root: TempDir,
    _turn: Turn,
}

impl Stack {
    /// Returns servers that are not created yet, or `None` if the test is skipped.
    pub(crate) fn new(
        release: Release,
        launcher: Launcher,
        storage: Storage,
        count: usize,
    ) -> Option<Self> {
        let programs = [
            "docker",
            "docker-compose",
            "docker-compose-5",
            "busybox",
            "dash",
            "jq",
            "ldd",
            "setsid",
        ];
        if !release.can_run() || !has_programs(&programs) {
            return None;
        }
        // The recipe refuses data in memory, where the usual temporary folder may be.
        let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let (turn, scope) = (Turn::take(), Scope::new());
        let name = |number| format!("s{number}");
        let names = (1..=count)
            .map(name)
            .map(|name| if launcher == Launcher::Run { scope.name(&name) } else { name });
        let stack = Self {
            release,
            launcher,
            storage,
            names: names.collect(),
            subnet: Some(scope.free_subnet(MAIN_RANGE)),
            other_subnet: scope.free_subnet(OTHER_RANGE),
            network: "main",
            pins: Vec::new(),
            hostnames: Vec::new(),
            external_volumes: Vec::new(),
            configs: vec![config(release, count); count],
            client_networks: Vec::new(),
            options: Vec::new(),
            scope,
            root,
            _turn: turn,
        };
        let plugins = stack.root().join(".docker/cli-plugins");
        fs::create_dir_all(&plugins).unwrap();
        symlink(find_program("docker-compose-5").unwrap(), plugins.join("docker-compose")).unwrap();
        let tool = env::var_os("SERFSNAP_PROGRAM")
            .expect("run `cargo xtask ci docker`, which builds the static tool");
        fs::create_dir(stack.directory()).unwrap();
        // A file that this process has open for writing could not be executed.
        printed(local("install").arg(tool).arg(stack.directory().join("serfsnap"))).unwrap();
        Some(stack)
    }

    pub(crate) fn product(&self) -> Product {
        self.release.product()
    }

    /// Returns the operator's home.
    pub(crate) fn root(&self) -> &Path {
        self.root.path()
    }

    /// Returns the operator's working directory, which has the static tool and the Compose file.
    pub(crate) fn directory(&self) -> PathBuf {
        self.root().join("my cluster")
    }

    pub(crate) fn network_name(&self) -> String {
        self.scope.name(self.network)
    }

    pub(crate) fn all(&self) -> Vec<usize> {
        (0..self.names.len()).collect()
    }

    /// Creates the networks and the servers, starts them in their order, and writes the old keys.
    pub(crate) fn form(&self) {
        if self.launcher == Launcher::Run {
            for (name, subnet) in self.networks() {
                let subnet = subnet.map(|subnet| format!("--subnet={subnet}"));
                let mut create = local("docker");
                printed(
                    create
                        .args(["network", "create", "--internal"])
                        .args(subnet)
                        .arg(self.scope.name(name)),
                )
                .unwrap();
            }
        }
        self.create(&self.all());
        self.start(&self.all());
        write_old_keys(&self.servers());
    }

    pub(crate) fn create(&self, servers: &[usize]) {
        if self.launcher == Launcher::Run {
            return servers.iter().for_each(|at| self.create_container(*at));
        }
        self.write_compose_file();
        let names: Vec<_> = servers.iter().map(|at| self.names[*at].as_str()).collect();
        self.compose(&[&["up", "--no-start"], &names[..]].concat());
    }

    /// Lets later containers have the present host names.
    pub(crate) fn keep_hostnames(&mut self) {
        let hostname = |id: &String| inspect(id)["Config"]["Hostname"].as_str().unwrap().to_owned();
        self.hostnames = self.containers().iter().map(hostname).collect();
    }

    /// Edits the Compose file as the page asks, so that the servers will have these addresses.
    pub(crate) fn prepare_pins(&mut self, addresses: &[String]) {
        self.pins = addresses.to_vec();
        if self.launcher != Launcher::Run {
            self.keep_hostnames();
            self.write_compose_file();
        }
    }

    /// Starts these servers in this order, each when the one before answers.
    pub(crate) fn start(&self, order: &[usize]) {
        for at in order {
            docker(&["start", &self.container(*at)]);
            let server = self.server(*at);
            wait_until("the agent answers", || server.ask("GET", "/v1/agent/self", "").is_some());
        }
    }

    pub(crate) fn kill(&self) {
        printed(local("docker").arg("kill").args(self.containers())).unwrap();
    }

    /// Removes a server with its data.
    pub(crate) fn destroy(&self, at: usize) {
        let (container, data) = (self.container(at), self.data_mount(at));
        docker(&["rm", "--force", &container]);
        match data["Name"].as_str() {
            Some(volume) => drop(docker(&["volume", "rm", volume])),
            None => fs::remove_dir_all(data["Source"].as_str().unwrap()).unwrap(),
        }
    }

    /// Returns the id of a server's container.
    #[track_caller]
    pub(crate) fn container(&self, at: usize) -> String {
        self.container_of(&self.names[at])
    }

    /// Returns the id of the container of this name, or of this service of Compose.
    #[track_caller]
    pub(crate) fn container_of(&self, name: &str) -> String {
        let label = |key, value: &str| format!("--filter=label=com.docker.compose.{key}={value}");
        let filters = match self.launcher {
            Launcher::Run => vec![format!("--filter=name={name}$")],
            _ => vec![label("project", &self.scope.prefix), label("service", name)],
        };
        let ids = printed(local("docker").args(["ps", "-aq"]).args(filters)).unwrap();
        assert_eq!(ids.lines().count(), 1, "the containers of {name}");
        ids
    }

    pub(crate) fn containers(&self) -> Vec<String> {
        self.all().into_iter().map(|at| self.container(at)).collect()
    }

    /// Returns Docker's word for each container, such as `running`.
    pub(crate) fn states(&self) -> Vec<Value> {
        self.containers().iter().map(|id| inspect(id)["State"]["Status"].take()).collect()
    }

    #[track_caller]
    pub(crate) fn server(&self, at: usize) -> Server {
        self.agent(&self.names[at])
    }

    /// Returns the API of a server or of the client.
    #[track_caller]
    pub(crate) fn agent(&self, name: &str) -> Server {
        let container = inspect(&self.container_of(name));
        let address =
            container["NetworkSettings"]["Networks"][self.network_name()]["IPAddress"].as_str();
        let address =
            address.filter(|address| !address.is_empty()).expect("the agent runs on its network");
        Server { product: self.product(), address: address.to_owned() }
    }

    pub(crate) fn servers(&self) -> Vec<Server> {
        self.all().into_iter().map(|at| self.server(at)).collect()
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.servers().into_iter().map(|server| server.address).collect()
    }

    /// Returns an address for each server that Docker would not assign, with this number and the next ones.
    pub(crate) fn high_addresses(&self, first: usize) -> Vec<String> {
        let subnet = self.subnet.as_ref().unwrap();
        self.all().into_iter().map(|at| format!("{subnet}.{}", first + at)).collect()
    }

    pub(crate) fn data_mount(&self, at: usize) -> Value {
        let container = inspect(&self.container(at));
        let mut mounts = container["Mounts"].as_array().unwrap().iter();
        mounts.find(|mount| mount["Destination"] == data_path(self.product())).unwrap().clone()
    }

    /// Returns what a recovery must not change, for each server.
    pub(crate) fn settings(&self) -> Vec<Value> {
        let of_server = |at| {
            let (id, data) = (self.container(at), self.data_mount(at));
            let container = inspect(&id);
            let mut networks = json!({});
            for (name, network) in container["NetworkSettings"]["Networks"].as_object().unwrap() {
                let mut aliases = network["Aliases"].as_array().cloned().unwrap_or_default();
                // Docker adds these two itself.
                aliases.retain(|alias| *alias != id && *alias != container["Config"]["Hostname"]);
                aliases.sort_by_key(Value::to_string);
                let is_own = *name == self.network_name();
                let pin = (!is_own).then_some(&network["IPAMConfig"]["IPv4Address"]);
                networks[if is_own { "own" } else { name }] =
                    json!([aliases, network["Links"], pin]);
            }
            let id = (self.launcher == Launcher::Run).then_some(id);
            let (hostname, policy) =
                (&container["Config"]["Hostname"], &container["HostConfig"]["RestartPolicy"]);
            json!([id, hostname, policy, data["Source"], networks])
        };
        self.all().into_iter().map(of_server).collect()
    }

    /// Asserts that the servers serve at these addresses, also after a crash and a start in the reverse order.
    #[track_caller]
    pub(crate) fn assert_serve_at(&self, addresses: &[String]) {
        assert_eq!(self.addresses(), addresses);
        assert_serve(&self.servers());
        self.kill();
        printed(local("docker").arg("start").args(self.containers().iter().rev())).unwrap();
        assert_eq!(self.addresses(), addresses);
        assert_serve(&self.servers());
    }

    pub(crate) fn compose(&self, arguments: &[&str]) {
        let is_old = self.launcher == Launcher::OldCompose;
        let mut compose = local(if is_old { "docker-compose" } else { "docker-compose-5" });
        compose.args(["-p", &self.scope.prefix]);
        printed(compose.args(arguments).env("HOME", self.root()).current_dir(self.directory()))
            .unwrap();
    }

    /// Writes the file as JSON, which is YAML, too.
    pub(crate) fn write_compose_file(&self) {
        let mut file = json!({ "services": {}, "networks": {}, "volumes": {} });
        // The client may keep a network without a subnet that the servers have left.
        let of_client = self.client_networks.iter().map(|name| (*name, None));
        for (name, subnet) in of_client.chain(self.networks()) {
            file["networks"][name] = json!({ "name": self.scope.name(name), "internal": true });
            if let Some(subnet) = subnet {
                file["networks"][name]["ipam"] = json!({ "config": [{ "subnet": subnet }] });
            }
        }
        for (at, name) in self.names.iter().enumerate() {
            let mut service = json!({
                "image": images::agent(self.release),
                "restart": POLICIES[at],
                "dns": "127.0.0.1",
                "environment": [self.config_variable(at)],
                "volumes": self.volumes(at),
                "networks": { self.network: { "aliases": [ALIAS] }, "other": { "aliases": ["elsewhere"] } },
            });
            if let Some(pin) = self.pins.get(at) {
                service["networks"][self.network]["ipv4_address"] = json!(pin);
            }
            if let Some(hostname) = self.hostnames.get(at) {
                service["hostname"] = json!(hostname);
            }
            file["services"][name] = service;
            let external = |volume| json!({ "external": true, "name": volume });
            file["volumes"][format!("{name}-data")] =
                self.external_volumes.get(at).map_or(json!({}), external);
        }
        if !self.client_networks.is_empty() {
            file["services"][CLIENT] = self.client_service();
        }
        write_file(self.directory().join("docker-compose.yml"), format!("{file:#}"));
    }

    fn client_service(&self) -> Value {
        let mut config = self.configs[0].clone();
        for setting in ["server", "bootstrap_expect", "advertise_addr"] {
            config.as_object_mut().unwrap().remove(setting).expect("a setting of Consul");
        }
        json!({
            "image": images::agent(self.release),
            "dns": "127.0.0.1",
            "environment": [format!("LOCAL_CONFIG={config}")],
            "networks": self.client_networks,
        })
    }

    fn create_container(&self, at: usize) {
        let name = &self.names[at];
        let mut create = local("docker");
        create.args([
            "create",
            "--name",
            name,
            "--network",
            &self.network_name(),
            "--network-alias",
            ALIAS,
        ]);
        // Docker would pass unknown names on to the name server of this machine.
        create.args(["--dns", "127.0.0.1", "--env", &self.config_variable(at)]);
        create.arg(format!("--link={}:first", self.names[0]));
        create.args(self.hostnames.get(at).map(|name| format!("--hostname={name}")));
        create.args(self.pins.get(at).map(|pin| format!("--ip={pin}")));
        create.args(self.volumes(at).iter().flat_map(|volume| ["--volume", volume]));
        create.args(self.options.is_empty().then(|| format!("--restart={}", POLICIES[at])));
        create.args(self.options.iter().map(|option| option.replace("SERVER", name)));
        printed(create.arg(images::agent(self.release))).unwrap();
        let other = format!("--ip={}.{}", self.other_subnet, 50 + at);
        docker(&[
            "network",
            "connect",
            "--alias=elsewhere",
            &other,
            &self.scope.name("other"),
            name,
        ]);
    }

    fn networks(&self) -> [(&'static str, Option<String>); 2] {
        let whole = |subnet: &String| format!("{subnet}.0/24");
        [
            (self.network, self.subnet.as_ref().map(whole)),
            ("other", Some(whole(&self.other_subnet))),
        ]
    }

    fn config_variable(&self, at: usize) -> String {
        let config = (self.storage != Storage::Bind).then(|| self.configs[at].to_string());
        format!("LOCAL_CONFIG={}", config.unwrap_or_default())
    }

    /// Returns the values of `--volume`, and writes the configuration if one of them has it.
    fn volumes(&self, at: usize) -> Vec<String> {
        let (name, data) = (&self.names[at], data_path(self.product()));
        match self.storage {
            Storage::Anonymous if self.external_volumes.is_empty() => Vec::new(),
            Storage::Anonymous | Storage::Named => vec![format!("{name}-data:{data}")],
            Storage::Bind => {
                let folder = self.root().join(name);
                write_file(folder.join("config/server.json"), self.configs[at].to_string());
                let (folder, config) = (folder.display(), config_path(self.product()));
                vec![format!("{folder}/data:{data}"), format!("{folder}/config:{config}:ro")]
            }
        }
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        // The archives of step 1 have the files from before the recovery.
        let snapshots = r#"for copy in recovery/*.tar.gz; do echo "--- $copy"; tar -xzOf "$copy" --wildcards '*serf/*snapshot'; done"#;
        println!(
            "{}",
            printed(local("sh").args(["-c", snapshots]).current_dir(self.directory()))
                .unwrap_or_else(|error| error)
        );
        let filter = format!("--filter=name={}", self.scope.prefix);
        let list = try_docker(&["ps", "-a", &filter, "--format={{.ID}} {{.Names}} {{.Status}}"]);
        for line in list.unwrap_or_else(|error| error).lines() {
            println!("--- {line}\n{}", log(line.split(' ').next().unwrap()));
        }
    }
}

fn config(release: Release, count: usize) -> Value {
    let address = r#"{{ GetAllInterfaces | include "name" "^eth" | include "type" "IPv4" | exclude "network" "OTHER.0.0/16" | attr "address" }}"#;
    let (address, mut config) = (address.replace("OTHER", OTHER_RANGE), release.isolation());
    let own = match release.product() {
        Product::Consul => json!({
            "server": true,
            "bootstrap_expect": count,
            "client_addr": "0.0.0.0",
            "advertise_addr": address,
            "encrypt": gossip_key(),
            "retry_join": [ALIAS],
        }),
        Product::Nomad => json!({
            "advertise": { "http": address, "rpc": address, "serf": address },
            "server": {
                "enabled": true,
                "bootstrap_expect": count,
                "encrypt": gossip_key(),
                "server_join": { "retry_join": [ALIAS] },
            },
        }),
    };
    config.as_object_mut().unwrap().extend(own.as_object().unwrap().clone());
    config["data_dir"] = json!(data_path(release.product()));
    config
}
