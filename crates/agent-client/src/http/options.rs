//! How to reach the HTTP API of an agent.

use std::ffi::OsString;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use super::OptionsError;
use super::address::{Address, Typed, without_port};
use super::token::{Secret, Token};
use crate::file::Followed;

/// Agents answered after 12 s at most during an election, so a longer wait gains nothing.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// The address of an agent, the token, and the certificates.
///
/// Clients follow the files: they read that of a token for each request, and the others for each connection.
///
/// A token or a password goes to another host without TLS only if the address begins with `http://`, and no method of
/// these options has set a certificate or a server name. Those of environment variables do not count, because a shell
/// may have them for another agent. Otherwise a request fails with [`OptionsError::PlainText`].
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting")]
pub struct Options {
    addr: Typed,
    /// Whether a method has set a certificate or a server name.
    expects_tls: bool,
    pub(super) token: Token,
    /// `user:password` for a proxy in front of the agent.
    pub(super) basic_auth: Option<Secret>,
    pub(super) use_tls: bool,
    pub(super) ca_file: Option<Followed>,
    pub(super) ca_path: Option<PathBuf>,
    pub(super) client_cert: Option<Followed>,
    pub(super) client_key: Option<Followed>,
    pub(super) server_name: Option<String>,
    pub(super) name_file: Option<Followed>,
    pub(super) skip_verify: bool,
    pub(super) timeout: Duration,
    pub(super) keep_connection: bool,
}

impl Options {
    /// Creates options for the agent at this address: `host:port`, a URL, or `unix://` and the path of a socket.
    ///
    /// A user and a password in the URL replace those of [`basic_auth`](Self::basic_auth).
    #[must_use]
    pub fn new(addr: impl Into<String>) -> Self {
        Self {
            addr: Typed(addr.into()),
            expects_tls: false,
            token: Token::default(),
            basic_auth: None,
            use_tls: false,
            ca_file: None,
            ca_path: None,
            client_cert: None,
            client_key: None,
            server_name: None,
            name_file: None,
            skip_verify: false,
            timeout: DEFAULT_TIMEOUT,
            keep_connection: false,
        }
    }

    /// Changes the address.
    #[must_use]
    pub fn addr(mut self, addr: impl Into<String>) -> Self {
        self.addr = Typed(addr.into());
        self
    }

