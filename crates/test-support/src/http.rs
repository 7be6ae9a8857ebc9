//! Requests to the HTTP API of an agent. They share no code with agent-client, which they help to test.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use serde_json::Value;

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

/// Returns a field of the objects in a list that meet a condition, in alphabetical order.
pub fn names(list: &Value, field: &str, counts: impl Fn(&Value) -> bool) -> Vec<String> {
    let objects = list.as_array().into_iter().flatten().filter(|object| counts(object));
    let mut names: Vec<_> =
        objects.map(|object| object[field].as_str().unwrap_or_default().to_owned()).collect();
    names.sort_unstable();
    names
}
