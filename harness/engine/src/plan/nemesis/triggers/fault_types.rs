//! The kinds and shapes of faults that a selection allows.
//!
//! For example, `--faults partition,kill:one` on three nodes has five types for `partition`: a node is isolated, receives
//! nothing, sends nothing, loses one link, or has a connection held. `kill:one` is one type.

use super::allowed::AllowedFaults;
use crate::plan::ablation::Technique;
use crate::plan::nemesis::FamilyKind;
pub(super) use crate::plan::nemesis::actions::Action;
use crate::plan::nemesis::actions::Actions;
use crate::plan::nemesis::family::Family;
use crate::plan::nemesis::fault::OutageKind;
use crate::plan::nemesis::faults::disk::SLOW_DISK;
pub(super) use crate::plan::nemesis::group::Kind;
use crate::plan::nemesis::shape::Shape;

#[derive(Clone, Copy, Debug)]
pub(super) struct FaultType {
    pub(super) family: &'static Family,
    pub(super) kind: Kind,
    pub(super) action: Action,
    /// Its share among the types of its kind.
    pub(super) weight: u32,
}

impl FaultType {
    pub(super) fn shape(&self) -> Option<Shape> {
        match self.action {
            Action::Cut(shape)
            | Action::Kill(shape)
            | Action::PowerFailure(shape)
            | Action::Aimed(shape) => Some(shape),
            Action::Freeze | Action::Evict | Action::Variant(_) | Action::Hold => None,
        }
    }

    /// Returns whether a thread that triggers this fault waits for it.
    pub(super) fn stops_caller(&self) -> bool {
        matches!(self.kind, Kind::Crash | Kind::Pause | Kind::DiskError)
    }
}

impl AllowedFaults {
    /// Lists the types of all selected families.
    pub(super) fn fault_types(&self) -> Vec<FaultType> {
        let mut types = Vec::new();
        for (family, variants) in &self.families {
            let mut actions = Actions {
                family,
                variants,
                may_partition: self.nodes > 1 && self.has(FamilyKind::Partition),
                list: Vec::new(),
            };
            family.add_actions(&mut actions);

            let actions = actions.list.into_iter();
            types.extend(actions.map(|(kind, action, weight)| FaultType {
                family,
                kind,
                action,
                weight,
            }));
        }

        types.retain(|it| self.is_possible(it));
        types
    }

    /// Lists the selected families by their names, with each shape that the search can give them.
    pub(crate) fn shapes(&self) -> Vec<(&'static str, Option<Shape>)> {
        let types = self
            .fault_types()
            .into_iter()
            .filter(|it| !matches!(it.action, Action::Hold | Action::Freeze));
        let name = |it: &FaultType| match (it.family.kind, it.kind) {
            (FamilyKind::Disk, Kind::Noise) => SLOW_DISK,
            _ => it.family.base_name(),
        };
        types.map(|it| (name(&it), it.shape())).collect()
    }

    /// Lists the kinds of outage that the search can cause.
    pub(crate) fn outage_kinds(&self) -> Vec<OutageKind> {
        let outage = |it: FaultType| match it.kind {
            Kind::Crash => Some(OutageKind::Crash),
            Kind::Partition => Some(OutageKind::Partition),
            Kind::Pause => Some(OutageKind::Pause),
            _ => None,
        };
        self.fault_types().into_iter().filter_map(outage).collect()
    }

    fn is_possible(&self, fault: &FaultType) -> bool {
        let nodes = self.nodes;
        match (fault.action, fault.shape()) {
            (Action::Hold, _) => self.has_aimed,
            (Action::Freeze | Action::Evict, _) => nodes > 1 && self.has(FamilyKind::Partition),
            (Action::Cut(_), _) if nodes == 1 => false,
            (_, None | Some(Shape::One)) => true,
            (_, Some(Shape::All)) => nodes > 1 && nodes <= self.down_max,
            _ if !self.uses(Technique::Shapes) => false,
            (_, Some(Shape::Several)) => nodes > 2 && self.down_max > 1,
            (_, Some(Shape::Outgoing | Shape::Incoming)) => true,
            (_, Some(Shape::Partial)) => nodes > 2,
            (_, Some(Shape::Halves)) => nodes > 3,
        }
    }
}
