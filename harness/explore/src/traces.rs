//! Reads, explains and stores traces, for `replay`, `shrink` and `explore`.

use std::fs::File;
use std::io::{BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use tribunal_checkers::properties::properties_for;
use tribunal_checkers::{Answer, Limits};
use tribunal_engine::investigate::finding::fingerprint;
use tribunal_engine::judge::{LIVENESS, takes_time};
use tribunal_engine::run::events::Story;
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::renamed;
use tribunal_histories::{Trace, TraceError};
use tribunal_maelstrom as maelstrom;
use tribunal_protocols::any::Implementation;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::scenario::Scenario;
use tribunal_report::exit::Failure;
use tribunal_report::explain::labelled;
use tribunal_report::explanation::{Explanation, is_doubtful};
use tribunal_report::pages::html;
use tribunal_session::files::outputs;
use tribunal_session::files::scratch::scratch_folder;
use tribunal_simulator::names::shown_name;
use tribunal_simulator::replay::Replayed;
use tribunal_simulator::runner::runner;
use tribunal_simulator::scenario;
use tribunal_simulator::steps::story_of;

/// A trace whose steps were taken again.
pub struct Replay<'a> {
    pub trace: &'a Trace,
    pub run: Replayed,
    pub story: Story,
    /// For an audited program: the first thing that it did differently.
    pub difference: Option<String>,
}

impl<'a> Replay<'a> {
    /// Replays a trace of a built-in protocol, or of a Maelstrom program.
    pub fn of(trace: &'a Trace) -> Result<Self, Failure> {
        if is_audit(trace) {
            let replayed = in_scratch_folder(|folder| maelstrom::replay(trace, folder))?;
            let difference = replayed
                .first_difference
                .map(|difference| difference.to_string());
            return Ok(Self {
                trace,
                run: replayed.run,
                story: replayed.story,
                difference,
            });
        }

        let replayed = story_of(protocol_of(trace)?, trace, Limits::default());
        let (run, story) = replayed.map_err(Failure::usage)?;
        Ok(Self {
            trace,
            run,
            story,
            difference: None,
        })
    }

    /// Explains the failure of the steps or, if they do not fail by themselves, the recorded one.
    pub fn explain(&self) -> Explanation<'_> {
        let Self {
            trace, run, story, ..
        } = self;
        let (protocol, steps) = (&trace.header.protocol, trace.end.steps as u64);
        let violated = if run.violated.is_empty() {
            &trace.end.violated
        } else {
            &run.violated
        };

        let mut failure = Explanation::of_trace(&run.history, &run.verdict, story);
        failure.id = fingerprint(protocol, violated);
        failure.property.clone_from(violated);
        if run.verdict.answer() != Answer::Invalid {
            failure.reasons.clear();
        }
        if failure.context.is_empty() {
            failure
                .context
                .push(format!("violates {}", property_label(protocol, violated)));
        }
        failure.context.push(format!(
            "{}, {}",
            shown_name(protocol),
            counted(steps, "step")
        ));
        failure
    }

    /// Writes a page with all steps.
    pub fn draw(&self, page: &Path) -> Result<(), Failure> {
        let Self {
            trace, run, story, ..
        } = self;
        outputs::write(
            page,
            outputs::PAGE,
            &html::steps(trace, story, &run.history, &run.verdict),
        )
    }

    /// Returns an error unless the steps fail in a way that can be shrunk. `path` is the file of the trace.
    pub fn require_failure(&self, path: &Path) -> Result<(), Failure> {
        // A program is examined again after its steps.
        let needs_time = |violated: &str| {
            takes_time(violated) && !(is_audit(self.trace) && violated == LIVENESS)
        };
        let why = if needs_time(&self.trace.end.violated) || needs_time(&self.run.violated) {
            "a liveness failure depends on time, which a trace does not record, so it cannot be shrunk; use `replay` to \
             see its steps"
        } else if self.run.verdict.answer() != Answer::Invalid {
            "these steps do not fail, so there is nothing to shrink; name the trace of a failure"
        } else if is_doubtful(self.trace) {
            "this counterexample depends on clocks, and may be no bug; use `replay -v` to see its steps"
        } else {
            return Ok(());
        };
        Err(Failure::usage(format!("{}: {why}", path.display())))
    }
}

