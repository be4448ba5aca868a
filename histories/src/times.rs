//! Events with equal times, and processes that continue after an operation of unknown outcome.
//!
//! For example, a write returns at 12 ms, and on a later line a read begins at 12 ms. Had the write returned before the
//! read began? By the lines it had, so the read must see the write. If events at the same time overlap, the read need
//! not see it.

use rustc_hash::FxHashSet;

use crate::event::{Event, Kind, Process};
use crate::format::Loaded;
use crate::history::History;
use crate::order::{closed, runs};

/// How to treat a return and an invocation that have the same time, if the return is on the earlier line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum EqualTimes {
    /// In the order of their lines: the return came first.
    #[default]
    ByLine,
    /// As simultaneous: the two operations overlap, even if they are of one process (Porcupine's closed intervals).
    Concurrent,
}

impl History {
    /// Counts the returns that have the same time as an invocation on a later line.
    pub fn equal_times(&self) -> u64 {
        let mut count = 0;
        for run in runs(&self.events).filter(|run| run.len() > 1) {
            let mut returns = 0;
            for event in &self.events[run] {
                match event.kind {
                    _ if event.process() == Process::Nemesis => {}
                    Kind::Invoke => count += std::mem::take(&mut returns),
                    Kind::Ok | Kind::Fail => returns += 1,
                    Kind::Info => {}
                }
            }
        }
        count
    }

    /// Counts the operations that a process began after one of its operations had ended in `info`.
    pub fn reuses(&self) -> u64 {
        let mut retired = FxHashSet::default();
        let mut count = 0;
        for event in (self.events.iter()).skip_while(|event| event.kind != Kind::Info) {
            match event.kind {
                _ if event.process() == Process::Nemesis => {}
                Kind::Info => _ = retired.insert(event.process()),
                Kind::Invoke => count += u64::from(retired.contains(&event.process())),
                Kind::Ok | Kind::Fail => {}
            }
        }
        count
    }
}

impl Loaded {
    /// Orders events of equal times as requested. If that changes the order of the events, they keep their line
    /// numbers.
    #[must_use]
    pub fn with_equal_times(self, equal_times: EqualTimes) -> Self {
        // If the lines had to be sorted, their order says nothing about what different processes did at the same
        // moment.
        let is_sorted = self.disorder.is_some();
        if (equal_times == EqualTimes::ByLine && !is_sorted) || self.history.equal_times() == 0 {
            return self;
        }
        let of_several =
            |run: &[Event]| run.iter().any(|event| event.process() != run[0].process());
        let order = closed(&self.history.events, |run| {
            equal_times == EqualTimes::Concurrent || of_several(run)
        });
        let lines = order.iter();
        let lines = lines.filter_map(|before| self.lines.get(*before as usize).copied());
        Self {
            lines: lines.collect(),
            history: self.history.permuted(&order),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builder::{BuildOptions, ProcessReuse};
    use crate::format::read_history;

    const TEXT: &str = r#"{"time":1,"process":0,"type":"invoke","f":"write","value":1}
{"time":5,"process":0,"type":"ok","f":"write","value":1}
{"time":5,"process":"nemesis","type":"info","f":"kill","value":null}
{"time":5,"process":0,"type":"invoke","f":"read","value":null}
{"time":5,"process":1,"type":"invoke","f":"write","value":2,"error":"slow"}
{"time":7,"process":0,"type":"ok","f":"read","value":2}
{"time":7,"process":1,"type":"info","f":"write","value":2}
{"time":8,"process":1,"type":"invoke","f":"read","value":null}
"#;

    fn loaded() -> Loaded {
        let options = BuildOptions {
            process_reuse: ProcessReuse::Allow,
            ..BuildOptions::default()
        };
        read_history(TEXT.as_bytes(), None, options).unwrap()
    }

    #[test]
    fn invocations_of_a_moment_come_before_its_returns() {
        let by_line = loaded();
        assert_eq!(by_line.history.equal_times(), 1);
        let closed = loaded().with_equal_times(EqualTimes::Concurrent);
        assert_eq!(closed.lines, [1, 3, 4, 5, 2, 6, 7, 8]);

        let spans = |history: &History| -> Vec<_> {
            let operations = history.operations();
            operations
                .map(|operation| (operation.invoked, operation.returned))
                .collect()
        };

        let before = [(0, Some(1)), (3, Some(5)), (4, None), (7, None)];
        assert_eq!(spans(&by_line.history), before);
        let after = [(0, Some(4)), (2, Some(5)), (3, None), (7, None)];
        assert_eq!(spans(&closed.history), after);
        assert_eq!(closed.history.record(3).error, "slow".into());
        assert!(closed.history.record(4).error.is_nil());
        assert_eq!(closed.history.equal_times(), 0);
        let same = loaded().with_equal_times(EqualTimes::ByLine);
        assert_eq!(same.lines, by_line.lines);
    }

    #[test]
    fn operations_after_an_unknown_outcome_are_counted() {
        assert_eq!(loaded().history.reuses(), 1);
    }
}
