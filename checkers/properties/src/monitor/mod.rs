//! Shows every observation of a run to a set of properties, and keeps the first violation.

pub mod table;

use std::hash::{BuildHasher, Hasher};
use std::sync::{Arc, OnceLock};

use foldhash::quality::FixedState;
use tribunal_histories::protocol_events::ProtocolEvent;
use tribunal_histories::{Cause, Fingerprints, Observation, Renamings};

use super::context::{Ghost, PreviousView, StepContext};
use super::events::{EventChecker, Origin};
use super::{Property, PropertyInfo, Violation, properties_for};

/// How often a run tested a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PropertyCoverage {
    /// The id of the property.
    pub property: &'static str,
    /// The number of observations that tested it. If it is 0, the run says nothing about the property.
    pub count: u64,
}

/// A property that the clones of a monitor share as long as it remembers the same in all of them.
#[derive(Clone, Debug)]
struct SharedProperty {
    info: &'static PropertyInfo,
    /// The property, with the fingerprints of its memory that were asked for so far.
    property: Arc<Remembered>,
    exercised: u64,
}

/// A property, and the fingerprints of what it remembers, one for each renaming that an explorer uses.
#[derive(Debug)]
struct Remembered {
    property: Box<dyn Property>,
    fingerprints: OnceLock<Fingerprints>,
}

impl Remembered {
    fn new(property: Box<dyn Property>) -> Self {
        Self {
            property,
            fingerprints: OnceLock::new(),
        }
    }

    fn fingerprint(&self, id: &'static str, renamings: &Renamings, which: usize) -> u64 {
        let fingerprints = self.fingerprints.get_or_init(|| {
            let plain = self.property.fingerprint(&renamings[0]);
            renamings.looked_up(id, plain, |renaming| self.property.fingerprint(renaming))
        });
        fingerprints.under(which)
    }
}

impl SharedProperty {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        if !self.property.property.concerns(context) {
            return Ok(false);
        }
        // Reading the count is much cheaper than the atomic exchange in `get_mut`.
        if Arc::strong_count(&self.property) == 1
            && let Some(alone) = Arc::get_mut(&mut self.property)
        {
            alone.fingerprints.take();
            return alone.property.observe(context);
        }
        if let Some(result) = self.property.property.judge(context) {
            return result;
        }

        let mut changed = self.property.property.clone_boxed();
        let result = changed.observe(context);
        self.property = Arc::new(Remembered::new(changed));
        result
    }
}

/// Watches one run of a cluster.
///
/// The monitor stops judging at the first observation that breaks a property, because what follows a violation proves
/// nothing. Until then, an observation in which nothing happened costs only a few comparisons.
#[derive(Clone, Debug, Default)]
pub struct Monitor {
    ghost: Ghost,
    /// For each node, what it showed last. That is also what it shows now, so the fingerprint leaves it out.
    views: Vec<Arc<PreviousView>>,
    watched: Vec<SharedProperty>,
    /// Judges protocol events, if the nodes report any.
    events: Option<Arc<EventChecker>>,
    observations: u64,
    violations: Vec<Violation>,
}

