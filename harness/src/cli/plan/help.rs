//! The layout of `-h` and `--help`.
//!
//! Every command declares a [`Help`]:
//!
//! ```text
//! const HELP: Help = Help {
//!     examples: &[("tribunal clean --keep 20", "keep the 20 newest runs")],
//!     common: &["keep", "dry-run"],
//!     notes: "Only folders with a run.json are removed.",
//! };
//!
//! #[derive(clap::Args)]
//! #[command(with_help = HELP)]
//! struct Args { … }
//! ```
//!
//! `-h` then shows the examples and the common flags. `--help` shows all flags, the notes and, for a command that
//! reaches a verdict, the exit codes.

use std::fmt::Write;

use clap::{Arg, Command};
use tribunal_report::exit::EXIT_CODES;

/// Follows notes that name a page of the manual.
const PAGES: &str = " `tribunal manual --print PATH` prints a page.";

/// An example's comment moves to a line of its own if it would end beyond this column.
const COLUMNS: usize = 100;

/// What the help of a command shows besides its flags.
pub(crate) struct Help {
    /// Command lines, each with a comment that may be empty. They are never wrapped, and must not contain braces.
    pub(crate) examples: &'static [(&'static str, &'static str)],
    /// The long names of the flags that `-h` shows: at most eleven, because `-h` itself is the twelfth.
    pub(crate) common: &'static [&'static str],
    /// Paragraphs for the end of `--help`, one line each.
    pub(crate) notes: &'static str,
}

/// Lets `#[command(with_help = HELP)]` apply a [`Help`].
pub(crate) trait WithHelp {
    fn with_help(self, help: Help) -> Self;
}

impl WithHelp for Command {
    fn with_help(self, help: Help) -> Self {
        let has_flag = |name: &str| self.get_arguments().any(|arg| arg.get_long() == Some(name));
        debug_assert!(
            help.common.iter().all(|name| has_flag(name)),
            "{} lacks one of {:?}",
            self.get_name(),
            help.common
        );
        let exit_codes = if has_flag("expect") { EXIT_CODES } else { "" };
        let pages = if help.notes.contains("docs/") {
            PAGES
        } else {
            ""
        };
        let notes = format!("{}{pages}\n\n{exit_codes}", help.notes);

        // clap wraps `before_help`, but not the text of a template. `before_help` is only kept for the man pages.
        let examples = examples(help.examples);
        let template = format!(
            "{{about-with-newline}}\n{examples}\n{{usage-heading}} {{usage}}\n\n{{all-args}}{{after-help}}"
        );
        let command = self
            .help_template(template)
            .before_help(examples)
            .mut_args(|arg| layout_flag(arg, help.common));
        match notes.trim() {
            "" => command,
            notes => command.after_long_help(notes.to_owned()),
        }
    }
}

/// Leaves a flag out of `-h` unless it is common, and names its environment variable only in `--help`.
fn layout_flag(arg: Arg, common: &[&str]) -> Arg {
    let is_rare = arg.get_long().is_some_and(|name| !common.contains(&name));
    let arg = arg.hide_short_help(is_rare);
    let (Some(variable), Some(text)) = (arg.get_env(), arg.get_long_help().or(arg.get_help()))
    else {
        return arg;
    };

    // This runs at every start, and `ansi` does not scan the text for styles to remove.
    let text = format!("{} [env: {}]", text.ansi(), variable.display());
    arg.long_help(text).hide_env(true)
}

fn examples(examples: &[(&str, &str)]) -> String {
    let fits = |width: usize, comment: &str| width + comment.chars().count() + 6 <= COLUMNS;
    let commented = examples.iter().filter(|(_, comment)| !comment.is_empty());
    let width = commented.clone().map(|(line, _)| line.len()).max();
    let width = width.filter(|width| commented.clone().all(|(_, comment)| fits(*width, comment)));

    let mut text = String::from("Examples:\n");
    for (line, comment) in examples {
        let _ = match width {
            _ if comment.is_empty() => writeln!(text, "  {line}"),
            Some(width) => writeln!(text, "  {line:<width$}  # {comment}"),
            None => writeln!(text, "  # {comment}\n  {line}"),
        };
    }
    text
}

const EXAMPLES: &[(&str, &str)] = &[
    ("tribunal audit etcd", "test a real server under faults"),
    (
        "tribunal check history.jsonl -m register",
        "check a recorded history",
    ),
    (
        "tribunal simulate raft",
        "simulate a built-in protocol under faults",
    ),
];

const GROUPS: &[(&str, &[&str])] = &[
    ("Your system", &["init", "audit", "check"]),
    ("Protocols", &["simulate", "explore"]),
    (
        "Failures",
        &["replay", "keep", "logs", "shrink", "serve", "clean"],
    ),
    (
        "More",
        &[
            "campaign", "convert", "generate", "list", "manual", "doctor",
        ],
    ),
];

/// Gives the program its own help: three examples, and the commands in groups.
pub(crate) fn with_overview(program: Command) -> Command {
    let mut groups = String::new();
    for (heading, names) in GROUPS {
        let _ = writeln!(groups, "{heading}:");
        for name in *names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            let about = about
                .map(|about| about.ansi().to_string())
                .unwrap_or_default();
            let _ = writeln!(groups, "  {name:<10}{about}");
        }
        groups.push('\n');
    }

    let examples = examples(EXAMPLES);
    let template = format!(
        "{{about-with-newline}}\n{examples}\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    );
    program
        .help_template(template)
        .before_help(examples)
        .after_help(
            "Use `tribunal COMMAND -h` for examples and common flags, and `--help` for all flags.",
        )
        .after_long_help(EXIT_CODES)
}

/// Moves the examples of a command and its subcommands to where man pages show them.
pub(crate) fn for_man_pages(command: Command) -> Command {
    let parts = [command.get_before_help(), command.get_after_long_help()];
    let parts: Vec<_> = parts.iter().flatten().map(ToString::to_string).collect();
    command
        .after_long_help(parts.join("\n"))
        .mut_subcommands(for_man_pages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_move_to_their_own_lines_if_one_does_not_fit() {
        assert_eq!(
            examples(&[("a", "first"), ("bcd", "second"), ("e f g", "")]),
            "Examples:\n  a    # first\n  bcd  # second\n  e f g\n"
        );
        let long = "x".repeat(COLUMNS);
        assert_eq!(
            examples(&[("a", "first"), (&long, "second")]),
            format!("Examples:\n  # first\n  a\n  # second\n  {long}\n")
        );
    }
}
