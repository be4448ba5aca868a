//! Numbers the monitors of a search. A monitor is a row with the number of each property's memory.
//!
//! For example, the rows `[0, 3, 1]` and `[0, 4, 1]` differ only in what the second property remembers. Each memory is
//! stored once, and copied only by an observation that changes it.
//!
//! The last view of each node is not in a row: it belongs to the state of that node, and the caller supplies it.

use std::cell::Cell;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tribunal_histories::{Fingerprints, Observation, Renamings, fingerprint, size_estimate};

use super::{Monitor, Remembered, SharedProperty};
use crate::events::EventChecker;
use crate::{PreviousView, Property, PropertyInfo, StepContext, Violation};

/// The estimated size of an entry, apart from its contents.
const ENTRY_BYTES: usize = 64;

/// The number of a monitor in a [`MonitorTable`]. The default is that of the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MonitorId(pub u32);

/// The result of one observation.
#[derive(Debug, Default)]
pub struct Observed {
    /// The monitor afterwards.
    pub monitor: MonitorId,
    /// The id of the first property that it violates.
    pub violated: Option<&'static str>,
    /// True if a property has read the last view of another node.
    pub read_other_views: bool,
    /// The checker of protocol events afterwards, if there were any events.
    pub events: Option<Arc<EventChecker>>,
}

/// The monitors of a search. All calls must pass the same renamings.
#[derive(Debug, Default)]
pub struct MonitorTable {
    columns: Vec<Column>,
    /// Monitors without properties: the ghost state, and the checker of protocol events.
    ghosts: Vec<(Monitor, Fingerprints)>,
    ghost_ids: FxHashMap<u64, u32>,
    /// All rows, one after another. Each ends with the number of its ghost.
    rows: Vec<u32>,
    row_ids: FxHashMap<u64, MonitorId>,
    ghost_bytes: usize,
}

/// The memories of one property.
#[derive(Debug)]
struct Column {
    info: &'static PropertyInfo,
    memories: Vec<Memory>,
    ids: FxHashMap<u64, u32>,
    bytes: usize,
}

#[derive(Debug)]
struct Memory {
    original: Arc<Remembered>,
    /// An equal copy, which observations work on until one changes it.
    copy: Option<Box<dyn Property>>,
}

impl Column {
    fn intern(&mut self, property: Box<dyn Property>, renamings: &Renamings) -> u32 {
        let key = property.fingerprint(&renamings[0]);
        *self.ids.entry(key).or_insert_with(|| {
            self.bytes += 2 * (ENTRY_BYTES + property.size_estimate());
            self.memories.push(Memory {
                original: Arc::new(Remembered::new(property)),
                copy: None,
            });
            self.memories.len() as u32 - 1
        })
    }

    /// Shows a moment to the memory `id`, and sets `id` to the memory afterwards.
    fn observe(
        &mut self,
        id: &mut u32,
        context: &StepContext<'_>,
        renamings: &Renamings,
    ) -> Result<bool, Violation> {
        let memory = &mut self.memories[*id as usize];
        let original = &*memory.original.property;
        if !original.concerns(context) {
            return Ok(false);
        }
        if let Some(result) = original.judge(context) {
            return result;
        }

        let mut copy = memory.copy.take().unwrap_or_else(|| original.clone_boxed());
        let result = copy.observe(context);
        if copy.equals(original) {
            memory.copy = Some(copy);
        } else {
            *id = self.intern(copy, renamings);
        }
        result
    }
}

impl MonitorTable {
    /// Returns a table with one monitor.
    pub fn new(first: &Monitor, renamings: &Renamings) -> Self {
        let mut table = Self::default();
        for watched in &first.watched {
            let mut column = Column {
                info: watched.info,
                memories: Vec::new(),
                ids: FxHashMap::default(),
                bytes: 0,
            };
            column.intern(watched.property.property.clone_boxed(), renamings);
            table.columns.push(column);
        }

        let ghost = Monitor {
            ghost: first.ghost.clone(),
            events: first.events.clone(),
            ..Monitor::default()
        };
        table.intern_ghost(ghost, renamings);
        table.intern_row(&vec![0; first.watched.len() + 1]);
        table
    }

