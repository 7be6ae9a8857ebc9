//! The operator's interactive shell, into which the blocks of the page are pasted.

use std::fs::{self, File};
use std::path::PathBuf;
use std::{env, iter};

use test_support::manual::{block, set_variable};
use test_support::{KillOnDrop, Product, find_program, holds_within, quoted};

use crate::engine::{local, printed};
use crate::images::{self, data_path, owner};
use crate::server::PATIENCE;
use crate::stack::{Launcher, Stack};

pub(crate) struct Terminal {
    /// What is pasted before each step.
    pub(crate) definitions: String,
    /// `bash` or `dash`.
    shell: &'static str,
    home: PathBuf,
    pub(crate) directory: PathBuf,
}

#[derive(Debug)]
pub(crate) struct Pasted {
    /// The exit code, or `None` if the shell has ended.
    pub(crate) code: Option<i32>,
    pub(crate) screen: String,
}

impl Terminal {
    /// Adjusts the blocks of the page to these servers.
    pub(crate) fn new(stack: &Stack) -> Self {
        let mut definitions = match stack.launcher {
            Launcher::Run => block("containers-docker"),
            Launcher::Compose => block("containers-compose"),
            Launcher::OldCompose => {
                block("containers-compose").replace("docker compose", "docker-compose")
            }
        };
        definitions += &block("containers-functions");
        let (product, home) = (stack.product(), stack.root().to_owned());
        let mut terminal = Self {
            definitions,
            shell: product.choose("bash", "dash"),
            home,
            directory: stack.directory(),
        };
        terminal.set("SERVERS", &stack.names.join(" "));
        terminal.set("IMAGE", images::busybox());
        if stack.launcher == Launcher::Run {
            terminal.set("NETWORK", &stack.network_name());
        } else {
            terminal.set("PROJECT", &stack.scope.prefix);
        }
        if product == Product::Nomad {
            terminal.set("DATA", data_path(product));
            terminal.set("OWNER", owner(product));
        }
        terminal
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        set_variable(&mut self.definitions, name, value);
    }

    /// Sets `FLAGS` to the moves from these addresses to those.
    pub(crate) fn map(&mut self, old: &[String], new: &[String]) {
        let moves: Vec<_> =
            iter::zip(old, new).map(|(old, new)| format!("--map {old}={new}")).collect();
        self.set("FLAGS", &moves.join(" "));
    }

    /// Puts a script in front of a program, which it can call as `$REAL`.
    pub(crate) fn wrap(&self, program: &str, script: &str) {
        let (real, source) = (quoted(find_program(program).unwrap()), self.home.join("wrapper"));
        fs::write(&source, format!("#!/bin/sh\nREAL={real}\n{script}")).unwrap();
        printed(local("install").arg("-D").arg(source).arg(self.home.join("bin").join(program)))
            .unwrap();
    }

