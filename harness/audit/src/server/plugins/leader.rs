//! The program in `[leader]`, which says which node leads. It writes a line such as `n2` whenever the leader changes.
//! Faults are aimed at the node that it has named last.
//! If it exits with 0 after naming a node, that node remains the leader. If it fails during a run, it is restarted.
//! If it never names a node, the run does not start.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tribunal_histories::NodeId;

use crate::output::shown;
use crate::platform::process::program::{Program, ProgramStart, TICK};

/// How long to wait before a failed program is started again.
const PAUSE: Duration = Duration::from_millis(500);

pub(crate) struct LeaderWatch {
    pub(crate) start: ProgramStart,
    nodes: usize,
    /// `None` if the program has ended.
    program: Option<Program>,
    output: Arc<Mutex<ProgramOutput>>,
    /// When a failed program should be started again.
    again: Option<Instant>,
}

/// What the program has written.
#[derive(Default)]
struct ProgramOutput {
    leaders: Vec<NodeId>,
    has_named: bool,
    /// The last line that named no node, unless it was empty.
    unrecognised: Option<String>,
}

impl LeaderWatch {
    /// Starts the program. `nodes` is the number of nodes that it may name.
    pub(crate) fn new(start: ProgramStart, nodes: usize) -> Result<Self, String> {
        let mut watch = Self {
            start,
            nodes,
            program: None,
            output: Arc::default(),
            again: None,
        };
        watch.spawn()?;
        Ok(watch)
    }

    fn spawn(&mut self) -> Result<(), String> {
        let (output, nodes) = (Arc::clone(&self.output), self.nodes);
        let listener = Box::new(move |line: Option<String>| {
            if let Some(line) = line {
                lock(&output).take(&line, nodes);
            }
        });
        let mut program = self.start.spawn(Some(listener))?;
        // The program gets no input.
        program.child.stdin = None;
        self.program = Some(program);
        Ok(())
    }

    /// Returns the nodes that lead, as far as the program knows.
    pub(crate) fn leaders(&self) -> Vec<NodeId> {
        lock(&self.output).leaders.clone()
    }

    /// Returns whether the program has ever named a node.
    pub(crate) fn has_named(&self) -> bool {
        lock(&self.output).has_named
    }

    /// Starts the program again if it has failed.
    ///
    /// # Errors
    ///
    /// If it ended before it had ever named a node. The two texts are the reason and what to do.
    pub(crate) fn poll(&mut self, may_have_ended: bool) -> Result<(), [String; 2]> {
        if self.again.is_some_and(|again| again <= Instant::now()) {
            // It has been started before, so this should work.
            let is_started = self.spawn().is_ok();
            self.again = (!is_started).then(|| Instant::now() + PAUSE);
        }
        let program = self.program.as_mut().filter(|_| may_have_ended);
        let ended = program.and_then(|program| program.child.try_wait().ok().flatten());
        let Some(status) = ended else {
            return Ok(());
        };

        // Its last line may arrive shortly after its end.
        std::thread::sleep(TICK);
        self.program = None;
        if !self.has_named() {
            return Err(self.no_leader_report(&format!("exited ({status})")));
        }
        if !status.success() {
            lock(&self.output).leaders.clear();
            self.again = Some(Instant::now() + PAUSE);
        }
        Ok(())
    }

    /// Returns the report about a program that has named no node. `did` says what the program did.
    pub(crate) fn no_leader_report(&self, did: &str) -> [String; 2] {
        let names: Vec<_> = NodeId::all(self.nodes)
            .map(|node| node.to_string())
            .collect();
        let wrote = match &lock(&self.output).unrecognised {
            Some(line) => format!("; it wrote `{line}`"),
            None => String::new(),
        };
        [
            format!("the [leader] program {did} without naming a leader{wrote}"),
            format!(
                "It must write and flush a line with the leader's name ({}) whenever the leader changes.",
                names.join(", ")
            ),
        ]
    }
}

impl ProgramOutput {
    fn take(&mut self, line: &str, nodes: usize) {
        let names = line.split_whitespace().filter_map(|name| name.parse().ok());
        self.leaders = names.filter(|node: &NodeId| node.index() < nodes).collect();
        self.has_named |= !self.leaders.is_empty();
        if self.leaders.is_empty() && !line.trim().is_empty() {
            self.unrecognised = Some(shown(line));
        }
    }
}

fn lock(output: &Mutex<ProgramOutput>) -> MutexGuard<'_, ProgramOutput> {
    output.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaders_are_named_in_a_line() {
        let mut output = ProgramOutput::default();
        for (line, leaders, unrecognised) in [
            ("n2 n3 nobody\n", vec![NodeId(1), NodeId(2)], None),
            ("\n", vec![], None),
            ("n9", vec![], Some("n9")),
            ("127.0.0.1:7001\n", vec![], Some("127.0.0.1:7001")),
        ] {
            output.take(line, 3);
            assert_eq!(
                (&output.leaders, output.unrecognised.as_deref()),
                (&leaders, unrecognised)
            );
        }
    }
}
