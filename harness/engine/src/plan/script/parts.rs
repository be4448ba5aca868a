//! Takes a script apart, and changes the parts.
//!
//! For example, "hold n2 before it syncs `log`, kill it, restart it" is one part, because these only make sense together.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;

use super::{Hold, Script, ScriptedOperation, nodes_of};
use crate::plan::affinity::Affinity;
use crate::plan::nemesis::recorded::HOLD;
use crate::plan::nemesis::{Fault, Grudge};

/// The longest delay with which an aimed fault may have been injected.
const AIM_SLACK_US: u64 = 100;

/// Something that can be removed from a script.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Part {
    Operation(ScriptedOperation),
    /// A fault and then its ends, each with its time and its index in the script; and the call at which it is aimed.
    Fault(Vec<(u64, usize, Fault)>, Option<Hold>),
    Hold(Hold),
}

impl Part {
    /// Returns when it begins.
    pub(crate) fn at_us(&self) -> u64 {
        match self {
            Self::Operation(operation) => operation.at_us,
            Self::Fault(events, _) => events[0].0,
            Self::Hold(hold) => hold.at_us,
        }
    }

    /// Returns when it ends, or when it begins if the script has no end for it.
    pub(crate) fn end_us(&self) -> u64 {
        match self {
            Self::Operation(operation) => operation.at_us,
            Self::Fault(events, _) => events.iter().map(|it| it.0).max().unwrap_or_default(),
            Self::Hold(hold) => hold.at_us + hold.thread_us + hold.connection_us,
        }
    }

    /// Returns the earliest time at which it can change a run.
    pub(crate) fn earliest_us(&self) -> u64 {
        match self {
            Self::Fault(_, Some(hold)) | Self::Hold(hold) => hold.within_us.0,
            _ => self.at_us(),
        }
    }

    pub(crate) fn operation(&self) -> Option<&ScriptedOperation> {
        match self {
            Self::Operation(operation) => Some(operation),
            _ => None,
        }
    }

    /// Returns whether it is an operation after all faults have ended.
    pub(crate) fn is_last(&self) -> bool {
        self.operation().is_some_and(|operation| operation.is_last)
    }

    /// Returns whether it is an operation before the final ones.
    pub(crate) fn is_load(&self) -> bool {
        self.operation().is_some_and(|operation| !operation.is_last)
    }

    pub(crate) fn is_fault(&self) -> bool {
        matches!(self, Self::Fault(..))
    }

    /// Returns whether it is a fault from which nodes may need time to recover, such as a crash.
    pub(crate) fn needs_recovery(&self) -> bool {
        let Self::Fault(events, _) = self else {
            return false;
        };
        events[0].2.kind().needs_recovery
    }

    /// Returns the kind of a fault or a hold.
    pub(crate) fn fault_kind(&self) -> Option<&'static str> {
        match self {
            Self::Operation(_) => None,
            Self::Fault(events, _) => Some(events[0].2.name()),
            Self::Hold(_) => Some(HOLD),
        }
    }

    /// Maps its times by a function that keeps their order. Final operations stay, because they follow the end of all
    /// faults anyway.
    pub(crate) fn retime(&mut self, moved: impl Fn(u64) -> u64) {
        match self {
            Self::Operation(it) if !it.is_last => it.at_us = moved(it.at_us),
            Self::Fault(events, _) => events.iter_mut().for_each(|it| it.0 = moved(it.0)),
            _ => {}
        }
        if let Self::Fault(_, Some(hold)) | Self::Hold(hold) = self {
            let at_us = moved(hold.at_us);
            *hold = Hold {
                at_us,
                strikes_us: hold.strikes_us.map(&moved),
                within_us: (moved(hold.within_us.0), moved(hold.within_us.1)),
                thread_us: moved(hold.at_us + hold.thread_us) - at_us,
                connection_us: moved(hold.at_us + hold.connection_us) - at_us,
                ..*hold
            };
        }
    }

    /// Waits for its call only this long before and after the recorded time.
    pub(crate) fn narrow_aim(&mut self, slack_us: u64) {
        if let Self::Fault(_, Some(hold)) | Self::Hold(hold) = self {
            hold.within_us.0 = hold.within_us.0.max(hold.at_us.saturating_sub(slack_us));
            hold.within_us.1 = hold.within_us.1.min(hold.at_us + slack_us);
        }
    }

    /// Lets the nodes swap roles: `names` has the new name of each. Clients follow their nodes.
    pub(crate) fn rename(&mut self, names: &[NodeId], affinity: Affinity) {
        if names.is_sorted() {
            return;
        }
        match self {
            Self::Operation(operation) => {
                let place = operation.thread % affinity.nodes;
                let node = names[place].index();
                let threads = [operation.thread - place + node, node];
                let thread = threads.into_iter().find(|it| *it < affinity.clients);
                operation.thread = thread.unwrap_or(operation.thread);
            }
            Self::Fault(events, _) => events.iter_mut().for_each(|it| rename(&mut it.2, names)),
            Self::Hold(_) => {}
        }
        if let Self::Fault(_, Some(hold)) | Self::Hold(hold) = self {
            hold.node = names[hold.node.index()];
        }
    }
}

