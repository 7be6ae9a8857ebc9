//! The operator's interactive shell, into which the blocks of the page are pasted.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use test_support::manual::{block, set_variable};
use test_support::{KillOnDrop, command, find_program, wait_until};

use super::kubernetes::Kubernetes;
use super::servers::Servers;
use crate::common::copy_program;

/// The only programs on the shell's `PATH` beside the tool and the stand-in, so it cannot reach a real runtime.
pub(super) const PROGRAMS: [&str; 11] =
    ["bash", "dash", "cat", "env", "gzip", "jq", "mkdir", "mv", "seq", "tar", "timeout"];

/// The command line that the stand-in runs at its end, or its error message.
pub(super) type Answer = Result<Vec<String>, String>;

/// Returns the answer that prints a line.
pub(super) fn line(text: &str) -> Vec<String> {
    ["printf", "%s\n", text].map(str::to_owned).into()
}

/// A working directory with the tool, and the runtime that its shells reach.
pub(super) struct Terminal {
    pub(super) runtime: Kubernetes,
    /// `bash` or `dash`.
    shell: &'static str,
    /// The number of the call that fails in each paste, from 0.
    pub(super) failing_call: Option<usize>,
    /// What is pasted before the steps.
    pub(super) definitions: String,
    root: TempDir,
}

/// What a paste has caused.
#[derive(Debug)]
pub(super) struct Pasted {
    /// The exit code of each step.
    pub(super) codes: Vec<i32>,
    /// The arguments of each call of the stand-in.
    pub(super) calls: Vec<String>,
    pub(super) screen: String,
}

impl Terminal {
    pub(super) fn new(runtime: Kubernetes, shell: &'static str) -> Self {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name);
        for name in ["bin", "calls", "operator"] {
            fs::create_dir(path(name)).unwrap();
        }
        for program in PROGRAMS {
            symlink(find_program(program).unwrap(), path("bin").join(program)).unwrap();
        }
        copy_program(&path("operator/serfsnap"));
        symlink(path("operator/serfsnap"), path("bin/serfsnap")).unwrap();
        let stand_in =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/recover/containers/stand-in.sh");
        let installed = command("install").arg(stand_in).arg(path("bin/kubectl")).status();
        assert!(installed.unwrap().success());
        assert!(command("mkfifo").arg(path("calls/answer")).status().unwrap().success());
        Self {
            runtime,
            shell,
            failing_call: None,
            definitions: block("containers-kubernetes"),
            root,
        }
    }

    /// Changes the value of a variable in the block of the runtime, as an operator would.
    #[track_caller]
    pub(super) fn set(&mut self, name: &str, value: &str) {
        set_variable(&mut self.definitions, name, value);
    }

    /// Returns the folder that step 1 creates.
    pub(super) fn folder(&self) -> PathBuf {
        self.root.path().join("operator/recovery")
    }

    /// Removes the folder of step 1, so that the recovery can begin again.
    pub(super) fn begin_again(&self) {
        fs::remove_dir_all(self.folder()).unwrap();
    }

    /// Pastes the definitions and these steps at once, so each step runs even after a failure of the one before.
    pub(super) fn paste(&mut self, servers: &mut Servers, steps: &[&str]) -> Pasted {
        let root = self.root.path().to_owned();
        let step = |name| block(&format!("containers-{name}")) + "echo $? >>\"$CALLS/codes\"\n";
        let typed = self.definitions.clone() + &steps.iter().map(step).collect::<String>();
        fs::write(root.join("typed"), typed).unwrap();
        fs::write(root.join("calls/codes"), "").unwrap();
        let mut shell = self.open();
        let (mut calls, call) = (Vec::new(), root.join("calls/call"));
        loop {
            wait_until("the shell calls the stand-in, or ends", || {
                call.exists() || shell.0.try_wait().unwrap().is_some()
            });
            if !call.exists() {
                break;
            }
            calls.push(self.answer(servers, self.failing_call == Some(calls.len())));
        }
        let read = |name| fs::read_to_string(root.join(name)).unwrap();
        let codes = read("calls/codes").lines().map(|code| code.parse().unwrap()).collect();
        let pasted = Pasted { codes, calls, screen: read("screen") };
        println!("{:#?}\n{}", pasted.calls, pasted.screen);
        assert!(!pasted.screen.contains("$SERVERS"), "the shell prints its input");
        assert_eq!(pasted.codes.len(), steps.len(), "a step has closed the shell");
        pasted
    }

    /// Starts the shell in a session of its own, where it cannot take the terminal of the test.
    fn open(&self) -> KillOnDrop {
        let path = |name: &str| self.root.path().join(name);
        let screen = File::create(path("screen")).unwrap();
        let mut shell = command(find_program("setsid").unwrap());
        // A line editor would copy the blocks to the screen, with all their messages.
        let options: &[&str] = if self.shell == "bash" { &["--norc", "--noediting"] } else { &[] };
        shell.arg(self.shell).args(options).arg("-i");
        shell.env("PATH", path("bin")).env("CALLS", path("calls"));
        shell.env("HOME", self.root.path()).env("PS1", "").env("PS2", "");
        shell.current_dir(path("operator")).stdin(File::open(path("typed")).unwrap());
        KillOnDrop(shell.stderr(screen.try_clone().unwrap()).stdout(screen).spawn().unwrap())
    }

    /// Answers the call that waits, and returns its arguments.
    fn answer(&mut self, servers: &mut Servers, fails: bool) -> String {
        let path = |name: &str| self.root.path().join("calls").join(name);
        let [call, input] = ["call", "input"].map(|name| fs::read_to_string(path(name)).unwrap());
        fs::remove_file(path("call")).unwrap();
        // If the runtime panics, the stand-in reads an empty answer and ends.
        let mut pipe = File::create(path("answer")).unwrap();
        let arguments: Vec<_> = call.split_terminator('\0').collect();
        let answer = if fails {
            Err("the connection was lost".to_owned())
        } else {
            self.runtime.call(servers, &arguments, &input)
        };
        let quoted = |word: &String| format!("'{}' ", word.replace('\'', r"'\''"));
        let code = match answer {
            Ok(words) => words.iter().map(quoted).collect(),
            Err(message) => format!("echo {} >&2; exit 1", quoted(&message)),
        };
        pipe.write_all(code.as_bytes()).unwrap();
        arguments.join(" ")
    }
}