    /// Does what [`Monitor::observe`] does, given the last view of each node. Adds the positions of the properties that
    /// the observation tests to `tested`.
    pub fn observe(
        &mut self,
        monitor: MonitorId,
        observation: &Observation<'_>,
        views: &[Arc<PreviousView>],
        renamings: &Renamings,
        tested: &mut Vec<u16>,
    ) -> Observed {
        let mut row = self.row(monitor).to_vec();
        let before = &self.ghosts[row[self.columns.len()] as usize].0;
        let mut after = before.clone();
        let mut observed = Observed {
            monitor,
            ..Observed::default()
        };

        let read_other_views = Cell::new(false);
        let context = after
            .ghost
            .context(observation, views, Some(&read_other_views));
        for ((column, id), position) in self.columns.iter_mut().zip(&mut row).zip(0..) {
            match column.observe(id, &context, renamings) {
                Ok(false) => continue,
                Ok(true) => {}
                Err(violation) => after.violations.push(violation),
            }
            tested.push(position);
        }
        after
            .ghost
            .remember(observation, &views[observation.node.index()]);
        after.observe_emitted(observation);

        observed.read_other_views = read_other_views.get();
        observed.violated = after.violations.drain(..).next().map(|it| it.property);
        if after.events.as_ref().map(Arc::as_ptr) != before.events.as_ref().map(Arc::as_ptr) {
            observed.events.clone_from(&after.events);
        }
        if observed.events.is_some() || after.ghost != before.ghost {
            row[self.columns.len()] = self.intern_ghost(after, renamings);
        }
        if row != self.row(monitor) {
            observed.monitor = self.intern_row(&row);
        }
        observed
    }

    fn intern_ghost(&mut self, ghost: Monitor, renamings: &Renamings) -> u32 {
        let contents = (ghost.ghost.clone(), ghost.events.clone());
        // Restarts change no verdict, but the coverage must know which events follow one.
        let key = fingerprint(&(&contents, ghost.events().map(EventChecker::restarted)));
        *self.ghost_ids.entry(key).or_insert_with(|| {
            let events = ghost.events().map_or(0, size_of_val);
            self.ghost_bytes +=
                ENTRY_BYTES + size_of::<Monitor>() + 4 * events + size_estimate(&contents);
            self.ghosts.push((ghost, renamings.fingerprints(&contents)));
            self.ghosts.len() as u32 - 1
        })
    }

    fn intern_row(&mut self, row: &[u32]) -> MonitorId {
        let new = MonitorId(self.row_ids.len() as u32);
        *self.row_ids.entry(fingerprint(row)).or_insert_with(|| {
            self.rows.extend(row);
            new
        })
    }

    fn row(&self, monitor: MonitorId) -> &[u32] {
        let width = self.columns.len() + 1;
        &self.rows[monitor.0 as usize * width..][..width]
    }

    fn ghost(&self, monitor: MonitorId) -> &(Monitor, Fingerprints) {
        &self.ghosts[self.row(monitor)[self.columns.len()] as usize]
    }

    fn memories(
        &self,
        monitor: MonitorId,
    ) -> impl Iterator<Item = (&'static PropertyInfo, &Arc<Remembered>)> {
        let cells = self.columns.iter().zip(self.row(monitor));
        cells.map(|(column, id)| (column.info, &column.memories[*id as usize].original))
    }

    /// Returns the fingerprint of a monitor under each renaming. These do not depend on the table.
    pub fn fingerprints(&self, monitor: MonitorId, renamings: &Renamings) -> Vec<u64> {
        let (_, ghost) = self.ghost(monitor);
        let mut all = Vec::from_iter((0..renamings.len()).map(|which| ghost.under(which)));
        for (info, memory) in self.memories(monitor) {
            for (which, hash) in all.iter_mut().enumerate() {
                *hash = fingerprint(&(*hash, memory.fingerprint(info.id, renamings, which)));
            }
        }
        all
    }

    /// Returns a monitor's checker of protocol events.
    pub fn events(&self, monitor: MonitorId) -> Option<&EventChecker> {
        self.ghost(monitor).0.events()
    }

    /// Returns a monitor as a value, given the last view of each node. Its counts begin at zero.
    pub fn monitor(&self, monitor: MonitorId, views: Vec<Arc<PreviousView>>) -> Monitor {
        let watched = self.memories(monitor).map(|(info, memory)| SharedProperty {
            info,
            property: Arc::clone(memory),
            exercised: 0,
        });
        Monitor {
            views,
            watched: watched.collect(),
            ..self.ghost(monitor).0.clone()
        }
    }

    /// Returns the fingerprints of all memories of the property at a position, in any order.
    pub fn memories_of(&self, position: usize) -> impl Iterator<Item = u64> {
        self.columns[position].ids.keys().copied()
    }

    /// Estimates the memory that the table takes.
    pub fn bytes(&self) -> usize {
        let memories: usize = self.columns.iter().map(|column| column.bytes).sum();
        memories + self.ghost_bytes + size_of_val(&*self.rows) + ENTRY_BYTES * self.row_ids.len()
    }
}
