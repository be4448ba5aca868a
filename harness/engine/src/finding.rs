//! A finding: what is wrong, where, why, and how to see it again. All reports show its text.

use std::path::PathBuf;

use serde::Serialize;
use tribunal_histories::Digest;

use crate::experiment::Experiment;
use crate::judge::Outcomes;

/// How a trace, or a run without steps, was made smaller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Shrinking {
    /// The original number of steps or operations.
    pub from: usize,
    /// The number that is left.
    pub to: usize,
    /// How many candidates were tried.
    pub tried: usize,
    /// True if no single step can be left out any more.
    pub minimal: bool,
    /// For a run without steps: what else is left of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<LesserRun>,
}

/// A run of real processes with fewer operations and faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LesserRun {
    /// The original number of faults, and the number that is left.
    pub faults: (usize, usize),
    /// The command that repeats it.
    pub command: String,
}

impl Shrinking {
    fn sentence(&self) -> String {
        let Self {
            from,
            to,
            tried,
            minimal,
            run,
        } = self;
        let (size, bound) = match run {
            None => (format!("{from} → {to} steps"), "no step can be left out"),
            Some(LesserRun {
                faults: (all, left),
                ..
            }) => (
                format!("{from} → {to} operations, {all} → {left} faults"),
                "none can be left out",
            ),
        };
        let bound = if *minimal { bound } else { STOPPED };
        format!("          shrunk {size}, {tried} tried; {bound}")
    }
}

/// How many seeds are tried for each smaller run, beginning with that of the failure.
pub const SEEDS_TRIED: u64 = 32;

/// What is said of a search that was stopped at its limit.
const STOPPED: &str = "stopped at its bound";

/// A smaller run that fails for the same reason, for failures whose steps cannot be left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SmallerRun {
    /// The number of steps of the original run.
    pub from: usize,
    /// The number of steps of this run.
    pub to: usize,
    /// Its size, in words.
    pub size: String,
    /// Its seed.
    pub seed: u64,
    /// How many runs were tried.
    pub tried: usize,
    /// True if nothing that was tried can be reduced any more.
    pub minimal: bool,
    /// The command that repeats it.
    pub command: String,
}

impl SmallerRun {
    fn sentence(&self) -> String {
        let (from, to, size, seed) = (self.from, self.to, &self.size, self.seed);
        let bound = match self.minimal {
            true => &format!("with less of one of these, none of {SEEDS_TRIED} seeds fails"),
            false => STOPPED,
        };
        format!(
            "          a smaller run fails so too, and is told here: {from} → {to} steps, {size}, seed {seed}\n          \
             {} runs tried; {bound}",
            self.tried
        )
    }
}

/// A failure, as the first run that shows it has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The name of this kind of failure: the same for all runs that violate the same property.
    pub fingerprint: String,
    /// The protocol, or the kind of system.
    pub protocol: &'static str,
    /// True if the nodes belong to our own protocols.
    pub is_ours: bool,
    /// The ids of the planted bugs that are on.
    pub bugs: Vec<&'static str>,
    /// The violated property: the id of a cluster property, `linearizability`, the name of a plain checker, or
    /// `liveness`.
    pub violated: String,
    /// The failure, as its checker describes it.
    pub headline: String,
    /// What happened, in a sentence for people who do not know the checker or the property.
    pub sentence: String,
    /// Why it is wrong. The first sentence begins with "Because".
    pub because: Vec<String>,
    /// The first seed that shows it.
    pub seed: u64,
    /// The digest of the steps of that run.
    pub digest: Digest,
    /// All seeds that show it.
    pub seeds: Vec<u64>,
    /// How the trace was made smaller, if it was.
    pub shrinking: Option<Shrinking>,
    /// A smaller run that fails in the same way, if one was found. Sentences, steps and trace then belong to that run.
    pub smaller: Option<SmallerRun>,
    /// Where the nodes' standard error is stored, if they wrote any.
    pub stderr: Option<PathBuf>,
    /// True if a replay of the steps gave the same run; `None` for failures that steps do not show (liveness).
    pub replays: Option<bool>,
    /// The steps as lines of a table, with its heading.
    pub table: Vec<String>,
    /// What was recorded of the run.
    pub record: RunRecord,
    /// The command that shows the failure again from the record, if there is one.
    pub replay_command: Option<String>,
    /// The command that repeats the run from its seed or, with real processes, makes another run like it.
    pub seed_command: String,
}

/// What was recorded of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunRecord {
    /// A trace, with its steps.
    Trace(PathBuf),
    /// A history. The steps of real processes cannot be replayed.
    History(PathBuf),
}

