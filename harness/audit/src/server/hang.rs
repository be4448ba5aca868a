//! The verdicts on the parts that have not [recovered](tribunal_engine::recovery), with their last lines and waiting threads.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::Incident;
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::recovery::worn::{self, Answer};
use tribunal_engine::recovery::{Part, Stall, take_gaps};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::protocol_events::has_event;
use tribunal_histories::{NodeId, NodeSet};
use tribunal_report::timeline::log_line::gist;
use tribunal_virtual_time::threads::{Resource, ThreadState, WaitsFor};

use super::logs::errors::is_complaint;
use super::logs::lines::Line;
use super::logs::reports::template;
use crate::config::settings::Settings;
use crate::ending::invalid;
use crate::output::{shown, without_colours};
use crate::platform::hosts::node_on;

/// The file with all threads, in the folder of the run.
const THREADS: &str = "threads.log";

/// The most places that a verdict lists, and the most functions of each.
const PLACES_MAX: usize = 8;
const FUNCTIONS_MAX: usize = 3;

/// The number of repeated lines that a verdict quotes, and the count from which a line is repeated.
const LINES_MAX: usize = 3;
const REPETITIONS_MIN: u64 = 3;

/// The parts of a run that have not recovered. Each is a failure of its own.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Stalls {
    pub(super) stalls: Vec<Stall>,
    /// False if a slow machine or a self-test may have caused them.
    pub(super) are_provable: bool,
    /// True if a wait was cut short, because the run had failed already.
    pub(super) is_abandoned: bool,
    pub(super) has_own_workload: bool,
    #[serde(default)]
    pub(super) had_no_faults: bool,
    pub(super) client_nodes: NodeSet,
    /// The services that have exited successfully and stayed down, although they are not jobs.
    pub(super) exited: Vec<NodeId>,
    /// The threads of every node.
    pub(super) threads: Vec<Vec<ThreadState>>,
    /// The largest jump of a clock in the run.
    pub(super) clock_jump: Duration,
}

fn unknown(why: String) -> Verdict {
    Verdict::unknown(
        LIVENESS,
        why,
        vec!["whether the system recovers".to_owned()],
    )
}

/// Returns what to check if a stall may be harmless.
fn advice(part: &Part, has_own_workload: bool) -> &'static str {
    match part {
        Part::Operation(_) | Part::Key(_) if has_own_workload => {
            "if this is expected, declare the operation `refusable`, or raise faults.recovery_ms"
        }
        Part::Replica(_) => {
            "if it is only slow, raise faults.recovery_ms; every replica must print and flush its events"
        }
        Part::Lock { .. } => {
            "if a lease lasts longer, raise faults.recovery_ms; the holders need work until the end of a run"
        }
        Part::Quorum(_) => {
            "the audit caused this outage to test the other replicas, because a fresh copy survives it, or `tolerates` or `down_max` says that it must; if a restarted node needs more time to recover, let [health] wait for it"
        }
        Part::MemberChange | Part::MemberList => {
            "see membership.log, and raise faults.recovery_ms if changes take longer"
        }
        _ => "if this is expected, raise faults.recovery_ms or set faults.needs_operator",
    }
}

/// Quotes the lines that these nodes have printed most often since a moment, warnings and errors first.
fn repeated_lines(
    lines: &[Line],
    nodes: NodeSet,
    since_us: u64,
    settings: &Settings,
) -> Vec<String> {
    let mut counts: BTreeMap<_, (u64, String)> = BTreeMap::new();
    for line in lines
        .iter()
        .filter(|it| nodes.contains(it.node) && it.at_us >= since_us && !has_event(&it.text))
    {
        let text = shown(&gist(&without_colours(&line.text)));
        let (count, last) = counts
            .entry((!is_complaint(&line.text), line.node, template(&text)))
            .or_default();
        (*count, *last) = (*count + 1, text);
    }

    let mut counts = Vec::from_iter(
        counts
            .into_iter()
            .filter(|it| it.1.0 >= REPETITIONS_MIN && !it.1.1.is_empty()),
    );
    counts.sort_by_key(|((is_routine, ..), (count, _))| (*is_routine, std::cmp::Reverse(*count)));
    let quote = |((_, node, _), (count, text))| {
        format!(
            "{} kept printing ({}): {text}",
            settings.label(node),
            counted(count, "time")
        )
    };
    counts.into_iter().take(LINES_MAX).map(quote).collect()
}

