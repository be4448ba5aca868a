//! Reads the logs of a check: first to learn their layout and order, then for their events.

use std::io;
use std::path::{Path, PathBuf};

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::events::{
    EventChecker, EventCoverage, EventReader, SkippedCheck,
};
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::Order;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_report::progress::Progress;
use tribunal_session::input::allowance::Allowance;

use super::LogCheck;
use super::files::{Finder, Log, node_names, open};
use crate::quote_line;
use crate::stored_logs::{
    Chronology, Layout, Line, LogPatterns, LogReader, Survey, UnclearNodes, reverse,
    without_doubles,
};

/// The most lines of a pipe that are held in memory for its survey.
const PIPE_SURVEY_LINES_MAX: usize = 5_000_000;

/// The most prefixes that an error names.
const NAMED_MAX: usize = 9;

/// The result of reading all logs.
pub struct Reading {
    pub monitor: Monitor,
    pub coverage: EventCoverage,
    /// Each log with its number of events.
    pub(super) logs: Vec<(Log, u64)>,
    /// The nodes that have reported a start, and nothing else.
    pub(super) only_started: Vec<String>,
    /// The changes that were made to the order of lines.
    pub(super) notes: Vec<String>,
    /// Says how far it came, if it was interrupted or reached a limit.
    pub(super) stopped: Option<String>,
}

impl Reading {
    pub fn files(&self) -> Vec<PathBuf> {
        self.logs
            .iter()
            .flat_map(|(log, _)| log.parts.clone())
            .collect()
    }

    /// Returns whether some node is named after its folder.
    pub fn has_folders(&self) -> bool {
        self.logs.iter().any(|(log, _)| log.path.is_dir())
    }

    fn incomplete_matches(&self) -> u64 {
        let unchecked = &self.coverage.unchecked;
        unchecked
            .get(&SkippedCheck::IncompleteMatches)
            .map_or(0, |count| *count)
    }

    fn has_failed(&self) -> bool {
        self.monitor.violation().is_some()
            || self.monitor.events().is_some_and(|it| it.error().is_some())
    }
}

pub(super) fn read(check: &LogCheck, allowance: &Allowance) -> Result<Reading, Failure> {
    let (protocol, patterns) = (check.protocol, &check.patterns);
    let logs = Finder {
        order: check.sort,
        patterns,
        allowance,
    }
    .logs(&check.files)?;
    let context = Context {
        patterns,
        check,
        allowance,
    };
    let surveyed = logs.iter().map(|log| {
        context
            .survey(log, logs.len() == 1)
            .map_err(Failure::cannot("read", &log.path))
    });
    let (surveys, mut sources): (Vec<_>, Vec<_>) = surveyed.collect::<Result<_, _>>()?;

    let mut layouts = Vec::new();
    for (log, survey) in logs.iter().zip(&surveys) {
        let layout = Layout::of(survey, &surveys, check.options.node_from.as_ref())
            .map_err(|it| unclear(&log.path, &it))?;
        layouts.extend(log.parts.iter().map(|_| layout.clone()));
    }

    let checker = EventChecker::default()
        .with_protocol(protocol)
        .requiring(&patterns.required);
    let complete = checker.clone().keeping_all_entries();
    if sources.iter().any(|source| source.rest.is_some()) {
        return context.judge(complete, &layouts, &mut sources, check.sort);
    }

    // Old entries are dropped to save memory. If one node's lines follow those of another, that is too early.
    let mut reading = context.judge(checker, &layouts, &mut sources, check.sort)?;
    let has_forgotten = reading
        .coverage
        .unchecked
        .contains_key(&SkippedCheck::ForgottenEntries);
    if has_forgotten && reading.monitor.violation().is_none() && reading.stopped.is_none() {
        drop(reading);
        reading = context.judge(complete.clone(), &layouts, &mut sources, check.sort)?;
    }

    if reading.has_failed() && check.sort.is_none() {
        for (order, refusal) in context.other_orders(&mut sources) {
            let Ok(other) = context.judge_in(order, complete.clone(), &layouts, &sources) else {
                continue;
            };

            // In a wrong order, a pattern's `after` may not match, which would hide the violation.
            let keeps_events = other.incomplete_matches() <= reading.incomplete_matches();
            if !other.has_failed() && other.stopped.is_none() && keeps_events {
                return Err(Failure::usage(refusal));
            }
        }
    }
    Ok(reading)
}