/// How many lines of the table a text shows. The last ones matter most.
const TABLE_ROWS_MAX: usize = 60;

/// Returns the name of a kind of failure.
pub fn fingerprint(protocol: &str, violated: &str) -> String {
    let digest = Digest::default().then(protocol).then(violated).to_string();
    digest[..6].to_owned()
}

impl Finding {
    /// Returns the finding on a failing run. Its steps have to be added.
    pub fn of<E: Experiment>(
        plan: &E,
        outcomes: &Outcomes,
        sentences: &[String],
        record: RunRecord,
    ) -> Self {
        let violated = &outcomes.violated;
        let mut sentences = sentences.iter();
        Self {
            fingerprint: fingerprint(plan.subject(), violated),
            protocol: plan.subject(),
            is_ours: E::IS_OURS,
            bugs: plan.bugs(),
            violated: violated.clone(),
            headline: sentences.next().unwrap_or(violated).clone(),
            sentence: String::new(),
            because: sentences.cloned().collect(),
            seed: outcomes.seed,
            digest: outcomes.digest,
            seeds: vec![outcomes.seed],
            shrinking: None,
            smaller: None,
            stderr: None,
            replays: None,
            table: Vec::new(),
            record,
            replay_command: None,
            seed_command: plan.command(outcomes.seed),
        }
    }

    /// Returns the whole text: what happened, where, why it is wrong, and how to see it again.
    pub fn text(&self) -> String {
        let lines = self.files_and_commands().join("\n");
        format!("{}\n\n{lines}", self.story())
    }

    /// Returns what happened, where, and why it is wrong.
    pub fn story(&self) -> String {
        let mut lines = vec![format!(
            " INVALID  {}   seed {}, fingerprint {}",
            self.headline, self.seed, self.fingerprint
        )];
        if !self.bugs.is_empty() {
            lines.push(format!(
                "          planted bugs are on: {}",
                self.bugs.join(", ")
            ));
        }

        lines.extend(self.shrinking.as_ref().map(Shrinking::sentence));
        lines.extend(self.smaller.as_ref().map(SmallerRun::sentence));
        lines.push(String::new());
        lines.extend(self.table_lines());
        lines.extend(self.because.iter().map(|sentence| format!("  {sentence}")));
        lines.push(format!("  Property: {}.", self.violated));
        lines.join("\n")
    }

    fn table_lines(&self) -> Vec<String> {
        let Some((heading, rows)) = self.table.split_first() else {
            return Vec::new();
        };
        let mut lines = vec![heading.clone()];
        let skipped = rows.len().saturating_sub(TABLE_ROWS_MAX);
        if skipped > 0 {
            let is_run =
                { self.shrinking.as_ref() }.is_some_and(|shrinking| shrinking.run.is_some());
            lines.push(match is_run {
                true => format!("        … and {skipped} before"),
                false => format!("        … {skipped} steps before; `replay -v` shows them"),
            });
        }
        lines.extend_from_slice(&rows[skipped..]);
        lines.push(String::new());
        lines
    }

    fn files_and_commands(&self) -> Vec<String> {
        let (record, path, again) = match &self.record {
            RunRecord::Trace(path) => ("trace", path, "or"),
            RunRecord::History(path) => ("history", path, "another"),
        };
        let mut lines = vec![(record, path.display().to_string())];
        let stderr = self.stderr.as_ref();
        lines.extend(stderr.map(|folder| ("stderr", folder.display().to_string())));

        // The steps belong to another run, so the reader must not trust them.
        if self.replays == Some(false) {
            let why = match self.is_ours {
                true => "a bug of this tool, please report it",
                false => "the program is not deterministic",
            };
            let text = format!("taking its steps again did NOT give the same run: {why}");
            lines.push(("", text));
        }

        let replay = self.replay_command.clone();
        let again = replay.as_ref().map_or("again", |_| again);
        lines.extend(replay.map(|command| ("replay", command)));
        lines.push((again, self.seed_command.clone()));
        let smaller = { self.smaller.as_ref() }.map(|smaller| &smaller.command);
        let lesser = { self.shrinking.iter() }.filter_map(|shrinking| shrinking.run.as_ref());
        let commands = smaller.into_iter().chain(lesser.map(|run| &run.command));
        lines.extend(commands.map(|command| ("smaller", command.clone())));
        let lines = lines.iter();
        lines
            .map(|(label, text)| format!("  {label:<7}  {text}"))
            .collect()
    }
}
