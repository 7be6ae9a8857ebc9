//! Kernel namespaces, for a disk or a network that only some agents have.

use std::fs::File;
use std::io::{Read, read_to_string};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{KillOnDrop, has_programs};

/// A namespace and everything created in it. It ends with the process that holds it, which ends with this one.
#[derive(Debug)]
pub struct Namespace {
    holder: KillOnDrop,
    kind: &'static str,
}

impl Namespace {
    /// Creates a mount namespace and runs a line of shell code in it, with the argument as `$0`.
    ///
    /// # Errors
    /// The reason why this is impossible here, as below.
    pub fn with_mounts(line: &str, argument: &str) -> Result<Self, String> {
        require(&["mount"])?;
        Self::new("mount", line, argument)
    }

    /// Creates a network namespace with its own loopback.
    ///
    /// # Errors
    /// The error message of the system's programs.
    pub fn with_network() -> Result<Self, String> {
        require(&["ip"])?;
        Self::new("net", "ip link set lo up", "")
    }

    fn new(kind: &'static str, line: &str, argument: &str) -> Result<Self, String> {
        require(&["unshare", "nsenter", "timeout"])?;
        let mut holder = Command::new("unshare");
        // It ends when its input ends, and so with this process.
        holder.args([&format!("--{kind}"), "sh", "-c", &format!("{line} && echo && exec cat")]);
        holder.arg(argument).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let holder = holder.spawn().map_err(|error| format!("unshare: {error}"))?;
        let mut namespace = Self { holder: KillOnDrop(holder), kind };
        let (output, error_output) =
            (namespace.holder.0.stdout.as_mut(), namespace.holder.0.stderr.take());
        if output.unwrap().read_exact(&mut [0]).is_err() {
            return Err(read_to_string(error_output.unwrap()).unwrap());
        }
        namespace.run("true", &[]).map(|()| namespace)
    }

    /// Returns the words before a command line that runs it in this namespace.
    pub fn prefix(&self) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--{}={}", self.kind, self.link().display())]
    }

    /// Runs a program of the system in this namespace and waits for its end.
    ///
    /// # Errors
    /// Its error message.
    pub fn run(&self, program: &str, arguments: &[&str]) -> Result<(), String> {
        let mut command = Command::new("timeout");
        command.args(["--kill-after=5", "60"]).args(self.prefix()).arg(program).args(arguments);
        let output = command.output().map_err(|error| format!("timeout: {error}"))?;
        let error_output = String::from_utf8_lossy(&output.stderr);
        let failed = || format!("{program} {arguments:?}: {}: {error_output}", output.status);
        output.status.success().then_some(()).ok_or_else(failed)
    }

    /// Calls a function with this network, on its own thread.
    pub fn inside<T: Send>(&self, call: impl FnOnce() -> T + Send) -> T {
        let link = File::open(self.link()).unwrap();
        let network = Some(LinkNameSpaceType::Network);
        let call = || {
            move_into_link_name_space(link.as_fd(), network).unwrap();
            call()
        };
        thread::scope(|scope| scope.spawn(call).join()).unwrap()
    }

    /// Returns the path by which a file in this namespace can be reached from outside.
    pub fn path(&self, path: &str) -> PathBuf {
        format!("/proc/{}/root{path}", self.holder.0.id()).into()
    }

    /// Returns the ID of a process in this namespace.
    pub fn id(&self) -> u32 {
        self.holder.0.id()
    }

    fn link(&self) -> PathBuf {
        let name = if self.kind == "mount" { "mnt" } else { self.kind };
        format!("/proc/{}/ns/{name}", self.holder.0.id()).into()
    }
}

/// Tells a missing program, which fails in CI, from a missing privilege.
pub(crate) fn require(programs: &[&str]) -> Result<(), String> {
    has_programs(programs).then_some(()).ok_or_else(|| format!("needs {}", programs.join(", ")))
}
