//! Certificates of many kinds on a real Consul server, compared with what Consul's own tool accepts.
//!
//! Each test needs `consul` and `openssl` on the PATH. Otherwise it is skipped.

use std::fs;
use std::path::PathBuf;

use agent_client::consul::{self, Pool};
use agent_client::http::Options;
use agent_client::raft::{self, Group};
use serde_json::json;
use test_support::{Cluster, Product, has_programs};

const P256: &str = "ec -pkeyopt ec_paramgen_curve:P-256";
const P521: &str = "ec -pkeyopt ec_paramgen_curve:P-521";

const AUTHORITY: &str = "basicConstraints=critical,CA:TRUE\n";
const SERVER: &str = "subjectAltName=DNS:server.dc1.consul\n";
/// Without extensions, OpenSSL before 3.2 writes a certificate of version 1.
const VERSION_1: &str = "";

/// A server, and clients that remain while the files of both are replaced.
struct Site {
    cluster: Cluster,
    clients: Option<(consul::Client, raft::Client)>,
}

impl Site {
    fn new() -> Option<Self> {
        let cluster = Cluster::new(Product::Consul, 1, 0).filter(|_| has_programs(&["openssl"]))?;
        let mut site = Self { cluster, clients: None };
        site.cluster.configure(&json!({
            "ca_file": site.path("ca.pem"),
            "cert_file": site.path("server.pem"),
            "key_file": site.path("server.key"),
            "verify_incoming": true,
            "ports": { "https": 8501 },
        }));
        Some(site)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster["s1"].dir.join(name)
    }

    fn url(&self) -> String {
        format!("https://{}:8501", self.cluster["s1"].addr)
    }

    fn openssl(&self, arguments: &str) {
        let mut command = test_support::command("openssl");
        let output = command.args(arguments.split_whitespace()).current_dir(self.path("")).output();
        assert!(output.as_ref().unwrap().status.success(), "{arguments}: {output:?}");
    }

    /// Writes a new key and its certificate. `flags` are for signing.
    fn issue(&self, name: &str, key: &str, extensions: &str, issuer: &str, flags: &str) {
        fs::write(self.path("extensions"), extensions).unwrap();
        self.openssl(&format!(
            "req -nodes -newkey {key} -keyout {name}.key -subj /CN={name} -out csr"
        ));
        let file = if extensions.is_empty() { "" } else { "-extfile extensions" };
        let signer = match issuer {
            _ if issuer == name => format!("-signkey {name}.key"),
            _ => format!("-CA {issuer}.pem -CAkey {issuer}.key -set_serial 2"),
        };
        self.openssl(&format!("x509 -req -in csr {signer} {file} {flags} -out {name}.pem"));
    }

    /// Writes an authority, and certificates of it for both sides.
    fn issue_all(&self, key: &str, flags: &str, server: &str) {
        self.issue("ca", key, AUTHORITY, "ca", flags);
        self.issue("server", key, server, "ca", flags);
        self.issue("client", key, VERSION_1, "ca", flags);
    }

    /// Writes a certificate for each side that it has signed itself, and trusts both.
    fn issue_self_signed(&self, server: &str, flags: &str) {
        self.issue("server", P256, server, "server", flags);
        self.issue("client", P256, AUTHORITY, "client", "");
        let both = ["server.pem", "client.pem"].map(|name| fs::read(self.path(name)).unwrap());
        fs::write(self.path("ca.pem"), both.concat()).unwrap();
    }

    fn restart(&mut self) {
        if self.cluster["s1"].is_running() {
            self.cluster["s1"].kill();
        }
        self.cluster["s1"].start();
    }

    fn options(&self) -> Options {
        Options::new(self.url()).client_cert(self.path("client.pem"), self.path("client.key"))
    }

    /// Checks that both ports answer, or that both errors have this text.
    #[track_caller]
    fn check(&mut self, expect: Result<(), &str>) {
        let options = self.options().ca_file(self.path("ca.pem")).server_name("server.dc1.consul");
        let (api, servers) = self.clients.get_or_insert_with(|| {
            (consul::Client::new(&options).unwrap(), raft::Client::new(&options))
        });
        let status = servers.ask_rpc(self.cluster["s1"].raft_addr(), Group::Consul("dc1"));
        for result in [text(api.members(Pool::Lan)), text(status)] {
            match (&result, expect) {
                (Ok(()), Ok(())) => {}
                (Err(error), Err(expect)) if error.contains(expect) => {}
                _ => panic!("expected {expect:?}, found {result:?}"),
            }
        }
    }

    /// Checks the clients after a restart of the server, and that Consul's tool agrees with them.
    #[track_caller]
    fn compare(&mut self, expect: Result<(), &str>) {
        self.restart();
        self.check(expect);
        assert_eq!(self.tool_accepts("-ca-file=ca.pem"), expect.is_ok());
    }