/// Names a property, with its code if it has one: `log-matching (RI4)`.
pub fn property_label(protocol: &str, id: &str) -> String {
    let mut properties = properties_for(protocol).unwrap_or_default().iter();
    let info = properties.find(|info| info.id == id);
    labelled(info.map_or(id, |info| info.name), id)
}

pub fn is_audit(trace: &Trace) -> bool {
    trace.header.protocol == maelstrom::SUBJECT
}

/// Runs the programs of an audit's trace, with their files in a temporary folder.
pub fn in_scratch_folder<T>(
    run: impl FnOnce(PathBuf) -> Result<T, maelstrom::ScriptError>,
) -> Result<T, Failure> {
    let scratch = scratch_folder()?;
    let result = run(scratch.path().join("nodes"));
    result.map_err(|error| match error {
        maelstrom::ScriptError::Start(_) => Failure::unavailable(error),
        _ => Failure::usage(error),
    })
}

/// Returns whether an argument names a scenario: a built-in one, or the script in a `.txt` file.
fn is_scenario(path: &Path) -> bool {
    let is_script = path.extension().is_some_and(|extension| extension == "txt");
    is_script || (Scenario::named(&path.to_string_lossy()).is_some() && !path.exists())
}

/// Returns what a scenario shows, or `None` if the argument names no scenario.
pub fn scenario_lesson(path: &Path) -> Option<String> {
    if !is_scenario(path) {
        return None;
    }

    let text = scenario::text_of(&path.to_string_lossy()).ok()?;
    Some(Scenario::parse(&text).ok()?.about.to_owned())
}

/// Reads a trace from a file, or plays a scenario.
pub fn read_trace(path: &Path) -> Result<Trace, Failure> {
    let name = path.to_string_lossy();
    if is_scenario(path) {
        return scenario_trace(&name);
    }

    let at = |error: &dyn std::fmt::Display| format!("{name}: {error}");
    let file = File::open(path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => Failure::io(at(
            &"no such trace, run folder or scenario (see `tribunal list scenarios`)",
        )),
        _ => Failure::io(at(&error)),
    })?;
    let mut trace = Trace::read(BufReader::new(file)).map_err(|error| match error {
        // Bytes that are not text are an error in the content, and not in reading the file.
        TraceError::Io(io) if io.kind() == ErrorKind::InvalidData => {
            Failure::usage(at(&TraceError::NotATrace))
        }
        TraceError::Io(io) => Failure::io(at(&io)),
        error => Failure::usage(at(&error)),
    })?;

    trace.header.command = trace.header.command.map(with_current_flags);
    Ok(trace)
}

/// Returns the stored command of a trace in a form that this build accepts, because reports print it.
fn with_current_flags(command: String) -> String {
    let stored = shell_words::split(&command).unwrap_or_default();
    let current = renamed::arguments(&stored);
    if current == stored {
        return command;
    }

    Vec::from_iter(current.iter().map(|word| quoted(word))).join(" ")
}

fn scenario_trace(name: &str) -> Result<Trace, Failure> {
    let text = scenario::text_of(name).map_err(Failure::io)?;
    let failed = |error: anyhow::Error| Failure::usage(format!("{name}: {error}"));
    let scenario = Scenario::parse(&text).map_err(|error| failed(error.into()))?;
    scenario::trace_of(&scenario, Limits::default()).map_err(failed)
}

/// Returns the protocol whose nodes take the steps of a trace.
pub fn protocol_of(trace: &Trace) -> Result<&'static dyn Implementation, Failure> {
    let name = &trace.header.protocol;
    let missing = || {
        format!(
            "the trace is of protocol `{name}`, which this binary does not have; use the one that recorded it"
        )
    };
    let protocol = Protocol::named(name).ok_or_else(|| Failure::usage(missing()))?;
    runner(protocol).stepped().map_err(Failure::usage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_of_an_old_trace_can_be_run() {
        let stored = "tribunal simulate --nemesis swarm --set 'a=b c' --events-max 9";
        assert_eq!(
            with_current_flags(stored.to_owned()),
            "tribunal simulate --faults swarm --set 'a=b c' --max-events 9"
        );
    }
}