    /// Sends this token with each request.
    #[must_use]
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = Token::text(token.into());
        self
    }

    /// Reads the token from a file, and sends it with each request.
    ///
    /// The file is UTF-8, or UTF-16 with a byte-order mark.
    ///
    /// A request fails with [`Cause::Options`](super::Cause::Options) while the file is missing or has become empty.
    ///
    /// # Errors
    ///
    /// [`OptionsError::File`] if the file cannot be read, has more than 64 KiB, or is not one line of text.
    pub fn token_file(self, path: impl Into<PathBuf>) -> Result<Self, OptionsError> {
        Ok(Self { token: Token::file(path.into())?, ..self })
    }

    /// Sends the token in this file if there is no other. The file may be missing or empty, which means no token.
    #[must_use]
    pub fn or_token_file(self, path: impl Into<PathBuf>) -> Self {
        Self { token: self.token.or(Token::optional_file(path.into())), ..self }
    }

    /// Sends a user name and a password with each request, for a proxy in front of the agent.
    #[must_use]
    pub fn basic_auth(mut self, user: &str, password: &str) -> Self {
        self.basic_auth = Some(Secret(format!("{user}:{password}")));
        self
    }

    /// Trusts only the certificate authorities in this PEM file, instead of those of the system.
    ///
    /// The file may also have the certificate of the agent itself. Its names and its validity period still count.
    #[must_use]
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.ca_file = Some(Followed::new(path));
        self.expects_tls = true;
        self
    }

    /// Trusts only the certificate authorities in the PEM files in and below this directory. A CA file has priority.
    #[must_use]
    pub fn ca_path(mut self, path: impl Into<PathBuf>) -> Self {
        self.ca_path = Some(path.into());
        self.expects_tls = true;
        self
    }

    /// Identifies this client with a certificate and its key, both in PEM files.
    #[must_use]
    pub fn client_cert(mut self, cert: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        (self.client_cert, self.client_key) = (Some(Followed::new(cert)), Some(Followed::new(key)));
        self.expects_tls = true;
        self
    }

    /// Expects this name in the certificate of the agent, such as `server.dc1.consul`. A port after it is ignored.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.server_name = Some(without_port(&name.into()).to_owned());
        self.expects_tls = true;
        self
    }

    /// Expects a name that the certificate in this PEM file has, unless a [name](Self::server_name) is given.
    ///
    /// The file is that of the agent itself, whose certificate often lacks the address at which a local client reaches it.
    #[must_use]
    pub fn server_name_from(mut self, cert: impl Into<PathBuf>) -> Self {
        self.name_file = Some(Followed::new(cert));
        self.expects_tls = true;
        self
    }

    /// Accepts any certificate of the agent. Then anyone between it and this client can read the token.
    #[must_use]
    pub fn skip_verify(mut self, skip: bool) -> Self {
        self.skip_verify = skip;
        self
    }

    /// Limits the time for each request; the default is 30 seconds.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Keeps one connection open between requests. Answers on one connection come from one run of the agent, unless an
    /// HTTP proxy is between.
    #[must_use]
    pub fn keep_connection(mut self) -> Self {
        self.keep_connection = true;
        self
    }

    /// Takes from `other` what these options lack: the address if it is empty, the token, and the settings of TLS.
    ///
    /// The certificate authorities are taken as a whole, and so are the client certificate and its key.
    /// The certificates of `other` forbid a token without TLS only if the address comes from `other`, too.
    #[must_use]
    pub fn or(mut self, other: Self) -> Self {
        if self.addr.0.is_empty() {
            self.addr = other.addr;
            self.expects_tls |= other.expects_tls;
        }
        if self.ca_file.is_none() && self.ca_path.is_none() {
            (self.ca_file, self.ca_path) = (other.ca_file, other.ca_path);
        }
        if self.client_cert.is_none() && self.client_key.is_none() {
            (self.client_cert, self.client_key) = (other.client_cert, other.client_key);
        }
        self.token = self.token.or(other.token);
        self.basic_auth = self.basic_auth.or(other.basic_auth);
        self.server_name = self.server_name.or(other.server_name);
        self.name_file = self.name_file.or(other.name_file);
        self.use_tls |= other.use_tls;
        self.skip_verify |= other.skip_verify;
        self
    }

    /// Returns whether requests use TLS.
    #[must_use]
    pub fn is_https(&self) -> bool {
        let address = self.address();
        matches!(address, Ok(Address::Url(url)) if url.scheme_str() == Some("https"))
    }

    pub(super) fn address(&self) -> Result<Address, OptionsError> {
        Address::parse(&self.addr.0, self.use_tls)
    }

    /// Returns the `user:password` of the address, if it has one.
    pub(super) fn credentials_in_address(&self) -> Option<Secret> {
        self.addr.credentials().map(Secret)
    }

    /// Returns whether a token or a password may go to another host without TLS.
    pub(super) fn allows_plain_secrets(&self) -> bool {
        self.addr.has_scheme("http") && !self.expects_tls
    }

    /// Removes what only the own agent may see.
    pub(crate) fn without_secrets(self) -> Self {
        Self { token: Token::default(), basic_auth: None, ..self }
    }

    /// Changes the host, and keeps the scheme and the port.
    pub(crate) fn at_host(self, ip: IpAddr) -> Result<Self, OptionsError> {
        if let Address::Url(url) = self.address()?
            && let (Some(scheme), Some(port)) = (url.scheme_str(), url.port_u16())
        {
            return Ok(self.addr(format!("{scheme}://{}", SocketAddr::new(ip, port))));
        }
        Err(OptionsError::NoPort(crate::without_secrets(&self.addr.0)))
    }

    pub(crate) const fn has_certificates(&self) -> bool {
        self.ca_file.is_some() || self.ca_path.is_some() || self.client_cert.is_some()
    }

    pub(crate) fn expected_name(&self) -> Option<&str> {
        self.server_name.as_deref()
    }

    pub(crate) const fn time_limit(&self) -> Duration {
        self.timeout
    }
}