    fn tool_accepts(&self, authorities: &str) -> bool {
        let files = ["-client-cert=client.pem", "-client-key=client.key", authorities];
        let target = ["members", "-http-addr", &self.url(), "-tls-server-name=server.dc1.consul"];
        self.cluster["s1"].run(&[&target[..], &files].concat()).contains("alive")
    }
}

fn text<T>(result: Result<T, impl ToString>) -> Result<(), String> {
    result.map(drop).map_err(|error| error.to_string())
}

#[test]
fn certificates_that_consuls_tool_accepts_are_accepted() {
    let Some(mut site) = Site::new() else { return };
    for (key, flags) in [(P256, ""), ("rsa:2048", ""), (P521, "-sha256"), (P521, "-sha512")] {
        site.issue_all(key, flags, SERVER);
        site.compare(Ok(()));
    }
    // An authority of the same name with another key.
    site.issue("ca", P521, AUTHORITY, "ca", "");
    site.check(Err("a signature is wrong"));
    for extensions in [SERVER, &format!("{SERVER}{AUTHORITY}")] {
        site.issue_self_signed(extensions, "");
        site.compare(Ok(()));
    }
}

#[test]
fn a_self_signed_certificate_needs_its_name_its_time_and_its_purpose() {
    let Some(mut site) = Site::new() else { return };
    let authority = format!("{SERVER}{AUTHORITY}");
    site.issue_self_signed(&authority.replace("dc1", "dc2"), "");
    site.compare(Err("not valid for name \"server.dc1.consul\""));
    site.issue_self_signed(&format!("{authority}extendedKeyUsage=clientAuth"), "");
    site.compare(Err("not meant for servers"));
    site.issue_self_signed(&authority, "-days -1");
    site.compare(Err("expired"));
    site.issue_self_signed(&authority, "");
    site.restart();
    fs::copy(site.path("client.pem"), site.path("ca.pem")).unwrap();
    site.check(Err("add it to the CA file"));
}

#[test]
fn unsupported_certificates_are_named() {
    let Some(mut site) = Site::new() else { return };
    site.issue_all(P256, "-sha512", SERVER);
    site.restart();
    site.check(Err("sign it with SHA-256"));
    site.issue("client", "rsa:1024", VERSION_1, "ca", "");
    site.check(Err("client.key: unsupported key"));
}

#[test]
fn a_file_that_is_being_replaced_fails_only_its_requests() {
    let Some(mut site) = Site::new() else { return };
    site.issue_all(P256, "", SERVER);
    site.compare(Ok(()));
    for name in ["ca.pem", "client.pem", "client.key"] {
        let whole = fs::read(site.path(name)).unwrap();
        fs::remove_file(site.path(name)).unwrap();
        site.check(Err(&format!("{name}: there is no such file")));
        fs::write(site.path(name), &whole[..whole.len() / 2]).unwrap();
        site.check(Err(&format!("{name}: it")));
        fs::write(site.path(name), whole).unwrap();
        site.check(Ok(()));
    }
    site.issue("next", P256, VERSION_1, "ca", "");
    fs::rename(site.path("next.pem"), site.path("client.pem")).unwrap();
    site.check(Err("client.key: not the key of the client certificate"));
    fs::rename(site.path("next.key"), site.path("client.key")).unwrap();
    site.check(Ok(()));
}

#[test]
fn folders_of_authorities_and_the_names_of_the_own_certificate_are_followed() {
    let Some(mut site) = Site::new() else { return };
    site.issue_all(P256, "", SERVER);
    fs::create_dir_all(site.path("cas/below")).unwrap();
    fs::copy(site.path("ca.pem"), site.path("cas/below/first")).unwrap();
    site.restart();
    assert!(site.tool_accepts("-ca-path=cas"));
    fs::copy(site.path("ca.key"), site.path("cas/no-certificate")).unwrap();
    std::os::unix::fs::symlink(".", site.path("cas/cycle")).unwrap();
    let options =
        site.options().ca_path(site.path("cas")).server_name_from(site.path("server.pem"));
    let (api, servers) = (consul::Client::new(&options).unwrap(), raft::Client::new(&options));
    api.agent().unwrap();
    for (at, name) in ["DNS:*.example.test", "IP:10.0.0.1"].into_iter().enumerate() {
        site.issue_all(P256, "", &format!("subjectAltName={name}"));
        site.restart();
        api.agent().unwrap_err();
        fs::copy(site.path("ca.pem"), site.path(&format!("cas/{at}"))).unwrap();
        api.agent().unwrap();
        servers.ask_rpc(site.cluster["s1"].raft_addr(), Group::Consul("dc1")).unwrap();
    }
}