impl Monitor {
    /// Returns a monitor that watches a run for the given properties.
    pub fn new<'p>(properties: impl IntoIterator<Item = &'p &'static PropertyInfo>) -> Self {
        let watch = |info: &&'static PropertyInfo| SharedProperty {
            info,
            property: Arc::new(Remembered::new((info.watch)())),
            exercised: 0,
        };
        Self {
            watched: properties.into_iter().map(watch).collect(),
            ..Self::default()
        }
    }

    /// Returns a monitor that watches a run for all properties of a protocol. Returns `None` if no properties are known
    /// for it.
    pub fn of(protocol: &str) -> Option<Self> {
        properties_for(protocol).map(Self::new)
    }

    /// Judges one observation. The monitor has to see all observations of the run, in order.
    pub fn observe(&mut self, observation: &Observation<'_>) {
        if !self.violations.is_empty() {
            return;
        }
        self.observations += 1;
        let nodes = observation.logs.nodes().max(observation.node.index() + 1);
        if self.views.len() < nodes {
            self.views.resize_with(nodes, Arc::default);
        }

        let context = self.ghost.context(observation, &self.views, None);
        for watched in &mut self.watched {
            match watched.observe(&context) {
                Ok(tested) => watched.exercised += u64::from(tested),
                Err(violation) => {
                    watched.exercised += 1;
                    self.violations.push(violation);
                }
            }
        }
        let kept = context.kept;
        let view = &mut self.views[observation.node.index()];
        self.ghost.remember(observation, view);
        PreviousView::update(view, observation, kept);

        self.observe_emitted(observation);
    }

    /// Judges the protocol events that an observation has released. The first one creates their checker.
    fn observe_emitted(&mut self, observation: &Observation<'_>) {
        let origin = Origin::of(observation.node);
        if observation.cause == Cause::Boot && self.events.is_some() {
            self.observe_event(origin, &ProtocolEvent::Start { wiped: false });
        }

        let events = observation.logs.protocol_events(observation.node);
        if self.events.is_none() && events.iter().any(|event| event.protocol().is_some()) {
            self.events = Some(Arc::new(EventChecker::of_cluster(observation.logs.nodes())));
        }
        if self.events.is_none() || events.is_empty() {
            return;
        }

        for event in events {
            self.observe_event(origin, event);
        }
        self.settle_events(origin.time);
    }

    /// Sets the checker for protocol events.
    #[must_use]
    pub fn with_events(self, checker: EventChecker) -> Self {
        Self {
            events: Some(Arc::new(checker)),
            ..self
        }
    }

    /// Returns what protocol events have shown.
    pub fn events(&self) -> Option<&EventChecker> {
        self.events.as_deref()
    }

    pub(crate) fn events_mut(&mut self) -> &mut EventChecker {
        Arc::make_mut(self.events.get_or_insert_default())
    }

    /// Judges a protocol event. The events of each node must come in order.
    pub fn observe_event(&mut self, origin: Origin, event: &ProtocolEvent) {
        if self.violations.is_empty() {
            let result = self.events_mut().observe(origin, event);
            self.violations.extend(result.err());
        }
    }

    /// Judges the properties that count quorums, once the events of all nodes up to `time` have been observed.
    pub fn settle_events(&mut self, time: u64) {
        if self.violations.is_empty() {
            let result = self.events_mut().settle(time);
            self.violations.extend(result.err());
        }
    }

    /// Judges what only the absence of further events shows.
    pub(crate) fn finish_events(&mut self) {
        if self.violations.is_empty() {
            let result = self.events_mut().finish();
            self.violations.extend(result.err());
        }
    }

    /// Returns what each node showed last.
    pub fn views(&self) -> &[Arc<PreviousView>] {
        &self.views
    }

    /// Returns a number that is the same for monitors that will judge everything that follows in the same way. It is
    /// the fingerprint that this monitor would have under the renaming at position `which`. The renamings must be the
    /// same at every call.
    pub fn fingerprint(&self, renamings: &Renamings, which: usize) -> u64 {
        let mut hasher = FixedState::with_seed(0).build_hasher();
        hasher.write_u64(self.ghost.fingerprint(renamings, which));
        for watched in &self.watched {
            hasher.write_u64(
                watched
                    .property
                    .fingerprint(watched.info.id, renamings, which),
            );
        }
        if let Some(events) = &self.events {
            hasher.write_u64(renamings[which].fingerprint(events));
        }
        hasher.finish()
    }

    /// Returns the first violation, if there was one.
    pub fn violation(&self) -> Option<&Violation> {
        self.violations.first()
    }

    /// Returns all properties that the first bad observation broke, in the order in which they are watched.
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// Returns the number of observations that were judged, including the first bad one.
    pub fn observations(&self) -> u64 {
        self.observations
    }

    /// Returns how often each property was tested.
    pub fn exercised(&self) -> impl Iterator<Item = PropertyCoverage> + '_ {
        let of_views = self.watched.iter().map(|it| (it.info.id, it.exercised));
        let of_events = self.events().into_iter().flat_map(EventChecker::exercised);
        of_views
            .chain(of_events)
            .map(|(property, count)| PropertyCoverage { property, count })
    }
}
