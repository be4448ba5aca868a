//! The table of steps. A packet has the number of the step that delivers it.

use tribunal_histories::{NodeId, fingerprint, size_estimate};
use tribunal_protocols::Step;
use tribunal_protocols::cluster::{Address, SharedPacket};

use super::table::{Id, Lanes, Table, TableConfig};
use crate::bounds::Programs;
use crate::runner::Header;

pub(crate) type StepId = Id<StepEntry>;
pub(crate) type Steps = Table<Step, StepEntry>;

/// A step, with the facts that a search asks for again and again.
pub(crate) struct StepEntry {
    pub(crate) step: Step,
    pub(crate) node: Option<NodeId>,
    /// The step that a crash cuts short, or the packet that is duplicated.
    pub(crate) inner: Option<StepId>,
    /// For a timeout, the index of its kind in the budget.
    pub(crate) timer_kind: usize,
    /// True for a program's [wait](Programs::WAIT).
    pub(crate) is_wait: bool,
    /// Only packets have a header, a link and fingerprints.
    header: Option<Header>,
    /// The sender and the receiver, as a number that sorts like them.
    pub(super) link: u128,
    pub(super) fingerprints: Box<[Lanes]>,
}

impl StepEntry {
    #[inline]
    pub(crate) fn header(&self) -> &Header {
        self.header.as_ref().expect("the step is a delivery")
    }

    pub(crate) fn packet(&self) -> &SharedPacket {
        self.step.packet().expect("the step is a delivery")
    }
}

fn rank(address: Address) -> u128 {
    match address {
        Address::Node(node) => node.0.into(),
        Address::Client(client) => 1 << u32::BITS | u128::from(client),
    }
}

impl Steps {
    pub(super) fn id(&mut self, step: Step, config: &TableConfig) -> StepId {
        if let Some(id) = self.find(&step) {
            return id;
        }

        let mut entry = StepEntry {
            step: step.clone(),
            node: step.node(),
            inner: None,
            timer_kind: 0,
            is_wait: false,
            header: None,
            link: 0,
            fingerprints: Box::default(),
        };
        match &step {
            Step::Deliver(packet) => {
                entry.header = Some(config.runner.header(packet));
                entry.link = rank(packet.from) << u64::BITS | rank(packet.to);

                let variants = config.variants.as_ref();
                entry.fingerprints =
                    match variants.map_or(0, |it| it.packets.intern(fingerprint(packet), packet)) {
                        0 => config.fingerprints("packet", packet),
                        variant => config.fingerprints("packet", &(packet, variant)),
                    };
            }
            Step::Duplicate(packet) => {
                entry.inner = Some(self.id(Step::Deliver(packet.clone()), config))
            }
            Step::CrashDuring { step, .. } => entry.inner = Some(self.id((**step).clone(), config)),
            Step::Fire { timer, .. } => {
                entry.timer_kind = config.timeouts.kind_of(&timer.to_string());
                entry.is_wait = config.runner.programs.is_some() && Programs::is_wait(timer);
            }
            _ => {}
        }

        let bytes = size_estimate(&step) + size_of_val(&*entry.fingerprints);
        self.insert(step, entry, bytes)
    }
}
