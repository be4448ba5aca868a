//! Reports the error that ends a command: on standard error, and with `--message-format json` also as a line of JSON.

use std::ffi::OsString;
use std::io::{self, Write};

use serde_json::json;
use tribunal_engine::util::secrets;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_session::options::MessageFormat;

use super::panics;
use crate::cli::Resolved;

const FLAG: &str = "message-format";

fn format_named(name: Option<&str>) -> MessageFormat {
    if name == Some("json") {
        MessageFormat::Json
    } else {
        MessageFormat::Human
    }
}

/// Returns the format that the arguments or the environment ask for, even if the arguments cannot be parsed.
pub(crate) fn requested_format(arguments: &[OsString]) -> MessageFormat {
    let before_dashes = arguments.iter().take_while(|word| *word != "--");
    let mut words = before_dashes
        .filter_map(|word| word.to_str())
        .flat_map(|word| word.splitn(2, '='));
    if words.any(|word| word.strip_prefix("--") == Some(FLAG)) {
        return format_named(words.next());
    }
    format_named(std::env::var("TRIBUNAL_MESSAGE_FORMAT").ok().as_deref())
}

/// Returns the format of a command whose arguments were parsed.
pub(crate) fn resolved_format(resolved: &Resolved) -> MessageFormat {
    format_named(resolved.flags.get(FLAG).map(|flag| &*flag.value))
}

/// Prints an error, and returns its exit code.
pub(crate) fn report(error: &anyhow::Error, format: MessageFormat) -> Exit {
    let exit = print(error);
    if format == MessageFormat::Json && exit != Exit::Valid {
        let text = text(error);
        // The lines of `check` have their kind in `tribunal`, and those of other commands in `event`.
        let line =
            json!({"event": "error", "tribunal": "error", "error": text, "exit": exit.code()});
        // Standard error has it in any case.
        let _ = writeln!(io::stdout(), "{line}");
    }
    exit
}

/// Returns the message of an error, without its secrets.
pub(crate) fn text(error: &anyhow::Error) -> String {
    let text = match error.downcast_ref::<clap::Error>() {
        Some(error) => without_secrets(error),
        None => secrets::hide(&format!("{error:#}")).into_owned(),
    };
    text.trim_start_matches("error: ").trim_end().to_owned()
}

fn without_secrets(error: &clap::Error) -> String {
    let arguments = std::env::args_os().map(|it| it.to_string_lossy().into_owned());
    secrets::hide_arguments(&error.render().to_string(), &Vec::from_iter(arguments))
}

fn print(error: &anyhow::Error) -> Exit {
    if let Some(arguments) = error.downcast_ref::<clap::Error>() {
        // There is nowhere to report that standard error is closed.
        if !arguments.use_stderr() {
            let _ = arguments.print();
            return Exit::Valid;
        }

        // An argument that was not understood may be a secret. Styles would split it from its name.
        let plain = arguments.render().to_string();
        match without_secrets(arguments) {
            hidden if hidden == plain => drop(arguments.print()),
            hidden => note(&hidden),
        }
        return Exit::Usage;
    }

    let io = error.downcast_ref::<io::Error>();
    if io.is_some_and(|io| io.kind() == io::ErrorKind::BrokenPipe) {
        // The reader has closed the output, as in `tribunal list bugs | head`.
        return Exit::Valid;
    }

    note(&format!("error: {error:#}"));
    match error.downcast_ref::<Failure>() {
        Some(failure) => failure.exit,
        None if io.is_some() => Exit::Io,
        None => {
            panics::ask_for_report(&format!("{error:#}"));
            Exit::Internal
        }
    }
}
