//! `tribunal list`: lists everything that has a name in one of the registries.
//!
//! `tribunal list bugs raft` prints the planted bugs of Raft, each with what it breaks and how it is found.

use std::io::Write;

use anstyle::Style;
use clap::builder::{PossibleValue, PossibleValuesParser};
use serde_json::json;
use tribunal_engine::plan::workload::{self, REGISTRY, System};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::paragraph::wrapped;
use tribunal_session::options::MessageFormat;
use tribunal_simulator::names::protocol_named;

use super::catalogue::{Entry, SECTIONS, Section, workload_entry};
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal list", "the kinds of things that can be listed"),
        ("tribunal list faults", "the values of --faults"),
        (
            "tribunal list bugs raft",
            "the planted bugs of one protocol",
        ),
        ("tribunal list models --message-format json", ""),
    ],
    common: &["message-format"],
    notes: "",
};

/// List protocols, servers, workloads, faults, models and more
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    /// What to list [default: an overview]
    #[arg(value_parser = PossibleValuesParser::new(kinds()))]
    kind: Option<String>,

    /// List only what belongs to this protocol
    protocol: Option<String>,

    /// Print text or JSON Lines
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    message_format: MessageFormat,
}

/// The longest line of text.
const COLUMNS: usize = 100;

/// The kind whose text covers all subjects. Its JSON has only the workloads of built-in protocols.
const WORKLOADS: &str = "workloads";

fn kinds() -> impl Iterator<Item = PossibleValue> {
    SECTIONS
        .iter()
        .map(|section| PossibleValue::new(section.name))
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let section = args.kind.as_deref().and_then(Section::named);
    let protocol = args.protocol.as_deref().map(protocol_named).transpose()?;
    let protocol = protocol.map(|protocol| protocol.name);

    let lines = match (args.message_format, section) {
        (MessageFormat::Human, Some(section))
            if section.name == WORKLOADS && protocol.is_none() =>
        {
            all_workloads(section.about)
        }
        (MessageFormat::Human, Some(section)) => {
            describe(section.about, &entries(section, protocol)?)
        }
        (MessageFormat::Human, None) => overview(),
        (MessageFormat::Json, _) => {
            let sections = section.map_or(SECTIONS, std::slice::from_ref);
            let mut lines = Vec::new();
            for section in sections {
                let entries = entries(section, protocol)?;
                lines.extend(
                    entries
                        .iter()
                        .map(|entry| json_line(section.name, entry).to_string()),
                );
            }
            lines
        }
    };

    let text = lines.join("\n") + "\n";
    anstream::stdout().write_all(text.as_bytes())?;
    Ok(Exit::Valid)
}

/// Returns the things of a kind, or only those of one protocol.
///
/// # Errors
///
/// If a protocol is given, but such things do not belong to protocols.
fn entries(section: &Section, protocol: Option<&str>) -> Result<Vec<Entry>, Failure> {
    let mut entries = section.entries();
    let Some(protocol) = protocol else {
        return Ok(entries);
    };

    if !section.is_of_protocols() {
        let text = format!(
            "{} do not belong to a protocol; use `tribunal list {0}`",
            section.name
        );
        return Err(Failure::usage(text));
    }
    entries.retain(|entry| entry.is_of(protocol));
    Ok(entries)
}

fn overview() -> Vec<String> {
    let bold = Style::new().bold();
    let longest = SECTIONS.iter().map(|section| section.name.len()).max();
    let longest = longest.unwrap_or(0);
    let indent = longest + 7;
    let mut lines = Vec::new();
    for section in SECTIONS {
        let count = match section.name {
            WORKLOADS => REGISTRY.len(),
            _ => section.entries().len(),
        };
        let mut label = format!("{bold}{:<longest$}{bold:#}{count:>5}  ", section.name);
        for line in wrapped(section.about, COLUMNS - indent) {
            lines.push(label + &line);
            label = " ".repeat(indent);
        }
    }
    lines.push("\nUse `tribunal list KIND` for details.".to_owned());
    lines
}

/// Describes each workload once, and ends with a table of the models that judge it for each kind of subject.
fn all_workloads(about: &str) -> Vec<String> {
    let mut entries = Vec::from_iter(REGISTRY.iter().map(|it| workload_entry(it, Vec::new())));
    entries.sort_by_key(Entry::title);
    let mut lines = describe(about, &entries);

    let row = |name: &str, [server, program, protocol]: [&str; 3]| {
        format!("{name:<18}{server:<20}{program:<20}{protocol}")
    };
    lines
        .push("\nThe subjects that have each workload, and the model that checks it:\n".to_owned());
    lines.push(row(
        "",
        ["server", "Maelstrom program", "built-in protocol"],
    ));
    entries.dedup_by_key(|it| it.title());
    for Entry { name, .. } in &entries {
        let systems = [System::Program, System::Maelstrom, System::Cluster];
        let model = |system| workload::Entry::find_for(system, name).map_or("-", |it| it.model);
        lines.push(row(name, systems.map(model)));
    }
    lines
}

fn describe(about: &str, entries: &[Entry]) -> Vec<String> {
    let mut lines = wrapped(about, COLUMNS);
    let (bold, dimmed) = (Style::new().bold(), Style::new().dimmed());
    for entry in entries {
        lines.push(format!("\n{bold}{}{bold:#}", entry.title()));
        let about = wrapped(&entry.about, COLUMNS - 4);
        lines.extend(about.iter().map(|line| format!("    {line}")));
        for fact in entry.shown_facts() {
            // Phrases have their own lines, but names are put on one line.
            let phrases = fact.texts.iter().any(|text| text.contains(' '));
            let text = fact.texts.join(if phrases { "\n" } else { ", " });
            let mut label = fact.label;
            for line in text.lines().flat_map(|text| wrapped(text, COLUMNS - 18)) {
                lines.push(format!("    {dimmed}{label:<14}{dimmed:#}{line}"));
                label = "";
            }
        }
    }
    lines
}

/// Returns a thing as JSON, with its facts as fields.
fn json_line(kind: &str, entry: &Entry) -> serde_json::Value {
    let mut line = json!({ "kind": kind, "name": entry.name, "about": entry.about });
    if let Some(id) = entry.id {
        line["id"] = json!(id);
    }
    for fact in &entry.facts {
        line[fact.label.replace(' ', "_")] = json!(fact.texts);
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_has_things_and_things_have_different_names() {
        for section in SECTIONS {
            let mut names: Vec<_> = section.entries().iter().map(Entry::title).collect();
            let all = names.len();
            assert!(all > 0, "{} is empty", section.name);
            names.sort();
            names.dedup();
            assert_eq!(names.len(), all, "two {} have one name", section.name);
        }
    }
}
