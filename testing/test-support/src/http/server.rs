//! Servers on loopback that answer requests without a body.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex};

use crate::listen;

/// A server that answers with a status and a body, and records the requests. It ends with the test program.
#[derive(Debug)]
pub struct Server {
    /// Where it listens.
    pub addr: SocketAddr,
    requests: Arc<Mutex<Vec<Request>>>,
}

/// The head of a request.
#[derive(Clone, Debug)]
pub struct Request {
    /// The method and the path, such as `GET /v1/agent/self`.
    pub line: String,
    /// The other lines.
    pub headers: Vec<String>,
}

impl Server {
    /// Starts a server that closes each connection after one answer.
    pub fn start(answer: impl Fn(&Request) -> (u16, String) + Send + Sync + 'static) -> Self {
        Self::answering(1, answer)
    }

    /// Starts a server that answers any number of requests on each connection, as an agent does.
    pub fn keeping_connections(
        answer: impl Fn(&Request) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        Self::answering(usize::MAX, answer)
    }

    fn answering(
        most: usize,
        answer: impl Fn(&Request) -> (u16, String) + Send + Sync + 'static,
    ) -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        let addr = listen(move |stream| {
            respond(stream, most, |request| {
                log.lock().unwrap().push(request.clone());
                Some(answer(request))
            });
        });
        Self { addr, requests }
    }

    /// Returns the requests so far whose line has this part.
    pub fn requests(&self, part: &str) -> Vec<Request> {
        let requests = self.requests.lock().unwrap();
        requests.iter().filter(|request| request.line.contains(part)).cloned().collect()
    }
}

/// Answers at most this number of requests, until the client leaves or `answer` returns `None`.
///
/// The body of a redirect is also its target.
pub fn respond(
    mut stream: &TcpStream,
    most: usize,
    mut answer: impl FnMut(&Request) -> Option<(u16, String)>,
) {
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    for _ in 0..most {
        let Some(line) = lines.next() else { return };
        let headers = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        let request = Request { line: line.replace(" HTTP/1.1", ""), headers };
        let Some((status, body)) = answer(&request) else { return };
        let target = if status == 302 { format!("Location: {body}\r\n") } else { String::new() };
        let head = format!("HTTP/1.1 {status} X\r\n{target}Content-Length: {}", body.len());
        // The client may have closed the connection.
        let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes());
    }
}