impl Stalls {
    /// Applies the answers of the worn copy, and moves the gaps of the test to the evidence.
    pub(super) fn resolve(&mut self, answers: Option<Vec<Answer>>, evidence: &mut Evidence) {
        worn::resolve(&mut self.stalls, answers, !self.had_no_faults);
        evidence.omit_all(take_gaps(&mut self.stalls));
    }

    /// Returns whether the final reads are missing, or came too early to show a loss.
    pub(super) fn lack_final_reads(&self) -> bool {
        let is_missing = |part: &Part| {
            matches!(
                part,
                Part::FinalReads | Part::FinalOperation(_) | Part::Elements
            )
        };
        self.is_abandoned || self.stalls.iter().any(|it| is_missing(&it.work.part))
    }

    /// Returns whether the node with this name has stalled.
    pub(super) fn include(&self, name: &str) -> bool {
        self.stalls
            .iter()
            .flat_map(|it| it.work.nodes.iter())
            .any(|node| node.to_string() == name)
    }

    /// Returns whether clients get no service somewhere.
    pub(super) fn affect_clients(&self) -> bool {
        self.stalls
            .iter()
            .any(|it| matches!(it.work.part, Part::FinalReads | Part::Operation(_)))
    }

    /// Returns the verdicts, and writes the list of threads to the run's folder.
    pub(super) fn judge(&self, settings: &Settings, folder: &Path, lines: &[Line]) -> Vec<Verdict> {
        let verdicts = self
            .stalls
            .iter()
            .map(|it| self.verdict(it, settings, folder, lines));
        let abandoned = "the run did not wait for its recovery, because it had already failed";
        verdicts
            .chain(self.is_abandoned.then(|| unknown(abandoned.to_owned())))
            .collect()
    }

    fn verdict(
        &self,
        stall: &Stall,
        settings: &Settings,
        folder: &Path,
        lines: &[Line],
    ) -> Verdict {
        let work = &stall.work;
        let what_ended = match work.part {
            Part::Quorum(_) => "all other faults",
            _ if self.had_no_faults => "the workload",
            _ => "all faults",
        };
        let what = stall.headline(|node| settings.label(node), what_ended);
        let advice = advice(&work.part, self.has_own_workload);

        match stall.limit_us {
            None if stall.is_unfinished() => {
                return unknown(format!(
                    "{what}, but was still making progress; lower --rate, or raise faults.recovery_ms"
                ));
            }
            None => {
                return unknown(format!(
                    "{what}, and could not be tried for longer; if the workload is your own, list more operations"
                ));
            }
            // Two clocks may have jumped in opposite directions.
            Some(limit_us) if 2 * self.clock_jump > Duration::from_micros(limit_us) => {
                return unknown(format!(
                    "{what}, perhaps because it waits for a clock that jumped; lower faults.jump_max_ms, or raise faults.recovery_ms"
                ));
            }
            _ if !stall.is_proven() || !self.are_provable => {
                return unknown(format!("{what}; {advice}"));
            }
            _ => {}
        }

        let nodes = if work.nodes.is_empty() {
            self.client_nodes
        } else {
            work.nodes
        };
        let mut sentences = vec![what];
        sentences.extend(
            work.worked_us
                .map(|it| format!("Its last progress was at {:.3} s.", it as f64 / 1e6)),
        );
        for name in self.exited.iter().map(|node| settings.label(*node)) {
            sentences.push(format!("{name} exited with code 0, and was not restarted."));
        }

        // A part that keeps printing is in a loop, and its threads say little.
        let repeated = repeated_lines(lines, nodes, stall.since_us, settings);
        let may_be_blocked = repeated.is_empty() && work.nodes.len() == 1 || self.affect_clients();
        sentences.extend(repeated);
        sentences.extend(self.places(nodes, settings).take(if may_be_blocked {
            PLACES_MAX
        } else {
            0
        }));
        if tribunal_histories::file::write(folder.join(THREADS), self.listing(settings)).is_ok() {
            sentences.push(format!(
                "All threads are in {THREADS}, beside the nodes' logs."
            ));
        }
        sentences.push(format!("{}{}.", advice[..1].to_uppercase(), &advice[1..]));

        let verdict = invalid(LIVENESS, nodes.iter().collect(), sentences);
        let incident = Incident {
            at_us: work.worked_us.unwrap_or(stall.since_us),
            ..Incident::default()
        };
        let verdict = match work.signature() {
            Some(signature) => verdict.with_signature(&signature),
            None => verdict,
        };
        // The timeline finds unanswered final reads by itself.
        if work.part == Part::FinalReads {
            verdict
        } else {
            verdict.with_incident(incident)
        }
    }