type Input<'a> = Box<dyn Iterator<Item = io::Result<Line>> + 'a>;

/// An order of lines that the user may have meant.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OtherOrder {
    /// The files of a rotated log follow their names.
    Names,
    Times,
    Backwards,
}

/// A log that has been surveyed.
struct Source {
    log: Log,
    chronology: Chronology,
    /// True if the log is read backwards.
    is_reversed: bool,
    /// The lines that the survey has taken from a pipe.
    taken: Vec<Line>,
    /// The rest of the pipe, unless it has ended.
    rest: Option<Input<'static>>,
}

impl Source {
    fn is_pipe(&self) -> bool {
        self.log.path.as_os_str() == "-" || !self.log.parts[0].is_file()
    }

    fn notes(&self) -> impl Iterator<Item = String> {
        let changes = [
            (
                self.is_reversed,
                "has its newest line first, and was read backwards",
            ),
            (
                self.chronology.is_doubled(),
                "has every line twice, and each was read once",
            ),
        ];
        changes
            .into_iter()
            .filter(|it| it.0)
            .map(|it| format!("{} {}", self.log.path.display(), it.1))
    }
}

struct Context<'a> {
    patterns: &'a LogPatterns,
    check: &'a LogCheck,
    allowance: &'a Allowance,
}

