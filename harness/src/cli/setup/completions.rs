//! `tribunal completions`: writes completions for shells.

use clap::Command;
use clap_complete::Shell;
use tribunal_report::exit::Exit;
use tribunal_report::terminal;

use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        (
            "tribunal completions bash > /usr/share/bash-completion/completions/tribunal",
            "",
        ),
        ("tribunal completions zsh > ~/.zfunc/_tribunal", ""),
    ],
    common: &[],
    notes: "",
};

/// Print shell completions
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// The shell
    shell: Shell,
}

pub(crate) fn run(args: &Args, mut program: Command) -> anyhow::Result<Exit> {
    let mut text = Vec::new();
    clap_complete::generate(args.shell, &mut program, "tribunal", &mut text);
    terminal::print(String::from_utf8_lossy(&text).trim_end());
    Ok(Exit::Valid)
}