/// Gives the nodes of a fault their new `names`.
pub(crate) fn rename(fault: &mut Fault, names: &[NodeId]) {
    if let Fault::Partition(grudge) = fault {
        let node = NodeId::from_index;
        *grudge = Grudge::between(names, |at, from| grudge.drops(node(at), node(from)));
    } else if let Some(nodes) = fault.nodes_mut() {
        *nodes = BTreeSet::from_iter(nodes.iter().map(|node| names[node.index()]));
    }
}

impl Script {
    /// Returns the operations, then the faults, and then the holds at which no fault is aimed.
    pub(crate) fn parts(&self) -> Vec<Part> {
        assert!(self.faults.iter().all(|it| it.1.is_resolved()));

        let mut parts: Vec<_> = self
            .operations
            .iter()
            .cloned()
            .map(Part::Operation)
            .collect();
        let mut holds: Vec<_> = self.holds.iter().collect();
        for (start, (at_us, fault)) in self.faults.iter().enumerate() {
            if fault.is_end() {
                continue;
            }
            let strikes = |hold: &&Hold| {
                hold.strikes_us
                    .is_some_and(|it| (it..it + AIM_SLACK_US).contains(at_us))
            };
            let hold = holds
                .iter()
                .position(strikes)
                .map(|index| *holds.remove(index));
            let events = [start].into_iter().chain(self.ends_of(start));
            let events =
                events.map(|index| (self.faults[index].0, index, self.faults[index].1.clone()));
            parts.push(Part::Fault(events.collect(), hold));
        }

        holds.retain(|hold| hold.thread_us + hold.connection_us > 0);
        let alone = |hold: &Hold| {
            Part::Hold(Hold {
                strikes_us: None,
                ..*hold
            })
        };
        parts.extend(holds.into_iter().map(alone));
        parts
    }

    /// Returns the script that has these parts instead.
    pub(crate) fn with(&self, parts: &[Part]) -> Self {
        let mut script = Self {
            wait_us: self.wait_us,
            healed_us: self.healed_us,
            starts_synced: self.starts_synced,
            has_tcp_timers: self.has_tcp_timers,
            lasts_us: self.lasts_us,
            warm_up: self.warm_up,
            clients: self.clients,
            parameters: self.parameters.clone(),
            ..Self::default()
        };
        let mut faults = Vec::new();
        for part in parts {
            match part {
                Part::Operation(operation) => script.operations.push(operation.clone()),
                Part::Fault(events, hold) => {
                    faults.extend(events);
                    script.holds.extend(hold);
                }
                Part::Hold(hold) => script.holds.push(*hold),
            }
        }

        // Several faults may share an end.
        faults.sort_by_key(|(at_us, index, _)| (*at_us, *index));
        faults.dedup();
        script.faults = faults.iter().map(|it| (it.0, it.2.clone())).collect();
        script.holds.sort_by_key(|hold| hold.at_us);
        script
    }

    /// Heals each partition after at most this time. Without the partition that replaced it, one would last until the
    /// end of that.
    pub(crate) fn with_partitions_up_to(mut self, longest_us: u64) -> Self {
        let mut changes = self.faults.clone();
        changes.retain(|it| matches!(it.1, Fault::Partition(_) | Fault::Heal));

        for pair in changes.windows(2) {
            if let [(begin_us, Fault::Partition(_)), (end_us, _)] = pair
                && end_us - begin_us > longest_us
            {
                self.faults.push((begin_us + longest_us, Fault::Heal));
            }
        }
        self.faults.sort_by_key(|it| it.0);
        self
    }

    /// Restricts the triggers at which one partition replaces another, so that a changed run keeps their order. A trigger
    /// moves only one fault, so it is dropped if other events belong to the same moment.
    pub fn keep_cuts_in_order(&mut self) {
        let is_cut = |event: &&(u64, Fault)| matches!(event.1, Fault::Partition(_) | Fault::Heal);
        self.holds.retain_mut(|hold| {
            let only_waits = hold.thread_us + hold.connection_us == 0;
            let Some(at_us) = hold.strikes_us.filter(|_| only_waits) else {
                return true;
            };
            let (before, rest) = self
                .faults
                .split_at(self.faults.partition_point(|it| it.0 < at_us));
            let (moment, after) =
                rest.split_at(rest.partition_point(|it| it.0 < at_us + AIM_SLACK_US));
            let (Some((previous_us, Fault::Partition(_))), Some(_)) =
                (before.iter().rfind(is_cut), moment.iter().find(is_cut))
            else {
                return true;
            };

            let earliest_us = hold.at_us.saturating_sub(AIM_SLACK_US).min(*previous_us);
            let latest_us = after.iter().find(is_cut).map_or(u64::MAX, |it| it.0);
            hold.within_us = (
                hold.within_us.0.max(earliest_us),
                hold.within_us.1.min(latest_us),
            );
            moment.len() == 1 || at_us == hold.at_us
        });
    }

