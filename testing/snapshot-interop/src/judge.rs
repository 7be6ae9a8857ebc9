//! Runs the Go program `testing/snapshot-interop/judge`, which contains the real Serf library.

use std::io::{BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use serde::{Deserialize, Serialize};

use crate::view::View;
use crate::{Outcome, hex};

/// A running judge, which replays and records files.
#[derive(Debug)]
pub(crate) struct Judge {
    pub(crate) requests: Requests,
    pub(crate) answers: Answers,
    child: Child,
}

/// Sends requests to the judge.
#[derive(Debug)]
pub(crate) struct Requests {
    to: BufWriter<ChildStdin>,
    sent: u64,
}

/// Receives answers, in the order of the requests.
#[derive(Debug)]
pub(crate) struct Answers {
    from: BufReader<ChildStdout>,
    received: u64,
    line: String,
}

/// The state of the library after a replay or a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) view: View,
    /// The warnings that it logged, truncated.
    pub(crate) warnings: Vec<String>,
    /// Whether it replaced the file by a compacted one.
    pub(crate) compacted: bool,
}

/// A session of a Serf agent.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Recording {
    pub(crate) path: String,
    /// The size in bytes from which it compacts the file.
    pub(crate) min_compact_size: u32,
    pub(crate) events: Vec<SerfEvent>,
}

/// An event of a Serf agent.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct SerfEvent {
    /// `join`, `leave`, `failed`, `user`, `query`, `clock` or `depart`.
    pub(crate) kind: &'static str,
    /// Hexadecimal.
    pub(crate) name: String,
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) time: u64,
}

#[derive(Serialize)]
struct Request<'a> {
    id: u64,
    rejoin_after_leave: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    record: Option<&'a Recording>,
}

#[derive(Deserialize)]
struct Response {
    id: u64,
    alive: Option<Vec<(String, String)>>,
    clock: u64,
    event_clock: u64,
    query_clock: u64,
    warnings: Option<Vec<String>>,
    errors: Option<Vec<String>>,
    compacted: bool,
    failure: Option<String>,
}

impl Judge {
    /// Starts the program, which writes the files that it replays to `directory`.
    pub(crate) fn start(program: &Path, directory: &Path) -> Outcome<Self> {
        let mut child = Command::new(program)
            .arg("serve")
            .arg(directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("{} could not be started: {error}", program.display()))?;
        let to = child.stdin.take().ok_or("the judge has no stdin")?;
        let from = child.stdout.take().ok_or("the judge has no stdout")?;
        let requests = Requests { to: BufWriter::with_capacity(1 << 16, to), sent: 0 };
        let answers = Answers { from: BufReader::new(from), received: 0, line: String::new() };
        Ok(Self { requests, answers, child })
    }

    /// Returns what the library recovers from these bytes.
    pub(crate) fn replay(&mut self, file: &[u8], rejoin: bool) -> Outcome<Answer> {
        self.requests.replay(file, rejoin)?;
        self.requests.flush()?;
        self.answers.next()
    }

    /// Runs a session of the library; returns its state at the end.
    pub(crate) fn record(&mut self, recording: &Recording, rejoin: bool) -> Outcome<Answer> {
        self.requests.ask(rejoin, None, Some(recording))?;
        self.requests.flush()?;
        self.answers.next()
    }

    /// Closes the input of the judge and waits for its end; fails if it reports an error.
    pub(crate) fn end(requests: Requests, mut child: Child) -> Outcome {
        drop(requests);
        let status = child.wait()?;
        if status.success() { Ok(()) } else { Err(format!("the judge ended with {status}").into()) }
    }

    /// Splits the judge for use by two threads.
    pub(crate) fn split(self) -> (Requests, Answers, Child) {
        (self.requests, self.answers, self.child)
    }
}

impl Requests {
    pub(crate) fn replay(&mut self, file: &[u8], rejoin: bool) -> Outcome {
        self.ask(rejoin, Some(hex::encode(file)), None)
    }

    pub(crate) fn flush(&mut self) -> Outcome {
        Ok(self.to.flush()?)
    }

    fn ask(&mut self, rejoin: bool, file: Option<String>, record: Option<&Recording>) -> Outcome {
        self.sent += 1;
        let request = Request { id: self.sent, rejoin_after_leave: rejoin, file, record };
        serde_json::to_writer(&mut self.to, &request)?;
        Ok(self.to.write_all(b"\n")?)
    }
}

impl Answers {
    pub(crate) fn next(&mut self) -> Outcome<Answer> {
        self.received += 1;
        self.line.clear();
        self.from.read_line(&mut self.line)?;
        let response: Response = serde_json::from_str(&self.line)
            .map_err(|error| format!("invalid answer {:?}: {error}", self.line))?;
        if let Some(failure) = response.failure {
            return Err(format!("the library failed: {failure}").into());
        }
        if response.id != self.received {
            return Err(
                format!("received answer {} instead of {}", response.id, self.received).into()
            );
        }
        let errors = response.errors.unwrap_or_default();
        if !errors.is_empty() {
            return Err(format!("the library logged errors: {errors:?}").into());
        }
        let nodes = response.alive.unwrap_or_default();
        let decoded =
            |(name, addr): &(String, String)| Ok((hex::decode(name)?, hex::decode(addr)?));
        Ok(Answer {
            view: View {
                alive: nodes.iter().map(decoded).collect::<Outcome<_>>()?,
                clock: response.clock,
                event_clock: response.event_clock,
                query_clock: response.query_clock,
            },
            warnings: response.warnings.unwrap_or_default(),
            compacted: response.compacted,
        })
    }
}
