//! Guesses what a field of an event or operation, or a column of a table, means. It goes by the names that people use:
//! `client`, `ClientId` and `thread` all mean the process.

use std::cell::RefCell;
use std::sync::LazyLock;

use rustc_hash::FxHashMap;

/// What a field of an operation means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FieldRole {
    /// The client.
    Process,
    /// The operation's name.
    Function,
    /// The key of the object.
    Key,
    /// The argument or the result, if neither has a column of its own.
    Value,
    /// The argument.
    Input,
    /// The result.
    Output,
    /// The value that a compare-and-set expects.
    Old,
    /// The value that it sets.
    New,
    /// The time at which the operation was invoked.
    Start,
    /// The time at which the operation returned.
    End,
    /// How the operation ended.
    Outcome,
    /// Why the operation failed, or why its outcome is unknown.
    Error,
    /// In a table of events, the kind of the event. Otherwise, the operation's name.
    Type,
    /// The time of an event.
    Time,
    /// How long the operation took.
    Duration,
    /// A flag that is set if the outcome is unknown.
    Unknown,
    /// A flag that is set if the operation had no effect.
    Failed,
    /// A flag that is set if a read found a value.
    Found,
    /// A flag that is set if a compare-and-set succeeded.
    Swapped,
    /// The number that a call shares with its return.
    Id,
    /// The list of all records.
    Records,
    /// Nothing that matters.
    Ignore,
}

/// The names of each role, in lower case and without separators between words. If several fields have the same role,
/// the one whose name comes first here is used.
const NAMES: [(FieldRole, &str); 15] = [
    (
        FieldRole::Process,
        "process proc client clientid processid thread threadid worker workerid goroutine session \
         sessionid actor pid tid",
    ),
    (
        FieldRole::Function,
        "f op operation function fn func method action command cmd name kind",
    ),
    (FieldRole::Key, "key k object register"),
    (FieldRole::Value, "value val v"),
    (
        FieldRole::Input,
        "input in arg args argument arguments param params request req",
    ),
    (
        FieldRole::Output,
        "output out result res response resp reply returnvalue retval",
    ),
    (
        FieldRole::Old,
        "old oldvalue expected expect compare from prev",
    ),
    (FieldRole::New, "new newvalue to swap set desired"),
    (
        FieldRole::Start,
        "start started call called begin began invoke invoked invocation t0 tstart tcall",
    ),
    (
        FieldRole::End,
        "end ended return returned ret finish finished complete completed completion stop done t1 tend treturn",
    ),
    (FieldRole::Outcome, "outcome status ok success"),
    (
        FieldRole::Error,
        "error err errormessage errormsg errmsg exception",
    ),
    (FieldRole::Type, "type event phase stage"),
    (FieldRole::Time, "time timestamp ts"),
    (FieldRole::Duration, "duration latency elapsed took dur"),
];

/// A role, its rank, where 0 is the best, and the nanoseconds of its unit.
type Meaning = ((FieldRole, usize), Option<u64>);

/// For each name, its role and its rank.
static ROLES: LazyLock<FxHashMap<&str, (FieldRole, usize)>> = LazyLock::new(|| {
    let of_role = |(role, names): (FieldRole, &'static str)| {
        let ranked = names.split_whitespace().zip(0..);
        ranked.map(move |(name, rank)| (name, (role, rank)))
    };
    NAMES.into_iter().flat_map(of_role).collect()
});

/// The most names whose meanings a thread remembers.
const REMEMBERED_MAX: usize = 1_024;

thread_local! {
    /// Every record of a file has the same few names.
    static REMEMBERED: RefCell<FxHashMap<Box<str>, Option<Meaning>>> = RefCell::default();
}

/// The units with which the name of a time may end, each with its nanoseconds.
const UNITS: [(&str, u64); 4] = [
    ("nanoseconds nanos ns", 1),
    ("microseconds micros us", 1_000),
    ("milliseconds millis ms", 1_000_000),
    ("seconds secs sec s", 1_000_000_000),
];

/// Endings that only say that a field is a time.
const TIMES: &str = "timestamp time ts at";

/// Returns a name in lower case, without separators between its words.
pub(crate) fn normalized(name: &str) -> String {
    let letters = name.chars().filter(|letter| letter.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// Removes the first of these endings that a name has.
fn without<'a>(name: &'a str, endings: &str) -> Option<&'a str> {
    endings.split(' ').find_map(|end| name.strip_suffix(end))
}

impl FieldRole {
    /// Guesses the role of a field with this name. Also returns the name's rank, where 0 is the best.
    pub(crate) fn of(name: &str) -> Option<(Self, usize)> {
        Self::with_unit(name).map(|(role, _)| role)
    }

    /// Returns the nanoseconds of the unit in the name of a time: 1,000 for `start_us`.
    pub(crate) fn unit(name: &str) -> Option<u64> {
        Self::with_unit(name)?.1
    }

    pub(crate) fn is_time(self) -> bool {
        matches!(self, Self::Start | Self::End | Self::Time | Self::Duration)
    }

    /// Returns whether the role says how an operation ended.
    pub(crate) fn is_flag(self) -> bool {
        matches!(
            self,
            Self::Outcome | Self::Unknown | Self::Failed | Self::Found | Self::Swapped
        )
    }

    fn with_unit(name: &str) -> Option<Meaning> {
        REMEMBERED.with_borrow_mut(|remembered| {
            if let Some(meaning) = remembered.get(name) {
                return *meaning;
            }

            if remembered.len() == REMEMBERED_MAX {
                remembered.clear();
            }
            *remembered.entry(name.into()).or_insert(Self::guess(name))
        })
    }

    fn guess(name: &str) -> Option<Meaning> {
        let name = normalized(name);
        if let Some(role) = ROLES.get(&*name) {
            return Some((*role, None));
        }

        // `start_time_ns` means the start, once the unit and `time` are removed.
        let of_time = |name: &str| {
            let names = [Some(name), without(name, TIMES)].into_iter().flatten();
            let mut roles = names.filter_map(|name| ROLES.get(name).copied());
            roles.find(|(role, _)| role.is_time())
        };
        let with_unit = UNITS.iter().find_map(|(endings, nanoseconds)| {
            Some((of_time(without(&name, endings)?)?, Some(*nanoseconds)))
        });
        with_unit.or_else(|| Some((of_time(&name)?, None)))
    }

    /// Returns the name that wins over all others with this role.
    pub(crate) fn best_name(self) -> Option<&'static str> {
        let names = NAMES.iter().filter(|(role, _)| *role == self);
        let mut names = names.flat_map(|(_, names)| names.split(' '));
        names.next()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_understood_however_they_are_written() {
        for (names, expected) in [
            ("ClientId client_id PROCESS thread", FieldRole::Process),
            ("Call start_ns startTime started-at begin", FieldRole::Start),
            ("invoke_time_ms", FieldRole::Start),
            (
                "Return end end_ts completed_at returnTimeNs",
                FieldRole::End,
            ),
            ("time time_ns Timestamp ts", FieldRole::Time),
            ("Op f operation", FieldRole::Function),
            ("value", FieldRole::Value),
        ] {
            for name in names.split(' ') {
                let role = FieldRole::of(name).map(|(role, _)| role);
                assert_eq!(role, Some(expected), "{name}");
            }
        }

        assert_eq!(FieldRole::of("node"), None);
        assert_eq!(FieldRole::of("keys"), None);
    }
}
