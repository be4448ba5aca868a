//! Sends some writes to *witness* keys, which are hardly ever overwritten.
//!
//! For example, a crash loses `write x 6`, and `write x 9` follows. If reads may be stale, no read can show that loss.
//! As `write w3 6`, it shows when the replicas have settled.

use tribunal_histories::{History, Process, Value};

use crate::plan::generator::{Context, Generator, Next, Update};

/// One write in this many goes to a witness.
const SHARE: i64 = 2;

/// The number of witnesses. They are used in turn, which bounds the data of a long run.
const KEYS: i64 = 256;

/// The first witness if keys are numbers.
const FIRST_NUMBER: i64 = 1_000_000;

/// Returns a witness of the same type as another key.
fn witness(like: &Value, number: i64) -> Value {
    match like {
        Value::Int(_) => Value::Int(FIRST_NUMBER + number),
        _ => Value::text(&format!("w{number}")),
    }
}

/// Returns a key of the same type as another, which no built-in workload uses.
pub fn spare_key(like: &Value) -> Value {
    witness(like, KEYS)
}

/// Redirects some writes of a built-in workload with keys.
pub fn with_witnesses(operations: Box<dyn Generator>) -> Box<dyn Generator> {
    Box::new(Witnessed(operations))
}

#[derive(Clone)]
struct Witnessed(Box<dyn Generator>);

impl Generator for Witnessed {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut next = self.0.op(context);
        if let Next::Operation(invocation) = &mut next
            && let call = &mut invocation.call
            && call.function == "write"
            && !call.key.is_nil()
            && let Some(number) = call.value.as_int().filter(|it| it % SHARE == 0)
        {
            call.key = witness(&call.key, number / SHARE % KEYS);
        }
        next
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.0.update(context, event);
    }
}

/// Sorts keys, each with the position of its last update, by how likely a fault has lost that update. The last one
/// before each beginning or end of a fault comes first, then the last but one, and so on.
pub fn most_exposed(history: &History, mut keys: Vec<(&Value, usize)>) -> Vec<Value> {
    keys.sort_by_key(|it| it.1);
    let events = history.events().iter().enumerate();
    let faults = Vec::from_iter(
        events
            .filter(|it| it.1.process() == Process::Nemesis)
            .map(|it| it.0),
    );

    let periods =
        keys.chunk_by(|one, next| faults.binary_search(&one.1) == faults.binary_search(&next.1));
    let mut ranked = Vec::from_iter(periods.flat_map(|it| it.iter().rev().enumerate()));
    // The oldest update is the first to depend on a snapshot.
    ranked.sort_by_key(|(rank, it)| (keys.first() != Some(it), *rank));
    ranked.into_iter().map(|(_, it)| it.0.clone()).collect()
}
