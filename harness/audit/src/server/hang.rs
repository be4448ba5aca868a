//! The verdict on a cluster that has not [recovered](super::recovery), with the place where each thread waits.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::judge::{LIVENESS, with_signature};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::NodeId;
use tribunal_virtual_time::threads::{Resource, ThreadState, WaitsFor};

use crate::config::settings::Settings;
use crate::ending::invalid;
use crate::platform::hosts::node_on;

/// The file with all threads, in the folder of the run.
const THREADS: &str = "threads.log";

/// The most places that a verdict lists, and the most functions of each.
const PLACES_MAX: usize = 8;
const FUNCTIONS_MAX: usize = 3;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Hang {
    /// The nodes whose clients get no answer.
    pub(super) nodes: Vec<NodeId>,
    /// True if that is all nodes with clients.
    pub(super) is_total: bool,
    /// The kind of operation that does not succeed, if that was found by the probes.
    #[serde(default)]
    pub(super) operation: Option<String>,
    /// The last error. `None` if the final operations only timed out.
    #[serde(default)]
    pub(super) error: Option<String>,
    /// The services that have exited successfully and stayed down, although they are not jobs.
    #[serde(default)]
    pub(super) exited: Vec<NodeId>,
    /// The threads of every node.
    pub(super) threads: Vec<Vec<ThreadState>>,
    /// The largest jump of a clock in the run.
    pub(super) clock_jump: Duration,
    /// The other kinds of operations that are stuck. Each is a failure of its own.
    #[serde(default)]
    pub(super) others: Vec<Self>,
}

impl Hang {
    /// Returns the verdict, and writes the list of threads to the run's folder.
    pub(super) fn judge(&self, settings: &Settings, folder: &Path) -> Verdict {
        let waited = Duration::from_micros(settings.recovery_limit_us());
        let who = if self.is_total {
            "the cluster".to_owned()
        } else {
            Vec::from_iter(self.nodes.iter().map(|node| settings.label(*node))).join(" and ")
        };
        let failure = match (&self.operation, &self.error) {
            (Some(operation), _) => format!("completed no `{operation}`"),
            (None, Some(_)) => "failed every final read".to_owned(),
            (None, None) => "answered nothing".to_owned(),
        };
        let error = self
            .error
            .as_ref()
            .map_or(String::new(), |error| format!(" ({error})"));
        let what = format!(
            "{who} {failure} for {} s after all faults had ended{error}",
            waited.as_secs()
        );

        // Two clocks may have jumped in opposite directions.
        if 2 * self.clock_jump > waited {
            let why = format!(
                "{what}, perhaps because it waits for a clock that jumped; lower faults.jump_max_ms, or raise faults.recovery_ms"
            );
            return Verdict::unknown(
                LIVENESS,
                why,
                vec!["whether the system recovers".to_owned()],
            );
        }

        let mut sentences = vec![what];
        for name in self.exited.iter().map(|node| settings.label(*node)) {
            sentences.push(format!("{name} exited with code 0, and was not restarted."));
        }
        sentences.extend(self.places(settings).take(PLACES_MAX));
        if fs::write(folder.join(THREADS), self.listing(settings)).is_ok() {
            sentences.push(format!(
                "All threads are in {THREADS}, beside the nodes' logs."
            ));
        }
        sentences.push(
            "If this is expected, set faults.recovery_ms or faults.needs_operator.".to_owned(),
        );
        let verdict = invalid(LIVENESS, self.nodes.clone(), sentences);
        match &self.operation {
            Some(operation) => with_signature(verdict, operation),
            None => verdict,
        }
    }

    /// Describes the threads of the nodes that hang, those that have waited longest first.
    fn places(&self, settings: &Settings) -> impl Iterator<Item = String> {
        let mut groups: BTreeMap<_, (u64, u64)> = BTreeMap::new();
        for node in &self.nodes {
            for thread in &self.threads[node.index()] {
                let (count, longest_us) = groups
                    .entry((*node, place(thread, FUNCTIONS_MAX)))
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
