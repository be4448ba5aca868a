//! The kinds and shapes of faults that a selection allows.
//!
//! For example, `--faults partition,kill:one` on three nodes has five types for `partition`: a node is isolated, receives
//! nothing, sends nothing, loses one link, or has a connection held. `kill:one` is one type.

use super::allowed::{AllowedFamily, AllowedFaults};
use crate::plan::ablation::Technique;
use crate::plan::nemesis::family::{Family, PlanRound, Variant};
use crate::plan::nemesis::member_change::MEMBERSHIP;
use crate::plan::nemesis::own::STOP;
use crate::plan::nemesis::shape::Shape;

/// A group of faults with a similar effect. It keeps its share of a run, however many families belong to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Partition,
    Pause,
    /// Kills, power failures and graceful stops.
    Crash,
    HeldThread,
    HeldConnection,
    /// Full, failing and corrupted disks.
    DiskError,
    /// Disturbed packets, wrong clocks and slow disks.
    Noise,
    /// Changes of members, and the user's own faults.
    Operator,
}

/// The way in which a round is planned.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Cut(Shape),
    Kill(Shape),
    PowerFailure(Shape),
    /// A pause after which the node runs again before its network does, as a frozen machine may.
    Freeze,
    /// A node is isolated, and the members on one side are removed.
    Evict,
    /// Any other family that can hit given nodes.
    Aimed(Shape),
    /// A variant that picks its nodes itself.
    Variant(&'static Variant),
    /// The trigger itself holds a thread or a connection.
    Hold,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct FaultType {
    pub(super) family: &'static Family,
    pub(super) kind: Kind,
    pub(super) action: Action,
    /// Its share among the types of its kind.
    pub(super) weight: u32,
}

/// The shapes of partitions and of kills, with their weights.
const CUTS: [(Shape, u32); 5] = [
    (Shape::One, 5),
    (Shape::Outgoing, 4),
    (Shape::Incoming, 3),
    (Shape::Halves, 4),
    (Shape::Partial, 2),
];
const KILLS: [(Shape, u32); 3] = [(Shape::One, 6), (Shape::Several, 1), (Shape::All, 3)];
/// A power failure finds most of what a kill does, and more.
const POWER_FAILURES: [(Shape, u32); 3] = [(Shape::One, 12), (Shape::Several, 2), (Shape::All, 5)];

/// The weight that the variants of any other family share.
const FAMILY_WEIGHT: u32 = 6;
const ONE_NODE: [(Shape, u32); 1] = [(Shape::One, FAMILY_WEIGHT)];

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

    /// Returns whether it takes nodes away, and a majority can probably go on without them.
    pub(super) fn leaves_majority(&self) -> bool {
        matches!(self.kind, Kind::Partition | Kind::Pause | Kind::Crash)
            && !matches!(self.shape(), Some(Shape::Several | Shape::All))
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
        for allowed @ (family, _) in &self.families {
            let actions = Self::actions_of(allowed).into_iter();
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
        let name = |it: &FaultType| match it.family.base_name() {
            "disk" if it.kind == Kind::Noise => "disk:slow",
            name => name,
        };
        types.map(|it| (name(&it), it.shape())).collect()
    }

    fn actions_of((family, variants): &AllowedFamily) -> Vec<(Kind, Action, u32)> {
        let kind = kind_of(family);
        let shaped = |shapes: &[(Shape, u32)], action: fn(Shape) -> Action| {
            Vec::from_iter(
                shapes
                    .iter()
                    .map(|(shape, weight)| (kind, action(*shape), *weight)),
            )
        };
        let share = FAMILY_WEIGHT.div_ceil(variants.len() as u32);
        let each_variant = variants.iter().map(|it| (kind, Action::Variant(it), share));
        let held_connection = (Kind::HeldConnection, Action::Hold, 1);

        let mut actions = Vec::new();
        match family.name {
            _ if matches!(variants[0].plan, PlanRound::Rolling(..)) => {}
            _ if family.is_user_defined() => actions.extend(each_variant),
            "partition" => actions = [shaped(&CUTS, Action::Cut), vec![held_connection]].concat(),
            "packet" => actions.extend(each_variant.chain([held_connection])),
            "kill" => actions = shaped(&KILLS, Action::Kill),
            "partition:one" => actions = shaped(&ONE_NODE, Action::Cut),
            "kill:one" => actions = shaped(&ONE_NODE, Action::Kill),
            "pause:one" => actions = shaped(&ONE_NODE, Action::Aimed),
            MEMBERSHIP => {
                actions.extend(each_variant.chain([(kind, Action::Evict, FAMILY_WEIGHT)]))
            }
            STOP => actions = shaped(&[(Shape::One, 8), (Shape::All, 2)], Action::Aimed),
            "pause" => {
                actions = shaped(&[(Shape::One, 4), (Shape::All, 1)], Action::Aimed);
                actions.extend([
                    (kind, Action::Freeze, 10),
                    (Kind::HeldThread, Action::Hold, 1),
                ]);
            }
            _ if family.base_name() == "disk" => {
                let slow = variants.iter().filter(|it| it.name == "slow");
                actions.extend(slow.map(|it| (Kind::Noise, Action::Variant(it), FAMILY_WEIGHT)));
                if actions.len() < variants.len() {
                    actions.extend(shaped(&POWER_FAILURES, Action::PowerFailure));
                }
            }
            // The other nodes repair what one has failed to write.
            name if kind == Kind::DiskError && family.can_hit_all() && !name.contains(':') => {
                actions = shaped(&[(Shape::One, 3), (Shape::All, 3)], Action::Aimed);
            }
            _ => actions.extend(each_variant),
        }
        actions
    }

    fn is_possible(&self, fault: &FaultType) -> bool {
        let nodes = self.nodes;
        match (fault.action, fault.shape()) {
            (Action::Hold, _) => self.has_aimed,
            (Action::Freeze | Action::Evict, _) => nodes > 1 && self.has("partition"),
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

fn kind_of(family: &Family) -> Kind {
    match family.base_name() {
        _ if family.is_from_file() => Kind::Operator,
        _ if family.is_disk_error() => Kind::DiskError,
        "partition" => Kind::Partition,
        "pause" => Kind::Pause,
        "kill" | "disk" | STOP => Kind::Crash,
        _ => Kind::Noise,
    }
}