#[cfg(test)]
impl Options {
    /// Lists what differs from the default, for tests.
    pub(crate) fn summary(&self) -> String {
        let mut words = vec![self.addr.0.clone()];
        words.extend(self.token.current().unwrap().map(|token| format!("token={token}")));
        words.extend(self.basic_auth.as_ref().map(|auth| format!("auth={}", auth.0)));
        words.extend(self.use_tls.then(|| "tls".to_owned()));
        words.extend(self.skip_verify.then(|| "skip_verify".to_owned()));
        let files = [
            ("ca", self.ca_file.as_ref().map(Followed::path)),
            ("cas", self.ca_path.as_deref()),
            ("cert", self.client_cert.as_ref().map(Followed::path)),
            ("key", self.client_key.as_ref().map(Followed::path)),
        ];
        for (name, path) in files {
            words.extend(path.map(|path| format!("{name}={}", path.display())));
        }
        words.extend(self.server_name.as_ref().map(|name| format!("name={name}")));
        words.join(" ")
    }
}

/// Environment variables that begin with the name of a product. Empty ones count as missing, as in the agents' tools.
pub(crate) struct Variables<'a> {
    /// `CONSUL` or `NOMAD`.
    pub(crate) prefix: &'a str,
    /// Returns the value of a variable.
    pub(crate) value: &'a dyn Fn(&str) -> Option<OsString>,
}

impl Variables<'_> {
    /// Creates options with the certificates and the password that both products find under the same names.
    pub(crate) fn options(&self, addr: &str) -> Result<Options, OptionsError> {
        let mut options = Options::new(addr);
        options.ca_file = self.path("CACERT").map(Followed::new);
        options.ca_path = self.path("CAPATH");
        options.client_cert = self.path("CLIENT_CERT").map(Followed::new);
        options.client_key = self.path("CLIENT_KEY").map(Followed::new);
        options.server_name =
            self.text("TLS_SERVER_NAME")?.map(|name| without_port(&name).to_owned());
        if let Some(auth) = self.text("HTTP_AUTH")? {
            let (user, password) = auth.split_once(':').unwrap_or((&auth, ""));
            options = options.basic_auth(user, password);
        }
        Ok(options)
    }

    /// Sets the token.
    pub(crate) fn token(&self, name: &str, options: &mut Options) -> Result<(), OptionsError> {
        options.token = self.text(name)?.map(Token::text).unwrap_or_default();
        Ok(())
    }

    /// Sets the token from the file that a variable names. An empty file does not count.
    pub(crate) fn token_file(&self, name: &str, options: &mut Options) -> Result<(), OptionsError> {
        if let Some(path) = self.path(name) {
            options.token = Token::file(path)?.or(std::mem::take(&mut options.token));
        }
        Ok(())
    }

    /// Uses HTTPS if the variable is true.
    pub(crate) fn use_tls(&self, name: &str, options: &mut Options) -> Result<(), OptionsError> {
        options.use_tls = self.boolean(name)?.unwrap_or(false);
        Ok(())
    }

    pub(crate) fn text(&self, name: &str) -> Result<Option<String>, OptionsError> {
        let text = self.raw(name).map(OsString::into_string).transpose();
        text.map_err(|_| self.invalid(name, "UTF-8"))
    }

    /// Parses a variable as Go does.
    pub(crate) fn boolean(&self, name: &str) -> Result<Option<bool>, OptionsError> {
        match self.text(name)?.as_deref() {
            None => Ok(None),
            Some("1" | "t" | "T" | "true" | "TRUE" | "True") => Ok(Some(true)),
            Some("0" | "f" | "F" | "false" | "FALSE" | "False") => Ok(Some(false)),
            Some(_) => Err(self.invalid(name, "true or false")),
        }
    }

    fn path(&self, name: &str) -> Option<PathBuf> {
        self.raw(name).map(PathBuf::from)
    }

    fn raw(&self, name: &str) -> Option<OsString> {
        (self.value)(&format!("{}_{name}", self.prefix)).filter(|value| !value.is_empty())
    }

    fn invalid(&self, name: &str, expected: &'static str) -> OptionsError {
        OptionsError::Variable { name: format!("{}_{name}", self.prefix), expected }
    }
}
