//! Generates `docs/reference/flags.md` from the help texts, and tests that the file is current.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;

use clap::{Arg, Command};

const INTRODUCTION: &str = "\
# Commands and flags

This page is generated from `--help`, which also has examples. [Another page](names.md) lists the names that flags accept.
";

/// Describes each flag under the first command that has it. Later commands link there, unless their flag differs.
pub(crate) fn markdown(commands: &[(String, Command)]) -> String {
    let mut page = INTRODUCTION.to_owned();
    let mut described = BTreeMap::new();

    for (name, command) in commands {
        let mut rows = String::new();
        let mut shared = BTreeMap::<&str, Vec<String>>::new();
        for arg in command.get_arguments() {
            let is_inherited = arg.is_global_set() && name != "tribunal";
            if arg.is_hide_set() || arg.get_id() == "help" || is_inherited {
                continue;
            }

            let row = row(arg);
            let first = *described.entry(row.clone()).or_insert(name);
            match arg.get_long() {
                Some(flag) if first != name => {
                    shared.entry(first).or_default().push(format!("`--{flag}`"));
                }
                _ => rows += &row,
            }
        }

        let about = command.get_about().unwrap().to_string();
        let _ = writeln!(page, "\n## {name}\n\n{}.", escaped(&about));
        if !rows.is_empty() {
            let _ = write!(page, "\n| Argument | Meaning |\n|---|---|\n{rows}");
        }
        for (first, flags) in shared {
            let (anchor, flags) = (first.replace(' ', "-"), flags.join(", "));
            let _ = writeln!(page, "\nAs for [{first}](#{anchor}): {flags}.");
        }
    }
    page
}

fn row(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help());
    let mut text = help
        .unwrap_or_else(|| panic!("{arg} has no help"))
        .to_string();

    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values = values.iter().filter(|value| !value.is_hide_set());
        let values: Vec<_> = values.map(|value| value.get_name()).collect();
        if !values.is_empty() && !arg.is_hide_possible_values_set() {
            let _ = write!(text, " [values: {}]", values.join(", "));
        }

        let defaults = arg.get_default_values().iter();
        let defaults: Vec<_> = defaults.map(|value| value.to_string_lossy()).collect();
        if !defaults.is_empty() && !arg.is_hide_default_value_set() {
            let _ = write!(text, " [default: {}]", defaults.join(","));
        }
    }
    if arg.is_required_set() && !arg.is_positional() {
        text += " [required]";
    }
    if let Some(variable) = arg.get_env().filter(|_| !arg.is_hide_env_set()) {
        let _ = write!(text, " [env: {}]", variable.display());
    }

    let short = arg.get_short().map(|letter| format!("-{letter}, "));
    let usage = format!("`{}{arg}`", short.unwrap_or_default());
    format!("| {} | {} |\n", escaped(&usage), escaped(&text))
}

/// Makes a help text fit for a table cell. Text in backticks stays code.
fn escaped(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(index, part)| {
        if index % 2 == 1 {
            return part.to_owned();
        }
        part.replace('<', "&lt;").replace('*', "\\*")
    });

    let text = parts.collect::<Vec<_>>().join("`");
    text.replace('|', "\\|")
        .replace("\n\n", "\n")
        .replace('\n', "<br>")
}

/// Compares a file of the reference with a page, or overwrites it if `UPDATE_DOCS` is set.
pub(crate) fn assert_is_current(name: &str, page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../docs/reference")
        .join(name);
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, page).unwrap();
    }
    assert!(
        fs::read_to_string(&path).unwrap_or_default() == page,
        "docs/reference/{name} is out of date: run UPDATE_DOCS=1 cargo test --workspace reference"
    );
}
