//! Writes the catalogue as a page for users, `docs/reference/names.md`. A test compares the file with the output of this
//! module.

use std::fmt::Write;

use tribunal_checkers::properties::events;
use tribunal_histories::SortedSet;
use tribunal_report::exit::EXIT_CODES;

use super::catalogue::{Entry, Fact, SECTIONS, Section};

/// Returns the page with everything that users can choose from.
pub(crate) fn markdown() -> String {
    let mut page = String::from(
        "# Workloads, faults and models\n\n\
         The names that flags accept. `tribunal list KIND` prints them with more details, and `tribunal COMMAND \
         --help` describes the flags. This page is generated from the same lists.\n\n",
    );
    let sections = || SECTIONS.iter().filter(|section| !section.is_of_protocols());
    for section in sections() {
        let _ = writeln!(page, "- [{0}](#{0})", section.name);
    }

    page.push_str("- [properties](#properties)\n- [exit codes](#exit-codes)\n");
    let mut earlier = Vec::new();
    for section in sections() {
        let _ = writeln!(page, "\n## {}\n\n{}", section.name, section.about);
        for entry in section.entries() {
            // Facts that an earlier section gives about the same thing are not repeated.
            write_entry(&mut page, &abridged(section, &entry, &earlier));
            earlier.push(entry);
        }
    }

    property_table(&mut page);
    exit_codes(&mut page);
    page
}

/// Shortens an entry: leaves out facts that only `tribunal list` shows, and facts that an earlier section gives about
/// the same thing.
fn abridged(section: &Section, entry: &Entry, earlier: &[Entry]) -> Entry {
    let mut short = entry.clone();
    let is_about_runs = |fact: &Fact| ["must be seen", "needs to"].contains(&fact.label);
    short.facts.retain(|fact| !is_about_runs(fact));
    if section.name == "protocols" {
        short.facts.clear();
        let (first, _) = entry.about.split_once(". ").unwrap_or((&entry.about, ""));
        short.about = format!("{first}.");
    }
    if let Some(same) = earlier.iter().find(|other| other.about == entry.about) {
        short.about = format!("See [{0}](#{0}).", same.name);
        short.facts.retain(|fact| !same.facts.contains(fact));
    }
    short
}

fn write_entry(page: &mut String, entry: &Entry) {
    let _ = writeln!(page, "\n### {}\n\n{}", entry.title(), entry.about);
    if !entry.facts.is_empty() {
        page.push('\n');
    }

    for fact in entry.shown_facts() {
        match &fact.texts[..] {
            [text] => {
                let _ = writeln!(page, "- {}: {text}", fact.label);
            }
            texts if texts.iter().any(|text| text.contains(' ')) => {
                let _ = writeln!(page, "- {}:", fact.label);
                for text in texts {
                    let _ = writeln!(page, "  - {text}");
                }
            }
            texts => {
                let _ = writeln!(page, "- {}: {}", fact.label, texts.join(", "));
            }
        }
    }
}

/// Writes the properties of protocol events, with the codes by which reports name them.
fn property_table(page: &mut String) {
    page.push_str(
        "\n## properties\n\nThese are the properties of [protocol events](protocol-events.md#properties). `tribunal list \
         properties PROTOCOL` has those of a built-in protocol.\n\n| code | name | statement |\n|---|---|---|\n",
    );

    let mut listed = SortedSet::new();
    for info in events::properties().filter(|info| listed.insert(info.id)) {
        let statement = info.statement.replace('|', "\\|");
        let _ = writeln!(page, "| {} | {} | {statement} |", info.id, info.name);
    }
}

/// Writes the table of exit codes from the help text as a table of the page.
fn exit_codes(page: &mut String) {
    page.push_str("\n## exit codes\n\n| code | meaning |\n|---|---|\n");
    for line in EXIT_CODES.lines().skip(1) {
        if let Some((code, meaning)) = line.trim().split_once(' ') {
            let _ = writeln!(page, "| {code} | {} |", meaning.trim());
        }
    }
}