impl<'a> Context<'a> {
    fn open(&self, log: &Log) -> io::Result<Input<'static>> {
        let parts = log
            .parts
            .iter()
            .enumerate()
            .map(|(part, file)| open(file, part, self.allowance));
        let parts = parts.collect::<io::Result<Vec<_>>>()?.into_iter();
        Ok(Box::new(
            parts
                .reduce(|all, next| all.followed_by(next))
                .into_iter()
                .flatten(),
        ))
    }

    fn survey(&self, log: &Log, is_only_log: bool) -> io::Result<(Survey<'a>, Source)> {
        let mut survey = self
            .patterns
            .survey(is_only_log, self.check.options.node_from.is_some());
        let mut source = Source {
            log: log.clone(),
            chronology: Chronology::default(),
            is_reversed: false,
            taken: Vec::new(),
            rest: None,
        };
        let (mut lines, mut wants_more, is_pipe) = (self.open(log)?, true, source.is_pipe());

        while let Some(line) = lines.next().transpose()? {
            wants_more = wants_more && survey.read(&line);
            if !source.chronology.is_settled() {
                source
                    .chronology
                    .read(&line, self.patterns.may_matter(&line));
            }
            if is_pipe && (line.is_joined || self.patterns.may_matter(&line)) {
                source.taken.push(line);
            }

            if source.taken.len() > PIPE_SURVEY_LINES_MAX {
                return Err(io::Error::other(format!(
                    "its first {PIPE_SURVEY_LINES_MAX} events do not show where the nodes are named; save it in a file, or add --node-from"
                )));
            }
            if !wants_more && source.chronology.is_settled() {
                source.rest = is_pipe.then_some(lines);
                break;
            }
        }

        source.is_reversed = source.chronology.is_reversed();
        Ok((survey, source))
    }

    /// Returns the lines of a log from its start. They are held in memory only if their order changes.
    fn lines<'s>(&self, source: &'s mut Source, order: Option<Order>) -> io::Result<Input<'s>> {
        let mut lines: Input<'s> = if source.is_pipe() {
            Box::new(
                source
                    .taken
                    .iter()
                    .cloned()
                    .map(Ok)
                    .chain(source.rest.take().into_iter().flatten()),
            )
        } else {
            self.open(&source.log)?
        };
        let chronology = &source.chronology;
        if order == Some(Order::File) {
            return Ok(lines);
        }

        if chronology.is_doubled() {
            let mut is_kept = without_doubles();
            lines = Box::new(lines.filter(move |line| line.as_ref().map_or(true, &mut is_kept)));
        }
        if order.is_none() && !source.is_reversed {
            return Ok(lines);
        }

        let lines = lines.filter(|line| {
            line.as_ref()
                .map_or(true, |it| it.is_joined || self.patterns.may_matter(it))
        });
        let mut lines = lines.collect::<io::Result<Vec<_>>>()?;
        if source.is_reversed {
            if lines.iter().any(|it| it.is_joined) {
                return Err(io::Error::other(
                    "it has partial lines, and its newest line comes first; reverse it with `tac`",
                ));
            }
            lines
                .chunk_by_mut(|one, next| one.part == next.part)
                .for_each(reverse);
        }
        if order.is_some() {
            chronology.sort(&mut lines);
        }
        Ok(Box::new(lines.into_iter().map(Ok)))
    }

    /// Lists the other orders that the names and times of logs allow, each with the refusal that it would cause.
    fn other_orders(&self, sources: &mut [Source]) -> Vec<(OtherOrder, String)> {
        let mut orders = Vec::new();
        let mut add =
            |order, is_open: &dyn Fn(&mut Source) -> bool, why: &dyn Fn(&Log) -> String| {
                let index = sources.iter_mut().position(is_open);
                orders.extend(index.map(|it| (order, why(&sources[it].log))));
            };

        add(
            OtherOrder::Names,
            &|it| it.log.parts_by_name().is_some(),
            &|log| {
                let parts = Vec::from_iter(log.parts.iter().map(|it| it.display().to_string()));
                format!(
                    "by their dates, the order of the files is {}, but the logs pass only in the order of the names; add \
                 `--sort file` if the names are right, or `--sort time` if the dates are",
                    parts.join(", ")
                )
            },
        );
        add(OtherOrder::Times, &|it| self.is_irregular(it), &|log| {
            format!(
                "the lines of {} are repeated or out of time order, and fail the check only as they stand; add `--sort time` \
             if a collector has mixed them up, or `--sort file` if the node wrote them that way",
                log.path.display()
            )
        });
        add(
            OtherOrder::Backwards,
            &|it| it.chronology.may_be_reversed(),
            &|log| {
                format!(
                    "the times in {} do not show which line is the oldest, and the logs pass only if read backwards; reverse \
             them with `tac` if the newest line comes first, or else add `--sort file`",
                    log.path.display()
                )
            },
        );
        orders
    }

    fn judge_in(
        &self,
        order: OtherOrder,
        checker: EventChecker,
        layouts: &[Layout],
        sources: &[Source],
    ) -> Result<Reading, Failure> {
        let mut sources = Vec::from_iter(sources.iter().map(|source| {
            Source {
                log: Log {
                    parts: source
                        .log
                        .parts_by_name()
                        .filter(|_| order == OtherOrder::Names)
                        .unwrap_or_else(|| source.log.parts.clone()),
                    path: source.log.path.clone(),
                },
                chronology: source.chronology.clone(),
                is_reversed: source.is_reversed
                    || order == OtherOrder::Backwards && source.chronology.may_be_reversed(),
                taken: source.taken.clone(),
                rest: None,
            }
        }));
        let sort = match order {
            OtherOrder::Names => Some(Order::File),
            OtherOrder::Times => Some(Order::Time),
            OtherOrder::Backwards => None,
        };
        self.judge(checker, layouts, &mut sources, sort)
    }

    fn is_irregular(&self, source: &mut Source) -> bool {
        if source.chronology.span().is_none() {
            return false;
        }

        let mut chronology = Chronology::default();
        for line in self
            .lines(source, None)
            .into_iter()
            .flatten()
            .map_while(Result::ok)
        {
            chronology.read(&line, true);
        }
        chronology.is_irregular()
    }

    /// Checks the events. Each file is a source of the reader, but all lines of a log pass through its first.
    fn judge(
        &self,
        checker: EventChecker,
        layouts: &[Layout],
        sources: &mut [Source],
        order: Option<Order>,
    ) -> Result<Reading, Failure> {
        let nodes = node_names(&Vec::from_iter(
            sources.iter().map(|it| it.log.path.clone()),
        ));
        let reordered = sources.iter().filter(|_| order != Some(Order::File));
        let notes = Vec::from_iter(reordered.flat_map(Source::notes));

        let mut reader = EventReader::new(checker);
        let (mut logs, mut files, mut inputs) = (Vec::new(), Vec::new(), Vec::new());
        for (source, node) in sources.iter_mut().zip(nodes) {
            let log = source.log.clone();
            let mut lines = Some(
                self.lines(source, order)
                    .map_err(Failure::cannot("read", &log.path))?,
            );
            for file in &log.parts {
                reader.add_source(file.display().to_string(), &node);
                inputs.push(lines.take().into_iter().flatten());
            }
            files.extend(log.parts.clone());
            logs.push((files.len() - log.parts.len(), log));
        }

        let mut progress = Progress::without_end(self.check.is_quiet);
        let (mut translator, mut lines) = (LogReader::new(self.patterns, layouts), 0);
        let mut go_on = |lines| {
            progress.tick(&format!("{} read", counted(lines, "line")));
            !self.allowance.is_spent()
        };
        let read = reader.read_all_with(&mut go_on, |reader, source| {
            let line = inputs[source].next().transpose()?;
            lines += u64::from(line.is_some());
            Ok(line
                .map(|line| translator.read(reader, source, &line))
                .is_some())
        });
        progress.finish();

        let stopped = self.allowance.reached().map(|limit| {
            let stopped = format!(
                "stopped after {}, without a violation",
                counted(lines, "line")
            );
            if interrupted() {
                stopped
            } else {
                format!("{stopped}: {limit}")
            }
        });
        if let (Err((source, error)), None) = (read, &stopped) {
            return Err(Failure::cannot("read", &files[source])(error));
        }

        let logs = Vec::from_iter(
            logs.into_iter()
                .map(|(source, log)| (log, reader.events(source))),
        );
        let only_started = reader.only_started();
        let monitor = reader.finish(|source, line| quote_line(&files[source], line));
        let mut coverage = monitor
            .events()
            .and_then(EventChecker::coverage)
            .expect("the protocol is known");
        translator.complete(&mut coverage);
        Ok(Reading {
            monitor,
            coverage,
            logs,
            only_started,
            notes,
            stopped,
        })
    }
}

