//! `completions`: completion scripts for shells.

use std::io::Write;

use clap::Command;
use clap_complete::Shell;
use serfsnap_files::failure::{Outcome, printed};
use serfsnap_files::output::stdio::Out;

/// Print a completion script for a shell.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap completions bash > ~/.local/share/bash-completion/completions/serfsnap
  serfsnap completions zsh > ~/.zfunc/_serfsnap
      Needs `fpath+=~/.zfunc` before `compinit` in ~/.zshrc.
  serfsnap completions fish > ~/.config/fish/completions/serfsnap.fish

Exit codes: 0 printed; 2 failed.";

/// Prints the completions of a command line.
pub(crate) fn run(args: &Args, mut command_line: Command) -> Outcome {
    // The generator panics if it cannot write, so it writes to memory.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command_line, "serfsnap", &mut script);
    let mut out = Out::new();
    printed(out.write_all(&script).and_then(|()| out.flush()), 0)
}