    /// Removes the holds, and returns each with the faults that are aimed at its call.
    pub fn take_holds(&mut self) -> Vec<(Hold, Vec<(u64, Fault)>)> {
        let (mut holds, mut others) = (Vec::new(), Vec::new());
        for part in self.parts() {
            match part {
                Part::Hold(hold) => holds.push((hold, Vec::new())),
                Part::Fault(_, Some(hold)) => holds.push((hold, self.with(&[part]).faults)),
                _ => others.push(part),
            }
        }
        holds.sort_by_key(|(hold, _)| hold.at_us);
        *self = self.with(&others);
        holds
    }

    /// Removes and returns the parts that change nothing before a time.
    pub fn split_off(&mut self, at_us: u64) -> Self {
        let is_early = |part: &Part| !part.is_last() && part.earliest_us() < at_us;
        let (early, late): (Vec<_>, Vec<_>) = self.parts().into_iter().partition(is_early);
        let late = self.with(&late);
        *self = self.with(&early);
        late
    }

    /// Returns the indexes of the events that end a fault. The nodes of a crash may restart one by one.
    fn ends_of(&self, start: usize) -> Vec<usize> {
        let (_, fault) = &self.faults[start];
        let mut ends =
            (start + 1..self.faults.len()).filter(|index| self.faults[*index].1.ends(fault));
        let Some(nodes) = nodes_of(fault) else {
            return ends.next().into_iter().collect();
        };

        let end_for = |node: &NodeId| {
            let has_node = |index: &usize| {
                nodes_of(&self.faults[*index].1).is_some_and(|nodes| nodes.contains(node))
            };
            ends.clone().find(has_node)
        };
        nodes.iter().filter_map(end_for).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pause(from_us: u64, indexes: &[usize]) -> [(u64, Fault); 2] {
        let nodes = || indexes.iter().copied().map(NodeId::from_index).collect();
        [
            (from_us, Fault::Pause { nodes: nodes() }),
            (from_us + 1, Fault::Resume { nodes: nodes() }),
        ]
    }

    #[test]
    fn a_fault_keeps_the_end_of_its_own_node() {
        let script = Script {
            faults: pause(1, &[0, 1]).to_vec(),
            ..Script::default()
        };
        let script = script.split_by_node();

        let second = script.with(&script.parts()[1..]);

        assert_eq!(second.faults, pause(1, &[1]));
    }

    #[test]
    fn a_partition_does_not_inherit_the_time_of_a_removed_one() {
        let cut = || Fault::Partition(Grudge::default());
        let script = Script {
            faults: vec![(100, cut()), (300, cut()), (500, Fault::Heal)],
            ..Script::default()
        };

        let first = script.with(&script.parts()[..1]).with_partitions_up_to(200);

        assert_eq!(first.parts()[0].end_us(), 300);
        assert_eq!(
            script.clone().with_partitions_up_to(200).faults,
            script.faults
        );
    }

    #[test]
    fn a_cut_that_waits_for_a_message_stays_between_its_neighbours() {
        let cut = |at_us| (at_us, Fault::Partition(Grudge::default()));
        let trigger = |at_us| Hold {
            node: NodeId(0),
            point: 7,
            at_us: at_us - 1,
            strikes_us: Some(at_us),
            within_us: (0, 9_000),
            is_after: false,
            thread_us: 0,
            connection_us: 0,
        };
        let mut script = Script {
            faults: [&[1_000, 2_000, 3_000].map(cut)[..], &pause(3_000, &[0])].concat(),
            holds: vec![trigger(2_000), trigger(3_000)],
            ..Script::default()
        };

        script.keep_cuts_in_order();

        assert_eq!(
            script.holds,
            [Hold {
                within_us: (1_000, 3_000),
                ..trigger(2_000)
            }]
        );
    }

    #[test]
    fn an_aimed_fault_moves_with_its_call() {
        let hold = Hold {
            node: NodeId(0),
            point: 7,
            at_us: 900,
            within_us: (500, 1_300),
            strikes_us: Some(1_000),
            is_after: false,
            thread_us: 200,
            connection_us: 0,
        };
        let script = Script {
            faults: [pause(1_000, &[0]), pause(2_000, &[1])].concat(),
            holds: vec![hold],
            ..Script::default()
        };
        let mut parts = script.parts();
        for part in &mut parts {
            part.retime(|at_us| at_us - 400);
            part.rename(
                &[NodeId(1), NodeId(0)],
                Affinity {
                    clients: 2,
                    nodes: 2,
                },
            );
        }

        let mut moved = script.with(&parts);
        let [(hold, faults)] = &moved.take_holds()[..] else {
            panic!("there is one hold");
        };

        assert_eq!((hold.node, hold.within_us), (NodeId(1), (100, 900)));
        assert_eq!(*faults, pause(600, &[1]));
        assert_eq!(moved.faults, pause(1_600, &[0]));
    }
}
