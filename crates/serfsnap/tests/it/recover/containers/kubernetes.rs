//! The stand-in for `kubectl`, with one release of Consul's Helm chart.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::{Value, json};
use test_support::{Signal, command, unused_host};

use super::container::Container;
use super::servers::{Servers, shell};
use super::terminal::{Answer, line};

#[derive(Clone)]
pub(super) struct Kubernetes {
    /// The `StatefulSet` of the servers.
    pub(super) set: Value,
    /// The helper pods, each with whether a command has waited for it.
    helpers: BTreeMap<String, (Container, bool)>,
    namespace: String,
    config: PathBuf,
}

impl Kubernetes {
    /// Installs a release whose pods are these servers.
    pub(super) fn new(servers: &Servers, namespace: &str, release: &str) -> Self {
        let name = servers.names[0].strip_suffix("-0").unwrap();
        let restricted = json!({ "readOnlyRootFilesystem": true, "runAsNonRoot": true, "capabilities": { "drop": ["ALL"] } });
        let template = json!({
            "metadata": { "labels": { "app": "consul", "release": release, "component": "server" } },
            "spec": {
                "securityContext": { "runAsUser": 100, "runAsGroup": 1000, "fsGroup": 1000 },
                "tolerations": [{ "key": "dedicated", "operator": "Exists" }],
                "nodeSelector": { "pool": "consul" },
                "serviceAccountName": name,
                "imagePullSecrets": [{ "name": "registry" }],
                "containers": [{
                    "name": "consul",
                    "image": "registry.example/consul",
                    "resources": { "limits": { "cpu": "100m", "memory": "200Mi" } },
                    "securityContext": restricted,
                }],
                "volumes": [{ "name": "tmp", "emptyDir": {} }, { "name": "config", "configMap": { "name": format!("{name}-config") } }],
            },
        });
        let config = servers.config_volume(&json!({
            "data_dir": "/consul/data",
            "server": true,
            "bind_addr": "0.0.0.0",
            "bootstrap_expect": servers.names.len(),
            "leave_on_terminate": true,
            "retry_join": [format!("{name}.{namespace}.svc:8301")],
        }));
        let spec = json!({ "replicas": servers.names.len(), "template": template });
        let set = json!({ "metadata": { "name": name }, "spec": spec });
        Self { set, helpers: BTreeMap::new(), namespace: namespace.to_owned(), config }
    }

    /// Scales the servers. Pods end only while a command waits for that.
    fn scale(&mut self, servers: &mut Servers, replicas: usize) {
        self.set["spec"]["replicas"] = json!(replicas);
        if replicas > 0 {
            assert_eq!(replicas, servers.names.len());
            assert!(self.helpers.is_empty(), "a helper still has a volume");
            let addresses: Vec<_> = (0..replicas).map(|_| unused_host().to_string()).collect();
            servers.start(&addresses);
        }
    }

    /// Ends the servers, which stop together. A wait for pods that do not exist succeeds at once.
    fn wait_for_deletion(&self, servers: &mut Servers, pods: &[&str]) {
        assert_eq!(self.set["spec"]["replicas"], 0, "the pods would never end");
        if pods.iter().any(|pod| servers.volume(pod).is_some()) {
            servers.stop(Signal::TERM);
        }
    }

    /// Describes the pods that exist: not at all, as one object, or as a list. A server that is down keeps crashing.
    fn pods(&self, servers: &Servers, names: &[&str]) -> String {
        let exists = |name: &&&str| {
            let runs = running_server(servers, name).is_ok();
            runs || (servers.volume(name).is_some() && self.set["spec"]["replicas"] != 0)
        };
        let pod = |name: &&str| {
            let state = if running_server(servers, name).is_ok() { "running" } else { "waiting" };
            let status =
                json!({ "phase": "Running", "containerStatuses": [{ "state": { state: {} } }] });
            json!({ "metadata": { "name": name }, "status": status })
        };
        match &names.iter().filter(exists).map(pod).collect::<Vec<_>>()[..] {
            [] => String::new(),
            [only] if names.len() == 1 => only.to_string(),
            items => json!({ "kind": "List", "items": items }).to_string(),
        }
    }

    fn claim(&self, servers: &Servers, name: &str) -> Result<PathBuf, String> {
        let server = name.strip_prefix(&format!("data-{}-", self.namespace));
        server.and_then(|server| servers.volume(server)).ok_or(format!("claim {name} not found"))
    }