    /// Describes the threads of the nodes that hang, those that have waited longest first.
    fn places(&self, nodes: NodeSet, settings: &Settings) -> impl Iterator<Item = String> {
        let mut groups: BTreeMap<_, (u64, u64)> = BTreeMap::new();
        for node in nodes.iter() {
            for thread in self.threads.get(node.index()).into_iter().flatten() {
                let (count, longest_us) = groups
                    .entry((node, place(thread, FUNCTIONS_MAX)))
                    .or_default();
                (*count, *longest_us) = (*count + 1, thread.waited_us.max(*longest_us));
            }
        }

        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|(_, (_, longest_us))| std::cmp::Reverse(*longest_us));
        groups.into_iter().map(|((node, place), (count, _))| {
            format!(
                "{}: {} {place}.",
                settings.label(node),
                counted(count, "thread")
            )
        })
    }

    fn listing(&self, settings: &Settings) -> String {
        let mut text = String::new();
        for (node, threads) in NodeId::all(self.threads.len()).zip(&self.threads) {
            for thread in threads {
                text += &format!(
                    "{}, process {}, thread {} ({}), for {} ms: {}\n",
                    settings.label(node),
                    thread.process,
                    thread.thread,
                    thread.name,
                    thread.waited_us / 1_000,
                    place(thread, usize::MAX)
                );
            }
        }
        text
    }
}

/// Describes where a thread is: `waiting for a lock or condition, in futex ← pthread_mutex_lock ← save`.
fn place(thread: &ThreadState, functions_max: usize) -> String {
    let what = match &thread.waits_for {
        WaitsFor::Nothing | WaitsFor::Delay => "running".to_owned(),
        WaitsFor::Resumption => "stopped".to_owned(),
        WaitsFor::Time => "sleeping".to_owned(),
        WaitsFor::Semaphore => "waiting for a semaphore".to_owned(),
        WaitsFor::Memory => "spinning".to_owned(),
        WaitsFor::Signal => "waiting for a signal".to_owned(),
        WaitsFor::Child => "waiting for a child process".to_owned(),
        WaitsFor::Futex(_) => "waiting for a lock or condition".to_owned(),
        WaitsFor::FileLock(path) => format!("waiting for a lock on {}", Path::new(path).display()),
        WaitsFor::Descriptors(resources) => match &**resources {
            [Resource::Connection { peer, .. }] => match peer.and_then(node_on) {
                Some(node) => format!("waiting on a connection to {node}"),
                None => "waiting on a connection".to_owned(),
            },
            [Resource::Listener(_)] => "waiting for a new connection".to_owned(),
            [Resource::Pipe] => "waiting on a pipe".to_owned(),
            _ => "waiting for I/O".to_owned(),
        },
    };

    let functions = thread.functions.iter().take(functions_max);
    let mut stack: Vec<_> = thread
        .call
        .iter()
        .chain(functions)
        .map(String::as_str)
        .collect();
    stack.dedup();
    if stack.is_empty() {
        what
    } else {
        format!("{what}, in {}", stack.join(" ← "))
    }
}
