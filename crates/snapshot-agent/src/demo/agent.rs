//! An agent as a process: its output, its HTTP endpoint, and its end.

use std::error::Error;
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Errors are shown to the user or fail a test.
pub(crate) type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// Maximum time for an answer over loopback.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The HTTP token of the agents that this process starts.
pub(crate) static TOKEN: LazyLock<String> =
    LazyLock::new(|| format!("{:x}", rand::random::<u128>()));

/// A line printed by an agent.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(crate) enum Event {
    /// The agent is listening.
    Ready {
        addr: SocketAddr,
        http: SocketAddr,
    },
    MemberJoin {
        members: Vec<Member>,
    },
    MemberUpdate {
        members: Vec<Member>,
    },
    MemberLeave {
        members: Vec<Member>,
    },
    MemberFailed {
        members: Vec<Member>,
    },
    MemberReap {
        members: Vec<Member>,
    },
    /// The agent has delivered a user event.
    User {
        payload: String,
    },
    /// Any other line.
    #[serde(other)]
    Other,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) addr: IpAddr,
    pub(crate) port: u16,
}

/// A running agent, which is killed on drop.
#[derive(Debug)]
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Starts an agent, and a thread that passes each line of its output to `on_line`, and `None` at the end.
    pub(crate) fn start<E: DeserializeOwned>(
        command: &mut Command,
        mut on_line: impl FnMut(Option<E>) + Send + 'static,
    ) -> Outcome<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        let mut process = Self(command.spawn()?);
        let output = process.0.stdout.take().ok_or("the agent has no output")?;
        thread::spawn(move || {
            // A line may be cut off when the agent is killed. It ends the output, too.
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            for event in lines.map_while(|line| serde_json::from_str(&line).ok()) {
                on_line(Some(event));
            }
            on_line(None);
        });
        Ok(process)
    }

    /// Kills the agent with SIGKILL, so that it cannot clean up.
    pub(crate) fn kill(mut self) -> Outcome {
        self.0.kill()?;
        self.0.wait()?;
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Sends a user event through the agent with this endpoint.
pub(crate) fn send(http: SocketAddr, payload: &str) -> Outcome {
    let event = json!({ "name": "deploy", "payload": payload });
    let request = client(TIMEOUT).post(format!("http://{http}/v1/event"));
    let answer = request.header("Authorization", format!("Bearer {}", *TOKEN)).send_json(event)?;
    if answer.status().is_success() {
        return Ok(());
    }
    Err(format!("the agent at {http} does not send the event: {}", answer.status()).into())
}

/// Returns the health that an agent reports, good or not.
pub(crate) fn health(http: SocketAddr) -> Outcome<Value> {
    Ok(client(TIMEOUT).get(format!("http://{http}/v1/health")).call()?.body_mut().read_json()?)
}

/// Returns a client that waits this long for an answer.
pub(crate) fn client(timeout: Duration) -> ureq::Agent {
    let config = ureq::Agent::config_builder().timeout_global(Some(timeout));
    // An agent with problems answers with an error status. A proxy could not reach the loopback of this machine.
    config.http_status_as_error(false).proxy(None).build().into()
}
