//! Faults in histories. An event has a sentence for people, and the fault as data:
//!
//! ```json
//! {"process":"nemesis","type":"info","f":"pause","value":"pause n2","fault":{"Pause":{"nodes":[1]}}}
//! ```
//!
//! Histories of earlier releases and of other tools have only the sentence. This is the one place that parses it.

use std::collections::BTreeSet;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tribunal_histories::{EventRecord, NodeId, Process, Value};

use super::fault::{DiskLoss, Fault, PacketRates, ServerFault};
use super::grudge::Grudge;
use super::node_names::NodeNames;
use super::own_fault::OVER;

/// The name of the event for a held thread or connection.
pub(crate) const HOLD: &str = "hold";

/// The name of the events for what the audit does or sees as the cluster's operator.
pub(crate) const OPERATOR: &str = "operator";

/// The fields with the fault, and with the node of a hold.
const FAULT_FIELD: &str = "fault";
const HOLD_FIELD: &str = "held";

fn write_field(name: &str, data: impl Serialize) -> Value {
    serde_json::from_value(json!({ name: data })).expect("any JSON is a value")
}

fn read_field<T: DeserializeOwned>(event: &EventRecord, name: &str) -> Option<T> {
    T::deserialize(json!(event.extra).get(name)?).ok()
}

/// Returns the extra fields for the event of a fault.
pub fn fault_fields(fault: &Fault) -> Value {
    write_field(FAULT_FIELD, fault)
}

/// Returns the extra fields for the event of a hold.
pub(crate) fn hold_fields(node: NodeId) -> Value {
    write_field(HOLD_FIELD, node)
}

/// Returns the node at which an event holds a thread or a connection.
pub(crate) fn held_node(event: &EventRecord) -> Option<NodeId> {
    if event.process != Process::Nemesis || &*event.function != HOLD {
        return None;
    }
    read_field(event, HOLD_FIELD)
        .or_else(|| nodes_in(event.value.as_name()?, NodeNames::FromOne).next())
}

impl Fault {
    /// Returns the fault of an event. From a sentence, whose nodes have these `names`, it gets only the kind, the nodes and
    /// the loss.
    pub fn of_event(event: &EventRecord, names: NodeNames) -> Option<Self> {
        if event.process != Process::Nemesis {
            return None;
        }
        read_field(event, FAULT_FIELD).or_else(|| {
            parse(
                &event.function,
                event.value.as_name().unwrap_or_default(),
                names,
            )
        })
    }
}

/// Returns whether a name in the counts of a `Coverage` is that of an end.
pub fn is_end_name(name: &str) -> bool {
    parse(name, "", NodeNames::FromOne).is_some_and(|it| it.is_end())
}

fn nodes_in(sentence: &str, names: NodeNames) -> impl Iterator<Item = NodeId> {
    let first = u16::from(matches!(names, NodeNames::FromOne));
    sentence.split([' ', ',']).filter_map(move |word| {
        let number: u16 = word.strip_prefix('n')?.parse().ok()?;
        number.checked_sub(first).map(NodeId)
    })
}

fn parse(name: &str, sentence: &str, names: NodeNames) -> Option<Fault> {
    use DiskLoss::{All, Disk, Nothing, Reorder, Suffix, Torn};

    let nodes = BTreeSet::from_iter(nodes_in(sentence, names));
    Some(match name {
        HOLD | OPERATOR => return None,
        "partition" => Fault::Partition(Grudge::default()),
        "heal" => Fault::Heal,
        "kill" => {
            let mut losses = [All, Suffix, Torn, Reorder, Disk].into_iter();
            let loss = losses
                .find(|it| sentence.ends_with(&it.to_string()))
                .unwrap_or(Nothing);
            Fault::Kill { nodes, loss }
        }
        "restart" => Fault::Restart { nodes },
        "pause" => Fault::Pause { nodes },
        "resume" => Fault::Resume { nodes },
        "clock rate" => Fault::ClockRate { nodes, rate_ppm: 0 },
        "clock bump" => Fault::ClockBump { nodes, ahead_us: 0 },
        "clock reset" => Fault::ClockReset,
        "packet" => Fault::Packet(PacketRates::default()),
        "packet calm" => Fault::PacketCalm,
        "late copies" => Fault::Late { copies_ppm: 0 },
        "late copies over" => Fault::LateOver,
        "slow disk" => Fault::DiskSlow { nodes, delay_us: 0 },
        "fast disk" => Fault::DiskFast,
        "full disk" => Fault::DiskFull { nodes },
        "disk space" => Fault::DiskSpace,
        _ => match name.strip_suffix(OVER) {
            Some(name) => Fault::ServerEnd(ServerFault::named(name)),
            None if sentence.starts_with(name) => ServerFault::named(name).at(nodes),
            None => return None,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::tests::nodes;
    use crate::run::system::RunLog;

    #[test]
    fn a_sentence_is_read_only_if_the_event_has_no_data() {
        let faults = [
            Fault::Kill {
                nodes: nodes(&[0, 2]),
                loss: DiskLoss::Torn,
            },
            ServerFault::named("upgrade").at(nodes(&[1])),
            Fault::ServerEnd(ServerFault::named("upgrade")),
        ];
        for fault in faults {
            let mut log = RunLog::new(false);
            log.record(&fault);
            let event = log.events()[0].clone();

            let reworded = EventRecord {
                value: Value::text("something about n5"),
                ..event.clone()
            };
            let stored = EventRecord {
                extra: Value::Nil,
                ..event
            };
            for event in [reworded, stored] {
                assert_eq!(
                    Fault::of_event(&event, NodeNames::FromOne).as_ref(),
                    Some(&fault)
                );
            }
        }
    }
}
