//! Renames the operations of a history: `get=read,put=write`.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use crate::event::EventRecord;
use crate::history::{History, Operation};
use crate::value::ValueId;

/// Operations that take no argument, so a value next to one is its result.
pub(crate) const READS: &[&str] = &[
    "read", "get", "r", "load", "dequeue", "pop", "poll", "take", "peek", "drain", "receive",
    "generate",
];

/// New names for operations, each after the name that it replaces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FunctionNames(Vec<(Arc<str>, Arc<str>)>);

impl FromStr for FunctionNames {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names = text.split(',').map(|pair| {
            let pair = pair.split_once('=');
            let pair = pair.map(|(old, new)| (old.trim(), new.trim()));
            match pair {
                Some((old, new)) if !old.is_empty() && !new.is_empty() => {
                    Ok((old.into(), new.into()))
                }
                _ => Err("expected OLD=NEW pairs, as in get=read,put=write".to_owned()),
            }
        });
        names.collect::<Result<_, _>>().map(Self)
    }
}

impl fmt::Display for FunctionNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs = self.0.iter().map(|(old, new)| format!("{old}={new}"));
        f.write_str(&pairs.collect::<Vec<_>>().join(","))
    }
}

impl FunctionNames {
    /// Returns the new name of an operation, if it has one.
    pub(crate) fn of(&self, function: &str) -> Option<&Arc<str>> {
        let mut names = self.0.iter();
        let found = names.find(|(old, _)| old.eq_ignore_ascii_case(function));
        found.map(|(_, new)| new)
    }

    /// Renames the operation of an event.
    pub fn apply(&self, event: &mut EventRecord) {
        if let Some(name) = self.of(&event.function) {
            event.function = Arc::clone(name);
        }
    }
}

impl History {
    /// Returns whether an operation has a name such as `read` or `dequeue`.
    pub fn is_read(&self, operation: &Operation) -> bool {
        READS.contains(&self.function(operation.function))
    }

    /// Returns whether any operation has such a name.
    pub fn has_reads(&self) -> bool {
        self.functions.iter().any(|name| READS.contains(&&**name))
    }

    /// Renames operations. Returns the history, and how many operation names were changed.
    #[must_use]
    pub fn with_names(mut self, names: &FunctionNames) -> (Self, usize) {
        let mut are_reads = vec![false; self.functions.len()];
        let mut changed = 0;
        for (function, is_read) in self.functions.iter_mut().zip(&mut are_reads) {
            if let Some(name) = names.of(function) {
                *function = Arc::clone(name);
                *is_read = READS.contains(&&**name);
                changed += 1;
            }
        }

        // In a record of a whole operation, one value may stand for both argument and result. But a read does not take
        // its result as its argument.
        for position in 0..self.events.len() {
            let event = self.events[position];
            let completion = self.pair(position).map(|pair| &self.events[pair]);
            let is_result = completion.is_some_and(|end| end.value == event.value);
            if event.is_invocation_of_client() && are_reads[event.function.number()] && is_result {
                self.events[position].value = ValueId::NIL;
            }
        }
        (self, changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::builder::BuildOptions;
    use crate::format::read_history;

    #[test]
    fn operations_get_their_new_names() {
        let text = "client,op,key,value,start,end\n0,0,a,x,1,2\n0,1,a,x,3,4\n0,size,a,1,5,6\n";
        let history = read_history(text.as_bytes(), None, BuildOptions::default())
            .unwrap()
            .history;
        let names: FunctionNames = "0=put, 1=get,2=append".parse().unwrap();
        let (history, changed) = history.with_names(&names);
        assert_eq!(changed, 2);
        let shown = history
            .records()
            .map(|event| format!("{} {}", event.function, event.value));

        assert_eq!(
            shown.collect::<Vec<_>>(),
            [
                "put \"x\"",
                "put \"x\"",
                "get nil",
                "get \"x\"",
                "size 1",
                "size 1"
            ]
        );
    }

    #[test]
    fn a_name_without_another_is_refused() {
        for wrong in ["get", "get=", "=read", "get=read,"] {
            assert!(wrong.parse::<FunctionNames>().is_err(), "{wrong}");
        }
    }
}
