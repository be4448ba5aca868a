//! The programs that begin and end user-defined faults during a run.
//!
//! For example, the nemesis begins `upgrade` at n1 and n3 in second 4, and ends it in second 6. Each node has its own
//! programs, and only one of them runs at a time:
//!
//! | second | n1 | n3 |
//! |---|---|---|
//! | 4.0 | `install.sh n1 2.0` starts | `install.sh n3 2.0` starts |
//! | 5.1 | it ends | |
//! | 6.0 | `install.sh n1 1.9` starts | `install.sh n3 1.9` waits |
//! | 6.4 | | `install.sh n3 2.0` ends, and the next one starts |
//!
//! A program runs only while its node is healthy. If another fault has killed the node, the program waits until it is healthy again,
//! and one that failed because of that is repeated. A pause or a partition may block a program for minutes, so its timeout
//! begins again after them.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use tribunal_checkers::Verdict;
use tribunal_histories::NodeId;

use crate::ending::{SCRIPTS, attributed_to};
use crate::platform::process::program::{Program, ProgramStart};
use crate::server::failure::failed_with_log;

/// The programs of user-defined faults in a run.
#[derive(Default)]
pub(crate) struct OwnFaults {
    /// The programs that run, and those that wait for an earlier one at the same node.
    pub(crate) orders: Vec<Order>,
}

/// A program that begins or ends a fault at a node.
pub(crate) struct Order {
    pub(crate) node: NodeId,
    /// `upgrade`, or `the end of upgrade`.
    pub(crate) what: String,
    pub(crate) start: ProgramStart,
    pub(crate) timeout: Duration,
    /// When the fault began or ended. After `timeout`, its program no longer waits for the node.
    pub(crate) since: Instant,
    /// The program and its start time, once it runs.
    pub(crate) running: Option<(Program, Instant)>,
    /// Whether the node was down at some time while the program ran.
    pub(crate) is_disturbed: bool,
}

impl OwnFaults {
    pub(crate) fn restart_timeouts(&mut self) {
        for (_, began) in self.orders.iter_mut().filter_map(|it| it.running.as_mut()) {
            *began = Instant::now();
        }
    }

    /// Starts the programs whose turn it is, and forgets those that have ended. `is_healthy` checks a node.
    ///
    /// # Errors
    /// If a program failed or timed out.
    pub(crate) fn poll(&mut self, is_healthy: impl Fn(NodeId) -> bool) -> Result<(), Box<Verdict>> {
        let mut busy = BTreeSet::new();
        let mut left = Vec::new();
        for mut order in std::mem::take(&mut self.orders) {
            let is_over = busy.insert(order.node) && order.poll(is_healthy(order.node))?;
            if !is_over {
                left.push(order);
            }
        }
        self.orders = left;
        Ok(())
    }
}

impl Order {
    /// Starts the program once its node is healthy. Returns whether it has finished successfully.
    fn poll(&mut self, node_is_healthy: bool) -> Result<bool, Box<Verdict>> {
        let may_wait = self.since.elapsed() < self.timeout;
        if self.running.is_none() && !node_is_healthy && may_wait {
            return Ok(false);
        }
        self.is_disturbed |= !node_is_healthy;

        let (what, node) = (&self.what, self.node);
        let failed = |why: String| {
            let why = format!("{what} failed at {node}: {why}");
            Box::new(attributed_to(
                SCRIPTS,
                failed_with_log([why], &self.start.log),
            ))
        };
        let (program, began) = match &mut self.running {
            Some(running) => running,
            None => {
                let program = self.start.spawn(None).map_err(failed)?;
                self.running.insert((program, Instant::now()))
            }
        };

        let command = self.start.shown_command();
        match program.child.try_wait().ok().flatten() {
            Some(status) if status.success() => Ok(true),
            Some(_) if self.is_disturbed && may_wait => {
                (self.running, self.is_disturbed) = (None, false);
                Ok(false)
            }
            Some(status) => Err(failed(format!("`{command}` failed ({status})"))),
            None if began.elapsed() >= self.timeout => {
                let ms = self.timeout.as_millis();
                let why = format!(
                    "`{command}` did not finish within {ms} ms; raise the fault's timeout_ms"
                );
                Err(failed(why))
            }
            None => Ok(false),
        }
    }
}

#[cfg(test)]
mod tests {

    use std::collections::BTreeMap;

    use tribunal_test_needs::needs;

    use super::*;
    use crate::platform::process::owner::Processes;
    use crate::platform::process::program::TICK;

    /// Looks after the programs until this is so.
    fn until(faults: &mut OwnFaults, serves: bool, condition: impl Fn(&OwnFaults) -> bool) {
        while !condition(faults) {
            faults.poll(|_| serves).unwrap();
            std::thread::sleep(TICK);
        }
    }

    #[needs(shell)]
    #[test]
    fn programs_wait_for_a_node_that_was_killed() {
        let folder = tempfile::tempdir().unwrap();
        let start = ProgramStart {
            command: ["sh", "-c", "sleep 0.5; test -e serves"]
                .map(str::to_owned)
                .to_vec(),
            environment: BTreeMap::new(),
            owner: None,
            processes: Processes::new(true),
            folder: folder.path().to_owned(),
            log: folder.path().join("log"),
            host: None,
            remote: None,
            sandbox: None,
            inside: Default::default(),
        };
        let mut faults = OwnFaults::default();
        faults.orders.push(Order {
            node: NodeId::from_index(0),
            what: "upgrade".to_owned(),
            start,
            timeout: Duration::from_secs(60),
            since: Instant::now(),
            running: None,
            is_disturbed: false,
        });

        faults.poll(|_| false).unwrap();
        assert!(faults.orders[0].running.is_none(), "the node is down");

        // The node is killed while the program runs, so that it fails.
        faults.poll(|_| true).unwrap();
        assert!(faults.orders[0].running.is_some());
        until(&mut faults, false, |faults| {
            faults.orders[0].running.is_none()
        });

        std::fs::write(folder.path().join("serves"), "").unwrap();
        until(&mut faults, true, |faults| faults.orders.is_empty());
    }
}
