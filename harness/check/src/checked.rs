//! Judges a history: turns the flags into the request for a checker, and keeps the verdict.

use std::cell::Cell;
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use tribunal_checkers::transactions::level::{Isolation, Precedence, RequiredLevels};
use tribunal_checkers::{
    Answer, CheckError, CheckRequest, CheckerEntry, Coverage, DecidingOption, Limits, NilRead,
    Verdict, check_history, deciding_option, with_first_reads,
};
use tribunal_engine::util::machine::resident_bytes;
use tribunal_histories::format::{Mapping, Reading, Rivals};
use tribunal_histories::{BuildOptions, Format, Kind, Loaded, PartitionBy, Value};
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::now;
use tribunal_session::input::allowance::Allowance;

use super::files;
use super::meanings::{self, ChosenMeaning};
use super::options::{Initial, Options};
use super::texts::TextForNumber;
use super::{answers, readings};

/// A history with the request and the verdict.
pub struct Checked {
    pub loaded: Loaded,
    pub(super) mapping: Mapping,
    pub request: CheckRequest,
    pub(super) meanings: Vec<ChosenMeaning>,
    pub verdict: Verdict,
    /// The text that makes the history invalid because it stands for a number, if there is one.
    pub(super) text_for_number: Option<TextForNumber>,
    /// An option that would change the verdict, if there is one.
    pub(super) deciding_option: Option<DecidingOption>,
    pub(super) stopped: Option<CheckStopped>,
    /// A note on the updates that no read has followed.
    pub(super) unread: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum CheckStopped {
    Interrupt,
    TimeLimit,
    /// The memory limit, for checkers that do not apply it themselves.
    MemoryMax,
}

impl Checked {
    /// Returns the names of the events' fields that were not used.
    pub(super) fn unread_fields(&self, options: &Options) -> Vec<String> {
        let entry = CheckerEntry::named(&self.request.checker);
        let partition_by = options.partition_by.as_ref().map(ToString::to_string);
        let is_read = |name: &str| {
            let by_checker = entry.is_some_and(|entry| entry.fields.contains(&name));
            by_checker || partition_by.as_deref() == Some(name)
        };
        let names = self.loaded.history.other_fields().into_iter();
        let names = names
            .filter_map(|name| Some(tribunal_histories::one_line(name.as_name()?).into_owned()));
        names
            .filter(|name| !name.is_empty() && !is_read(name))
            .collect()
    }
}

/// Judges a file in its preferred reading, and compares the others.
fn judge_readings(
    path: &Path,
    options: &Options,
    allowance: &Allowance,
) -> Result<Checked, Failure> {
    let build_options = BuildOptions {
        process_reuse: options.process_reuse,
        order: options.sort(),
    };
    let (file, format, torn) = (path.to_owned(), options.format, options.torn);
    let (hints, skipped) = (readings::hints(options), options.skip_lines.clone());
    let (reading, alternatives, rivals) = allowance.run(move |allowance| {
        let (reading, alternatives) = files::load(
            &file,
            format,
            build_options,
            torn,
            (&hints, skipped.as_ref()),
            allowance,
        )?;
        let rivals = Rivals::of(&reading, build_options, &hints);
        Ok((reading, alternatives, rivals))
    })?;
    let stated = alternatives
        .initial()
        .filter(|_| options.initial.is_none())
        .map(|it| (it, reading.clone()));

    let is_over = || allowance.is_late();
    let judge = |reading| judge_loaded(reading, options, allowance.time_left());
    let mut checked = judge(reading)?;
    if let Some((initial, reading)) = stated {
        let has_keys = reading
            .loaded
            .history
            .operations()
            .any(|it| !it.key.is_nil());
        let initial = &match initial {
            Value::Map(_) if has_keys => Initial::FirstRead,
            value => Initial::Value(value.clone()),
        };
        let options = Options {
            initial: Some(initial.clone()),
            nil_read: options.nil_read.or(Some(NilRead::Absent)),
            ..options.clone()
        };
        let other = judge_loaded(reading, &options, allowance.time_left()).ok();
        readings::compare_initial(
            checked.verdict.answer(),
            initial,
            other.map(|it| it.verdict.answer()),
        )?;
    }

    let judge_other = |other| {
        judge(other)
            .ok()
            .map(|it| (it.verdict.answer(), it.mapping))
    };
    let preferred = (checked.verdict.answer(), &checked.mapping);
    if !readings::compare_fields(preferred, &alternatives, &rivals, judge_other, is_over)? {
        let why = "stopped before all readings of the fields were compared (state their meaning with `--column`)";
        checked.verdict = Verdict::unknown(
            &*checked.verdict.checker,
            why,
            vec!["the other readings".to_owned()],
        );
        checked.deciding_option = None;
        checked.stopped = Some(if interrupted() {
            CheckStopped::Interrupt
        } else {
            CheckStopped::TimeLimit
        });
    }

    Ok(checked)
}

/// Judges a file.
pub(super) fn judge(
    path: &Path,
    options: &Options,
    allowance: &Allowance,
) -> Result<Checked, Failure> {
    let mut checked = judge_readings(path, options, allowance)?;
    if let Some(verdict) = readings::doubt_blind_reads(&checked, options)? {
        checked.verdict = verdict;
    } else if let Some(verdict) = readings::doubt_missing_values(&checked) {
        checked.verdict = verdict;
    } else if checked.verdict.answer() == Answer::Valid {
        let coverage = Coverage::of(
            &checked.loaded.history,
            &checked.request,
            checked.loaded.origin,
        );
        checked.unread = coverage.unread().or_else(|| coverage.unreadable());
        checked.verdict = coverage.qualify(checked.verdict);

        let doubts = answers::Doubts {
            loaded: &checked.loaded,
            mapping: &checked.mapping,
            request: &checked.request,
            options,
            stop: &|| allowance.is_late(),
        };
        if let Some(why) = doubts.resolve(checked.verdict.answer())? {
            checked.verdict = Verdict::unknown(checked.verdict.checker, why, Vec::new());
        }
    }
    Ok(checked)
}

/// Judges a history that was already loaded.
pub(super) fn judge_loaded(
    Reading { loaded, mapping }: Reading,
    options: &Options,
    time_limit: Option<Duration>,
) -> Result<Checked, Failure> {
    let loaded = with_empty_texts(renamed(loaded, options)?, options);
    let tuples = match options.partition_by {
        Some(_) => 0,
        None => loaded.history.tuples(),
    };

    let by = options.partition_by.clone().unwrap_or(match tuples {
        0 => PartitionBy::Key,
        _ => PartitionBy::Tuple,
    });

    let at_equal_times = loaded.history.equal_times();
    let loaded = partitioned(loaded, &by)?.with_equal_times(options.equal_times);
    let request = request(options, loaded.origin, loaded.history.len());
    let loaded = with_initial_reads(loaded, options, &request)?;

    let stopped = Cell::new(None);
    let memory_bytes_max = CheckerEntry::named(&request.checker)
        .filter(|entry| !entry.is_linearizability)
        .map(|_| request.limits.memory_bytes_max);
    let stop = stop(time_limit, memory_bytes_max, &stopped);
    let verdict = check_history(&loaded.history, &request, &stop).map_err(|error| {
        let why = with_line(&error, &loaded, options);
        Failure::usage(if mapping.0.is_empty() {
            why
        } else {
            format!("{why}\n  read as {mapping}")
        })
    })?;

    let deciding_option = deciding_option(&loaded.history, &request, &verdict, &stop);
    let text_for_number = (verdict.answer() == Answer::Invalid)
        .then(|| TextForNumber::in_invalid(&loaded, &request, &stop))
        .flatten();

    // If only the search for a smaller core was stopped, the verdict is still complete.
    let stopped = stopped.get();
    Ok(Checked {
        meanings: meanings::of(&loaded, &request, options, (tuples, at_equal_times)),
        stopped: stopped.filter(|_| verdict.answer() == Answer::Unknown),
        loaded,
        mapping,
        request,
        verdict,
        text_for_number,
        deciding_option,
        unread: None,
    })
}

/// Returns the history with the operations renamed as requested.
fn renamed(loaded: Loaded, options: &Options) -> Result<Loaded, Failure> {
    let Some(names) = &options.rename else {
        return Ok(loaded);
    };
    let had = loaded.history.functions().join(", ");
    let (history, changed) = loaded.history.with_names(names);
    if changed == 0 {
        let why = format!("--rename {names} matches nothing; the operations of the file are {had}");
        return Err(Failure::usage(why));
    }
    Ok(Loaded { history, ..loaded })
}

/// Undoes what `convert` has assumed about records of whole operations, if keys begin as `""`: it wrote that as nil.
fn with_empty_texts(loaded: Loaded, options: &Options) -> Loaded {
    let empty = Value::text("");
    let is_converted = loaded.format != loaded.origin
        && matches!(loaded.origin, Format::Operations | Format::Table);
    if !is_converted
        || options.nil_read.is_some()
        || options.initial != Some(Initial::Value(empty.clone()))
    {
        return loaded;
    }

    let Ok(history) = loaded.history.partitioned_by(|event| {
        match (&*event.function, event.value.as_items()) {
            ("cas", Some([Value::Nil, new])) => {
                event.value = Value::list([empty.clone(), new.clone()])
            }
            ("get" | "read" | "r", _) if event.kind == Kind::Ok && event.value.is_nil() => {
                event.value = empty.clone()
            }
            _ => {}
        }
        Ok::<_, Infallible>(())
    });
    Loaded { history, ..loaded }
}

/// If requested, returns the history with objects that begin with the values that their first reads returned.
fn with_initial_reads(
    loaded: Loaded,
    options: &Options,
    request: &CheckRequest,
) -> Result<Loaded, Failure> {
    if options.initial != Some(Initial::FirstRead) {
        return Ok(loaded);
    }
    let Some((history, told_by)) = with_first_reads(&loaded.history, request) else {
        let why = format!(
            "--initial first-read only works with registers and kv; give {} an initial value as JSON",
            options.model
        );
        return Err(Failure::usage(why));
    };
    let lines = told_by.iter().map(|position| loaded.lines[*position]);
    let lines = lines.chain(loaded.lines.iter().copied()).collect();
    Ok(Loaded {
        history,
        lines,
        ..loaded
    })
}

/// Returns the history with its objects told apart as requested.
fn partitioned(loaded: Loaded, by: &PartitionBy) -> Result<Loaded, Failure> {
    if *by == PartitionBy::Key {
        return Ok(loaded);
    }
    let history = loaded.history.partitioned_by(|event| by.apply(event));
    let history = history.map_err(|(position, error)| {
        let line = loaded.lines.get(position).copied().unwrap_or_default();
        Failure::usage(format!("line {line}: {error}"))
    })?;
    Ok(Loaded { history, ..loaded })
}

/// Returns the request for a file of this format with this many events.
pub(super) fn request(options: &Options, format: Format, events: usize) -> CheckRequest {
    let limits = Limits::for_events(events);
    // An order that the user chose replaces the one in the level's name.
    let isolation = options.is_about_levels().then(|| {
        let serializable = || RequiredLevels::from(Isolation::serializable(Precedence::None));
        let levels = options.level.clone().unwrap_or_else(serializable);
        match options.order {
            Some(order) => levels.under(order),
            None => levels,
        }
    });

    let request = CheckRequest {
        checker: options.model.clone(),
        initial: match &options.initial {
            Some(Initial::Value(value)) => Some(value.clone()),
            Some(Initial::FirstRead) | None => None,
        },
        nil_read: options.nil_read,
        failed_cas: options.failed_cas,
        negative_balances: options.negative_balances,
        isolation,
        untimed: false,
        limits: Limits {
            states_max: options.max_states.unwrap_or(limits.states_max),
            memory_bytes_max: options.max_memory,
        },
    };
    request.of_format(format)
}

/// Checks whether to stop because of Ctrl-C, the time limit or the memory limit, and records the reason. For checkers
/// that do not count their own memory, the memory of the process since the start of the check counts.
fn stop(
    time_limit: Option<Duration>,
    memory_bytes_max: Option<usize>,
    stopped: &Cell<Option<CheckStopped>>,
) -> impl Fn() -> bool {
    let began = now();
    // The memory of the history itself does not count.
    let held = resident_bytes().unwrap_or_default();
    move || {
        let taken = || resident_bytes().unwrap_or_default().saturating_sub(held);
        let by = if interrupted() {
            CheckStopped::Interrupt
        } else if time_limit.is_some_and(|limit| began.elapsed() >= limit) {
            CheckStopped::TimeLimit
        } else if memory_bytes_max.is_some_and(|most| taken() > most) {
            CheckStopped::MemoryMax
        } else {
            return false;
        };
        stopped.set(Some(by));
        true
    }
}

/// Returns the error with the line of the file, which checkers do not know.
fn with_line(error: &CheckError, loaded: &Loaded, options: &Options) -> String {
    let CheckError::Misfit {
        event,
        function,
        what,
        ..
    } = error
    else {
        return error.to_string();
    };
    let line = loaded.lines.get(event - 1);
    let line = line.map_or_else(String::new, |line| format!("line {line}: "));
    if !what.is_empty() {
        return format!("{line}{error}");
    }

    // The value fits, so the name of the operation or the model must be wrong.
    let has_it = |entry: &&CheckerEntry| {
        entry
            .operations
            .iter()
            .any(|shape| shape.names.contains(&&**function))
    };
    let transactional = format!("txn-{}", options.model);
    let mut models = tribunal_checkers::registry().iter().filter(has_it);
    match models.find(|entry| entry.name == transactional) {
        Some(entry) => format!("{line}{error}; did you mean `--model {}`?", entry.name),
        None => format!("{line}{error}; choose another --model, or use `--rename {function}=NAME`"),
    }
}
