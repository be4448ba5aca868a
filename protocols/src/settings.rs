//! The values that the settings of the built-in protocols may have.
//!
//! A simulated packet takes up to 40 ms and a sync up to 60 ms, and final reads begin a few seconds after the last
//! fault. With timers that do not fit these times, even a correct protocol is not live.

use std::fmt::Display;
use std::ops::RangeInclusive;

/// The shortest time between two repetitions of a message.
pub(crate) const INTERVAL_MIN_US: u64 = 10_000;

/// The longest time between two heartbeats.
pub(crate) const INTERVAL_MAX_US: u64 = 250_000;

/// The shortest wait for a reply.
pub(crate) const TIMEOUT_MIN_US: u64 = 100_000;

/// The longest timeout.
pub(crate) const TIMEOUT_MAX_US: u64 = 2_000_000;

/// The upper ends of a random timeout, after which a node gives up on another.
pub(crate) const PATIENCE_US: RangeInclusive<u64> = 250_000..=TIMEOUT_MAX_US;

/// The numbers of entries in a message or a pipeline.
pub(crate) const BATCH: RangeInclusive<usize> = 1..=1_000_000_000;

/// Says what is allowed, if a setting is outside this range. `note` is appended to the range.
pub(crate) fn outside<T: Display + PartialOrd>(
    name: &str,
    value: T,
    range: RangeInclusive<T>,
    note: &str,
) -> Option<String> {
    let (least, most) = (range.start(), range.end());
    (!range.contains(&value))
        .then(|| format!("`{name}` is {value}; set it to a value from {least} to {most}{note}"))
}

/// Objects to the first field that is outside its range. A range may depend on earlier fields, and names them after `by`.
macro_rules! ranges {
    ($config:ident: $($field:ident: $range:expr $(, by $other:ident)?;)+) => {
        None$(.or_else(|| {
            let note = concat!($(", or change `", stringify!($other), "`")?);
            $crate::settings::outside(stringify!($field), $config.$field, $range, note)
        }))+
    };
}

pub(crate) use ranges;

/// Returns the lower ends of an election timeout that leave enough spread to resolve split votes.
pub(crate) fn spread_below(max_us: u64) -> RangeInclusive<u64> {
    TIMEOUT_MIN_US..=max_us * 2 / 3
}

/// Returns the intervals at which a message is sent at least twice within a timeout.
pub(crate) fn twice_within(timeout_us: u64) -> RangeInclusive<u64> {
    INTERVAL_MIN_US..=INTERVAL_MAX_US.min(timeout_us / 2)
}