    /// Creates a pod, if the webhook, the policy and quota of the namespace and the taints of the nodes would let it run.
    fn apply(&mut self, servers: &Servers, pod: &Value) -> Result<(), String> {
        let (spec, wanted) = (&pod["spec"], &self.set["spec"]["template"]["spec"]);
        let main = &spec["containers"][0];
        assert_fields(pod, "apiVersion kind metadata spec");
        assert_fields(&pod["metadata"], "labels name");
        assert_fields(
            spec,
            "containers hostname imagePullSecrets nodeSelector securityContext serviceAccountName \
             terminationGracePeriodSeconds tolerations volumes",
        );
        assert_fields(main, "command image name resources securityContext volumeMounts");
        assert_eq!([&pod["apiVersion"], &pod["kind"], &main["command"][0]], ["v1", "Pod", "sleep"]);
        // With the other labels of the servers, their service would select the helper.
        assert_eq!(pod["metadata"]["labels"], json!({ "app": "consul" }));
        for field in [
            "imagePullSecrets",
            "nodeSelector",
            "securityContext",
            "serviceAccountName",
            "tolerations",
        ] {
            assert_eq!(spec[field], wanted[field]);
        }
        for field in ["image", "resources", "securityContext"] {
            assert_eq!(main[field], wanted["containers"][0][field]);
        }

        let name = pod["metadata"]["name"].as_str().unwrap();
        let base = servers.cluster.root().join(name);
        let mut mounts = Vec::new();
        for mount in main["volumeMounts"].as_array().unwrap() {
            assert_fields(mount, "mountPath name");
            let mut volumes = spec["volumes"].as_array().unwrap().iter();
            let volume = volumes.find(|volume| volume["name"] == mount["name"]).unwrap();
            let (source, access) = if *volume == wanted["volumes"][1] {
                (self.config.clone(), "ro")
            } else if volume["emptyDir"] == json!({}) {
                shell("mkdir -p -m 777 \"$0\"", &base);
                (base.clone(), "rw")
            } else {
                let claim = volume["persistentVolumeClaim"]["claimName"].as_str().unwrap();
                let data = self.claim(servers, claim)?;
                // This is the effect of `fsGroup`.
                shell(
                    "chown 0 \"$0\"; chgrp -R 1000 \"$0\"; chmod -R g+rwX \"$0\"; find \"$0\" -type d -exec chmod g+s {} +",
                    &data,
                );
                (data, "rw")
            };
            mounts.push((source, mount["mountPath"].as_str().unwrap().to_owned(), access));
        }
        let owner =
            ["runAsUser", "runAsGroup"].map(|id| spec["securityContext"][id].as_u64().unwrap());
        let hostname = spec["hostname"].as_str().unwrap().to_owned();
        self.helpers.insert(name.to_owned(), (Container { base, hostname, owner, mounts }, false));
        Ok(())
    }

    fn ready_helper(&self, name: &str) -> Result<&Container, String> {
        let ready = self.helpers.get(name).filter(|(_, is_ready)| *is_ready);
        ready.map(|(container, _)| container).ok_or(format!("pod {name} does not run"))
    }

    fn copy_tool(&self, pod: &str) -> Result<(), String> {
        let mounts = &self.ready_helper(pod)?.mounts;
        let (tmp, ..) =
            mounts.iter().find(|(_, to, _)| to == "/tmp").ok_or("read-only file system")?;
        let mut copy = command("install");
        assert!(copy.arg(env!("CARGO_BIN_EXE_serfsnap")).arg(tmp).status().unwrap().success());
        Ok(())
    }

    /// Does what the arguments say. It panics at any that it does not know, and returns the errors of the real program.
    pub(super) fn call(
        &mut self,
        servers: &mut Servers,
        arguments: &[&str],
        input: &str,
    ) -> Answer {
        let ["-n", namespace, arguments @ ..] = arguments else {
            panic!("no namespace: {arguments:?}")
        };
        if *namespace != self.namespace {
            return Err(format!("namespace {namespace} not found"));
        }
        match arguments {
            [_, "statefulset", name, ..] if self.set["metadata"]["name"] != *name => {
                return Err(format!("statefulset {name} not found"));
            }
            ["get", "statefulset", _, "-o", "json"] => return Ok(line(&self.set.to_string())),
            ["get", "pod", pods @ .., "--ignore-not-found", "-o", "json"] => {
                return Ok(line(&self.pods(servers, pods)));
            }
            ["get", "pvc", name] => drop(self.claim(servers, name)?),
            ["scale", "statefulset", _, "--replicas", count] => {
                self.scale(servers, count.parse().unwrap());
            }
            ["wait", "--for", "delete", "pod", pods @ .., "--timeout", "5m"] => {
                self.wait_for_deletion(servers, pods);
            }
            ["apply", "-f", "-"] => self.apply(servers, &serde_json::from_str(input).unwrap())?,
            ["wait", "--for", "condition=Ready", pod, "--timeout", "5m"] => {
                let helper = self.helpers.get_mut(pod.strip_prefix("pod/").unwrap());
                helper.ok_or(format!("{pod} not found"))?.1 = true;
            }
            ["cp", "serfsnap", target] => {
                self.copy_tool(target.strip_suffix(":/tmp/serfsnap").unwrap())?;
            }
            ["exec", "-i", pod, "--", program @ ..] => {
                return Ok(self.ready_helper(pod)?.command_line(program));
            }
            ["exec", pod, "--", program @ ..] => {
                return Ok(running_server(servers, pod)?.command_line(program));
            }
            ["delete", "pod", name, "--ignore-not-found"] => drop(self.helpers.remove(*name)),
            _ => panic!("the stand-in does not know `kubectl {arguments:?}`"),
        }
        Ok(line("done"))
    }
}

/// Returns the container of a server whose agent runs.
fn running_server(servers: &Servers, pod: &str) -> Result<Container, String> {
    let mut running = servers.cluster.agents.iter().filter(|agent| agent.is_running());
    let agent = running.find(|it| it.node_name == pod).ok_or(format!("pod {pod} does not run"))?;
    let mounts = vec![(agent.dir.clone(), "/consul/data".to_owned(), "rw")];
    let base = servers.cluster.root().join(pod);
    Ok(Container { base, hostname: pod.to_owned(), owner: [100, 1000], mounts })
}

/// Asserts that an object has exactly these fields, which are sorted and separated by spaces.
#[track_caller]
fn assert_fields(object: &Value, expected: &str) {
    let mut fields: Vec<_> = object.as_object().unwrap().keys().map(String::as_str).collect();
    fields.sort_unstable();
    assert_eq!(fields.join(" "), expected);
}
