//! Tells the objects of a followed history apart, event by event, as `--partition-by` says.
//!
//! Without that option, the values decide whether they are `[key value]` tuples. Until that is known, events wait.

use std::mem;

use tribunal_histories::{EventRecord, Kind, NoObject, PartitionBy, Partitioner, Process, Tuples};
use tribunal_report::exit::Failure;

/// The most events that wait.
const WAITING_MAX: usize = 10_000;

type Apply = Box<dyn FnMut(&mut EventRecord) -> Result<(), NoObject>>;

pub(super) struct Objects {
    partitioner: Option<Partitioner<Apply>>,
    tuples: Tuples,
    waiting: Vec<EventRecord>,
}

fn partitioner(by: PartitionBy) -> Partitioner<Apply> {
    Partitioner::new(Box::new(move |event| by.apply(event)))
}

impl Objects {
    /// Returns an empty partition, by this option or by what the values look like.
    pub(super) fn new(by: Option<PartitionBy>) -> Self {
        Self {
            partitioner: by.map(partitioner),
            tuples: Tuples::default(),
            waiting: Vec::new(),
        }
    }

    /// Adds events. Returns those whose objects are now known, in order.
    pub(super) fn events(&mut self, events: Vec<EventRecord>) -> Result<Vec<EventRecord>, Failure> {
        if self.partitioner.is_none() {
            for event in &events {
                if event.process != Process::Nemesis && event.kind == Kind::Invoke {
                    self.tuples.look(&event.function, &event.key, &event.value);
                }
            }
        }
        self.waiting.extend(events);
        let is_known = self.partitioner.is_some() || self.tuples.are_keys().is_some();
        if is_known || self.waiting.len() >= WAITING_MAX {
            self.rest()
        } else {
            Ok(Vec::new())
        }
    }

    /// Returns the waiting events after the last event, when no other can decide what the values are.
    pub(super) fn rest(&mut self) -> Result<Vec<EventRecord>, Failure> {
        let by = match self.tuples.are_keys() {
            Some(true) => PartitionBy::Tuple,
            _ => PartitionBy::Key,
        };
        let partitioner = self.partitioner.get_or_insert_with(|| partitioner(by));
        let mut events = mem::take(&mut self.waiting);
        for event in &mut events {
            let partitioned = partitioner.event(event);
            partitioned.map_err(|error| Failure::usage(format!("line {}: {error}", event.line)))?;
        }
        Ok(events)
    }
}
