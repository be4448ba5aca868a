//! The folder of a cell, with the broken server or its correct twin.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

use super::Mistake;
use crate::matrix::cell::{Outcome, Verdict};
use crate::matrix::subjects::server::{LOAD, SUBJECT, place};
use crate::support::invocation::Place;

/// The mistakes that only [`KEYED`] notices. Other cells lack these properties, which a repeated ticket violates too.
const KEYED_MISTAKES: [&str; 3] = ["lost", "twice", "overlap"];

/// The properties that relate lines by a key. With `: ` for ` = `, the lines are YAML.
const KEYED: [&str; 4] = [
    "eventually_ms = 500",
    "at_least_once = { logged = { operation = 'generate', by = 'result', match = 'issued (?<key>.+)' } }",
    "at_most_once = { once = 'issued (?<key>.+)' }",
    "exclusive = { alone = { begin = 'entering', end = 'leaving' } }",
];

pub(super) struct Project {
    pub(super) place: Place,
    pub(super) mistake: &'static Mistake,
    /// False for the correct twin.
    pub(super) is_broken: bool,
    pub(super) batch: u64,
}

/// Returns the files below a folder whose names end like this. Links are not followed.
fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_type().unwrap().is_dir() {
            found.extend(files(&entry.path(), ending));
        } else if entry.file_name().to_string_lossy().ends_with(ending) {
            found.push(entry.path());
        }
    }
    found
}

fn has_duplicate(history: &str) -> bool {
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Json>(line).unwrap());
    let mut tickets = BTreeSet::new();
    events
        .filter(|event| event["type"] == "ok" && event["f"] == "generate")
        .any(|event| !tickets.insert(event["value"].to_string()))
}

impl Project {
    pub(super) fn new(mistake: &'static Mistake, is_broken: bool, batch: u64) -> Self {
        let project = Self {
            place: place(),
            mistake,
            is_broken,
            batch,
        };
        project.install(project.version());
        if KEYED_MISTAKES.contains(&mistake.name) {
            let output = format!("output:\n    {}", KEYED.join("\n    ").replace(" = ", ": "));
            let compose = project.place.read("compose.yaml");
            project
                .place
                .write("compose.yaml", compose.replace("output:", &output));
        }
        project
    }

    /// Returns the server's first argument: the mistake, or `none` for the twin.
    pub(super) fn version(&self) -> &'static str {
        if self.is_broken {
            self.mistake.name
        } else {
            "none"
        }
    }

    /// Writes `subject.toml` for a server with these mistakes.
    pub(super) fn install(&self, mistakes: &str) {
        let mut subject = SUBJECT.replace("\"none\"", &format!("\"{mistakes}\""));
        if KEYED_MISTAKES.contains(&self.mistake.name) || mistakes.contains("known-lost") {
            subject = subject.replace("[output]", &format!("[output]\n{}", KEYED.join("\n")));
        }
        let nodes = self.mistake.nodes;
        self.place
            .write("subject.toml", format!("nodes = {nodes}\n{subject}"));
    }

    /// Replaces a part of `subject.toml`.
    pub(super) fn edit(&self, old: &str, new: &str) {
        let subject = self.place.read("subject.toml");
        assert!(subject.contains(old), "no `{old}` in\n{subject}");
        self.place.write("subject.toml", subject.replace(old, new));
    }

    /// Returns the flags of a short audit. Each of `changes` replaces the flag of its name, or is added.
    pub(super) fn flags(&self, changes: &str) -> String {
        let (faults, seed) = (self.mistake.faults, self.batch);
        let usual = format!(
            "--faults={faults} --seeds={seed}..+1 --shrink=off --run-timeout=20m --virtual-time {LOAD}"
        );

        let name = |flag: &str| flag.split('=').next().map(str::to_owned);
        let is_changed = |flag: &str| changes.split_whitespace().any(|it| name(it) == name(flag));
        let kept = usual.split_whitespace().filter(|flag| !is_changed(flag));
        Vec::from_iter(kept.chain(changes.split_whitespace())).join(" ")
    }

    /// Runs a command that must reach a verdict, or else succeed.
    #[expect(clippy::print_stdout, reason = "a failing test shows all its commands")]
    pub(super) fn run(&self, arguments: &str) -> Outcome {
        let outcome = Outcome::from(self.place.run(arguments));
        let headline = outcome.text.lines().next().unwrap_or_default();
        println!("{}: tribunal {arguments}\n    {headline}", self.version());

        assert_ne!(outcome.verdict, Verdict::Refused, "{}", outcome.text);
        outcome
    }

    pub(super) fn succeed(&self, arguments: &str) {
        let Outcome { verdict, text } = self.run(arguments);
        assert_eq!(verdict, Verdict::Valid, "{text}");
    }

    /// Audits `subject.toml`, with some changes to the usual [flags](Self::flags).
    pub(super) fn audit(&self, changes: &str) -> Outcome {
        self.run(&format!("audit subject.toml {}", self.flags(changes)))
    }

    /// Returns the failures in the latest run's `verdict.json`, if there is one.
    pub(super) fn findings(&self) -> String {
        let verdict = fs::read_to_string(self.place.latest().join("verdict.json"));
        let verdict: Json = serde_json::from_str(&verdict.unwrap_or_default()).unwrap_or_default();
        verdict["findings"].to_string()
    }

    fn texts(&self, ending: &str) -> impl Iterator<Item = String> {
        let paths = files(self.place.path(), ending).into_iter();
        paths.map(|path| String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned())
    }

    /// Returns whether a node has printed this in any run so far.
    pub(super) fn has_printed(&self, text: &str) -> bool {
        self.texts(".log").any(|log| log.contains(text))
    }

    /// Returns whether any run so far shows the mistake, whatever its verdict was.
    pub(super) fn shows_mistake(&self) -> bool {
        self.has_printed(&format!("made the mistake {}\n", self.mistake.name))
            || self.texts("history.jsonl").any(|it| has_duplicate(&it))
    }

    /// Deletes the folders of all runs so far.
    pub(super) fn forget_runs(&self) {
        fs::remove_dir_all(self.place.path().join("target")).unwrap();
    }
}
