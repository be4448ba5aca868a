//! Turns the failure of an exploration into an entry of a regression file.
//!
//! A changed program cannot take the old steps. So the entry has the command of a search, and `tribunal replay` makes
//! that search again. The bounds of a program grow with time, so its entry has those within which it failed.

use std::path::Path;

use clap::Args as _;
use tribunal_engine::investigate::regression::{Regression, file};
use tribunal_engine::plan::nemesis::NodeNames;
use tribunal_engine::util::command::quoted;
use tribunal_histories::{History, fingerprint};
use tribunal_report::directory::kept;
use tribunal_report::explanation::Explanation;
use tribunal_session::Invocation;
use tribunal_session::files::keepable::{Keepable, portable};

use super::options::{Bounds, Options};

/// The flags that do not change what a search finds.
const DROPPED_FLAGS: [&str; 7] = [
    "checkpoint",
    "checkpoint-every",
    "resume",
    "shard",
    "worker",
    "peers",
    "output",
];

/// The time limit of a search that has failed in less. It must be complete once the program is fixed.
const BUDGET: &str = "1h";

/// The arguments of a search that repeats a failure.
pub(super) struct KeptSearch(Vec<String>);

/// Returns whether an entry is that of an exploration.
pub fn is_exploration(entry: &Regression) -> bool {
    entry.command.starts_with("explore ")
}

impl KeptSearch {
    /// Returns the user's own search or, given the flags of some bounds, the search within those.
    pub(super) fn new(options: &Options, invocation: &Invocation, bounds: Option<&str>) -> Self {
        let mut command = invocation.command.clone();
        DROPPED_FLAGS
            .iter()
            .for_each(|flag| _ = command.remove(flag));
        if options.seed != 0 {
            command.push("seed", Some(options.seed.to_string()));
        }
        for topic in &options.accept_untested {
            command.push("accept-untested", Some(topic.to_string()));
        }

        let Some(bounds) = bounds else {
            if let Some(budget) = options.budget {
                command.push("budget", Some(format!("{}ms", budget.as_millis())));
            }
            return Self(command.words_for_entry());
        };
        let known = Bounds::augment_args(clap::Command::new("explore"));
        let old = known.get_arguments().filter_map(clap::Arg::get_long);
        old.chain(["deep-states"])
            .for_each(|flag| _ = command.remove(flag));
        command.push("budget", Some(BUDGET.to_owned()));

        let mut words = command.words_for_entry();
        let end = words
            .iter()
            .position(|it| it == "--")
            .unwrap_or(words.len());
        words.splice(end..end, shell_words::split(bounds).unwrap_or_default());
        Self(words)
    }

    /// Writes the entry to the folder of its failure.
    pub(super) fn write(&self, failure: &Explanation<'_>, folder: &Path) {
        let command = Vec::from_iter(self.0.iter().map(|word| quoted(&portable(word)))).join(" ");
        let mut entry = Regression {
            test: format!("explore-{:08x}", fingerprint(&command) as u32),
            id: failure.id.clone(),
            command,
            ..Regression::default()
        };
        entry.symptom.property.clone_from(&failure.property);

        let keepable = Keepable {
            entry: file::render(&entry, &History::default(), NodeNames::default()),
            destination: file::NAME.to_owned(),
        };
        kept(keepable.write(folder));
    }
}