fn unclear(file: &Path, nodes: &UnclearNodes) -> Failure {
    let file = file.display();
    let (difference, option) = match nodes {
        UnclearNodes::Prefixes { names, are_first } => {
            let shown = names[..names.len().min(NAMED_MAX)].join(", ");
            (
                format!("prefixes ({shown:.200})"),
                prefix_option(names, *are_first),
            )
        }
        UnclearNodes::Field { key, regex } => (
            format!("values in the unknown field `{key:.40}`"),
            quoted(regex),
        ),
        UnclearNodes::SharedByPods { node } => {
            return Failure::usage(format!(
                "several pods in {file} report the `node` {node:.40}; add `--node-from prefix` if each pod is a node, or \
                 `--node-from file` if they are one node that was restarted"
            ));
        }
    };
    Failure::usage(format!(
        "the lines of {file} have different {difference}; add `--node-from {option}` if these are nodes, or \
         `--node-from file` if the file is the log of one node"
    ))
}

/// Returns the value of `--node-from` that takes these prefixes as nodes.
fn prefix_option(names: &[String], are_first: bool) -> String {
    if are_first {
        "prefix".to_owned()
    } else if names.len() <= NAMED_MAX {
        let names = Vec::from_iter(names.iter().map(|name| regex_lite::escape(name)));
        quoted(&format!(r"\b({})\b", names.join("|")))
    } else {
        "REGEX".to_owned()
    }
}
