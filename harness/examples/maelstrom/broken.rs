//! Broken programs. Each has a mistake that real programs have had, and passes if there are no faults or if it is
//! lucky.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::{Value, json};

use crate::Program;
use crate::correct::carried_out;
use crate::node::{Node, load, save};

/// The programs, named after their mistakes.
pub(crate) const PROGRAMS: &[Program] = &[
    ("kv-from-local-memory", kv_from_local_memory),
    ("kv-with-late-copies", kv_with_late_copies),
    ("kv-without-cas", kv_without_cas),
    ("kv-that-stops-writing", kv_that_stops_writing),
    ("broadcast-that-forgets", broadcast_that_forgets),
    ("ids-that-repeat", ids_that_repeat),
    ("counter-that-loses", counter_that_loses),
    ("set-that-duplicates", set_that_duplicates),
    ("transactions-that-lose", transactions_that_lose),
];

/// Writes go to the service, but reads are answered from what this node last saw. They miss the writes of other nodes.
fn kv_from_local_memory(node: Node) {
    let memory: Rc<RefCell<BTreeMap<String, Value>>> = Rc::default();
    node.run(|node, kind, message| {
        let key = message["body"]["key"].to_string();
        if kind == "read" {
            let answer = match memory.borrow().get(&key) {
                Some(value) => json!({"type": "read_ok", "value": value}),
                None => json!({"type": "error", "code": 20, "text": "not here"}),
            };
            return node.reply(message, answer);
        }

        // Writes go to the store that all nodes share. Reads do not use it, so they miss what other nodes have written.
        let new = if kind == "cas" { "to" } else { "value" };
        let (message, memory) = (message.clone(), memory.clone());
        node.call("lin-kv", message["body"].clone(), move |node, answer| {
            if answer["type"] != "error" {
                let value = message["body"][new].clone();
                memory.borrow_mut().insert(key, value);
            }
            node.reply(&message, answer.clone());
        });
    });
}

/// Supports everything except compare-and-set, which is not implemented yet. Everything else is correct, so clients see
/// no mistake.
fn kv_without_cas(node: Node) {
    node.run(|node, kind, message| {
        if kind == "cas" {
            let answer = json!({"type": "error", "code": 10, "text": "cas: to do"});
            return node.reply(message, answer);
        }
        let message = message.clone();
        node.call("lin-kv", message["body"].clone(), move |node, answer| {
            node.reply(&message, answer.clone());
        });
    });
}

/// The first node refuses all updates after its restart. It still serves reads, so the history is linearizable.
fn kv_that_stops_writing(node: Node) {
    let is_restarted: bool = load("started");
    save("started", &true);
    node.run(|node, kind, message| {
        if is_restarted && node.id == node.first && kind != "read" {
            return node.reply(message, json!({"type": "error", "code": 11}));
        }
        let message = message.clone();
        node.call("lin-kv", message["body"].clone(), move |node, answer| {
            node.reply(&message, answer.clone());
        });
    });
}

/// The first node handles all writes, and acknowledges them before the others have them. Each node answers reads from
/// its own copy.
fn kv_with_late_copies(node: Node) {
    let mut memory = BTreeMap::new();
    node.run(|node, kind, message| {
        let body = &message["body"];
        let key = body["key"].to_string();
        if kind == "copy" {
            memory.insert(key, body["value"].clone());
            return;
        }
        if kind != "read" && node.id != node.first {
            return node.pass_on(&node.first, message);
        }

        let new = match (kind, memory.get(&key)) {
            ("write", _) => &body["value"],
            (_, None) => return node.reply(message, json!({"type": "error", "code": 20})),
            ("read", Some(value)) => {
                return node.reply(message, json!({"type": "read_ok", "value": value}));
            }
            (_, Some(value)) if *value != body["from"] => {
                return node.reply(message, json!({"type": "error", "code": 22}));
            }
            _ => &body["to"],
        };
        memory.insert(key, new.clone());
        node.tell_the_others(&json!({"type": "copy", "key": body["key"], "value": new}));
        node.reply(message, json!({"type": format!("{kind}_ok")}));
    });
}

/// Sends each message to every other node once, and never again. What a partition drops is lost.
fn broadcast_that_forgets(node: Node) {
    let mut messages: Vec<i64> = Vec::new();
    node.run(|node, kind, message| {
        let value = message["body"]["message"].as_i64();
        messages.extend(value);
        match kind {
            "gossip" => {}
            "read" => node.reply(message, json!({"type": "read_ok", "messages": messages})),
            "broadcast" => {
                node.tell_the_others(&json!({"type": "gossip", "message": value}));
                node.reply(message, json!({"type": "broadcast_ok"}));
            }
            _ => node.reply(message, json!({"type": "topology_ok"})),
        }
    });
}

/// Counts only in memory, so the count begins again after a restart.
fn ids_that_repeat(node: Node) {
    let mut count = 0;
    node.run(|node, _, message| {
        count += 1;
        let id = format!("{}-{count}", node.id);
        node.reply(message, json!({"type": "generate_ok", "id": id}));
    });
}

/// Counts in the service seq-kv. It first reads the count and then writes it, so a write of another node in between is
/// lost.
fn counter_that_loses(node: Node) {
    node.run(|node, kind, message| {
        let (message, adds) = (message.clone(), kind == "add");
        let read = json!({"type": "read", "key": "count"});
        node.call("seq-kv", read, move |node, answer| {
            let value = answer["value"].as_i64().unwrap_or(0);
            if !adds {
                return node.reply(&message, json!({"type": "read_ok", "value": value}));
            }
            let sum = value + message["body"]["delta"].as_i64().unwrap_or(0);
            let write = json!({"type": "write", "key": "count", "value": sum});
            node.call("seq-kv", write, move |node, _| {
                node.reply(&message, json!({"type": "add_ok"}));
            });
        });
    });
}

/// Sends everything to the others twice, in case a message is lost. A node appends what it receives without checking
/// whether it already has it.
fn set_that_duplicates(node: Node) {
    let mut elements: Vec<i64> = load("elements");
    node.run(|node, kind, message| {
        if kind == "read" {
            return node.reply(message, json!({"type": "read_ok", "value": elements}));
        }
        let element = message["body"]["element"].as_i64();
        elements.extend(element);
        save("elements", &elements);
        if kind == "add" {
            let added = json!({"type": "added", "element": element});
            node.tell_the_others(&added);
            node.tell_the_others(&added);
            node.reply(message, json!({"type": "add_ok"}));
        }
    });
}

/// Keeps all data in a single value of the service lin-kv. A transaction reads that value and writes it back, so a
/// transaction in between is lost.
fn transactions_that_lose(node: Node) {
    node.run(|node, _, message| {
        let message = message.clone();
        let read = json!({"type": "read", "key": "data"});
        node.call("lin-kv", read, move |node, answer| {
            let (data, steps) = carried_out(&answer["value"], &message["body"]["txn"]);
            let write = json!({"type": "write", "key": "data", "value": data});
            node.call("lin-kv", write, move |node, _| {
                node.reply(&message, json!({"type": "txn_ok", "txn": steps}));
            });
        });
    });
}
