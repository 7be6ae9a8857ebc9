//! Requests to the HTTP API of an agent, and servers that stand in for it.
//!
//! They share no code with agent-client, which they help to test.

mod server;

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

pub use self::server::{Request, Server, respond};

/// Limit for one response; callers repeat the request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends a request, and returns the status and the body of the response.
///
/// # Errors
/// The agent does not respond in time, or not with HTTP.
pub fn request(
    agent: SocketAddr,
    method: &str,
    path: &str,
    token: Option<&str>,
    body: &str,
) -> io::Result<(u16, String)> {
    let mut stream = TcpStream::connect_timeout(&agent, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let token = token.map(|token| format!("Authorization: Bearer {token}\r\n")).unwrap_or_default();
    // With HTTP/1.0 the response is not chunked and ends with the connection.
    let head = format!("{method} {path} HTTP/1.0\r\n{token}Content-Length: {}", body.len());
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    let body = answer.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
    status.zip(body).ok_or_else(|| io::Error::other(format!("not HTTP: {answer:?}")))
}

/// Sends a request like [`request`], with a command line of `curl` whose last word is the URL of the agent.
#[cfg(target_os = "linux")]
pub(crate) fn request_with_curl(
    curl: &[String],
    method: &str,
    path: &str,
    token: Option<&str>,
    body: &str,
) -> io::Result<(u16, String)> {
    let (url, words) = curl.split_last().unwrap();
    let mut command = crate::daemon::isolated(&words[0]);
    command.args(&words[1..]).arg(format!("{url}{path}"));
    command.args(["--silent", "--show-error", "--max-time", &TIMEOUT.as_secs().to_string()]);
    command.args(["--request", method, "--data-raw", body, "--write-out", "\n%{http_code}"]);
    command.args(token.iter().flat_map(|token| ["--oauth2-bearer", token]));
    let output = command.output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let answer = printed.rsplit_once('\n').filter(|_| output.status.success());
    let answer = answer.and_then(|(body, status)| Some((status.parse().ok()?, body.to_owned())));
    answer.ok_or_else(|| io::Error::other(String::from_utf8_lossy(&output.stderr)))
}

/// Returns a field of the objects in a list that meet a condition, in alphabetical order.
pub fn names(list: &Value, field: &str, counts: impl Fn(&Value) -> bool) -> Vec<String> {
    let objects = list.as_array().into_iter().flatten().filter(|object| counts(object));
    let mut names: Vec<_> =
        objects.map(|object| object[field].as_str().unwrap_or_default().to_owned()).collect();
    names.sort_unstable();
    names
}