    /// Ends the shell after the first call of `docker` that begins with these words.
    pub(crate) fn interrupt_once(&mut self, words: &str) {
        let end = "[ -e ~/interrupted ] || { touch ~/interrupted; kill -KILL 0; }";
        self.wrap(
            "docker",
            &format!(r#""$REAL" "$@" || exit; case "$*" in "{words} "*) {end} ;; esac"#),
        );
        // Without job control, the shell and its children are one process group.
        self.definitions += "set +m\n";
    }

    /// Pastes the three steps, each of which must succeed.
    #[track_caller]
    pub(crate) fn recover(&mut self) {
        self.step("stop").assert_ok();
        self.read_plan();
        self.step("recover").assert_ok();
    }

    /// Pastes step 2 until it has a plan, and follows the advice of each refusal.
    ///
    /// Returns the addresses in the plan's table.
    #[track_caller]
    pub(crate) fn read_plan(&mut self) -> Vec<String> {
        // It may ask for a map, and then offer three commands.
        for _ in 0..=4 {
            let Pasted { code, screen } = self.step("doctor");
            if matches!(code, Some(0 | 1)) {
                let rows = screen.lines().skip_while(|line| *line != "Servers").skip(2);
                let address =
                    |row: &str| Some(row.split_whitespace().nth(1)?.split_once(':')?.0.to_owned());
                return rows.map_while(address).collect();
            }
            let offer =
                screen.lines().find(|line| line.trim_start().starts_with("serfsnap doctor "));
            let words = shlex::split(offer.expect("doctor offers a command")).unwrap();
            // A blank gets the address that Raft has for its server.
            let fill = |word: String| match word
                .strip_prefix("--map=")
                .and_then(|it| it.strip_suffix("=ADDRESS"))
            {
                Some(old) => format!("--map={old}={}", in_raft(&screen, old)),
                None => word,
            };
            let flags: Vec<_> =
                words.into_iter().filter(|word| word.contains('=')).map(fill).collect();
            self.set("FLAGS", &flags.join(" "));
        }
        panic!("the offered commands give no plan");
    }

    /// Renames a folder of the working directory, so that its block can be pasted again.
    pub(crate) fn set_aside(&self, folder: &str) {
        let mut names = (1..100).map(|number| self.directory.join(format!("{folder}{number}")));
        fs::rename(self.directory.join(folder), names.find(|name| !name.exists()).unwrap())
            .unwrap();
    }

    pub(crate) fn step(&self, name: &str) -> Pasted {
        self.paste(&block(&format!("containers-{name}")))
    }

    /// Pastes the definitions and this text into a new shell, which has a session of its own.
    pub(crate) fn paste(&self, text: &str) -> Pasted {
        let path = |name: &str| self.home.join(name);
        fs::write(path("typed"), format!("{}{text}\necho $? >~/code\n", self.definitions)).unwrap();
        fs::write(path("code"), "").unwrap();
        let screen = File::create(path("screen")).unwrap();
        let inherited = env::var_os("PATH").unwrap();
        let paths =
            [path("bin"), self.directory.clone()].into_iter().chain(env::split_paths(&inherited));
        // A line editor would copy the blocks to the screen, with all their messages.
        let options: &[&str] = if self.shell == "bash" { &["--norc", "--noediting"] } else { &[] };
        let mut shell = local("setsid");
        shell.arg(self.shell).args(options).arg("-i").current_dir(&self.directory);
        shell
            .env("PATH", env::join_paths(paths).unwrap())
            .env("HOME", &self.home)
            .env("PS1", "")
            .env("PS2", "");
        shell
            .stdin(File::open(path("typed")).unwrap())
            .stderr(screen.try_clone().unwrap())
            .stdout(screen);
        let mut shell = KillOnDrop(shell.spawn().unwrap());
        let has_ended = holds_within(PATIENCE, || shell.0.try_wait().unwrap().is_some());
        let read = |name| String::from_utf8_lossy(&fs::read(path(name)).unwrap()).into_owned();
        let pasted = Pasted { code: read("code").trim().parse().ok(), screen: read("screen") };
        println!("--- exit code {:?}\n{}", pasted.code, pasted.screen);
        assert!(has_ended, "the block does not end");
        assert!(!pasted.screen.contains("$SERVERS"), "the shell prints its input");
        pasted
    }
}

/// Returns the host that `doctor` prints for the server with this host or id in Raft.
fn in_raft<'a>(screen: &'a str, old: &'a str) -> &'a str {
    let line = screen.lines().find(|line| line.ends_with(&format!("with the id {old}")));
    line.and_then(|line| line.rsplit_once(" at ")?.1.split(':').next()).unwrap_or(old)
}

impl Pasted {
    #[track_caller]
    pub(crate) fn assert_ok(&self) {
        assert_eq!(self.code, Some(0), "{}", self.screen);
    }

    /// Asserts that the block has failed for this reason, and has left the shell open.
    #[track_caller]
    pub(crate) fn assert_refused(&self, why: &str) {
        assert!(
            self.code.is_some_and(|code| code != 0) && self.screen.contains(why),
            "{why}: {self:?}"
        );
    }
}
