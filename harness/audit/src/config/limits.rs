//! The limits of a subject file. They are far above what a real system needs, and keep absurd input from using up the
//! machine.

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use tribunal_engine::util::quantity::{grouped, size};

use super::error::ConfigError;

/// The longest timeout, wait or time in a schedule: a day.
pub(super) const DURATION_MS_MAX: u64 = 24 * 3_600_000;

/// The deepest nesting of braces in a text.
const BRACES_MAX: usize = 100;

/// The longest placeholder, and the most that the placeholders of one text may expand to.
const PLACEHOLDER_BYTES_MAX: usize = 16 << 10;
const EXPANSION_BYTES_MAX: usize = 1 << 20;

/// The most operators in a placeholder that computes.
const OPERATORS_MAX: usize = 100;

/// The most items that lists within lists may have together: three levels of the largest cluster.
const ITEMS_MAX: usize = 4_096;

/// The tables whose keys are the user's own names.
const FREE_TABLES: [&str; 6] = [
    "environment",
    "files",
    "headers",
    "operation",
    "parameters",
    "workload",
];

/// Checks all keys that end in `_ms`. Errors of syntax are reported elsewhere.
pub(super) fn check_durations(text: &str) -> Result<(), ConfigError> {
    DeTable::parse(text).map_or(Ok(()), |top| check_table(top.get_ref()))
}

fn check_table(table: &DeTable<'_>) -> Result<(), ConfigError> {
    let mut entries = table
        .iter()
        .filter(|(key, _)| !FREE_TABLES.contains(&&**key.get_ref()));
    entries.try_for_each(|(key, value)| check_value(key.get_ref(), value))
}

fn check_value(key: &str, value: &Spanned<DeValue<'_>>) -> Result<(), ConfigError> {
    match value.get_ref() {
        DeValue::Table(table) => check_table(table),
        DeValue::Array(items) => items.iter().try_for_each(|it| check_value(key, it)),
        DeValue::Integer(number)
            if key.ends_with("_ms")
                && u64::from_str_radix(number.as_str(), number.radix())
                    .is_ok_and(|it| it > DURATION_MS_MAX) =>
        {
            let limit = grouped(DURATION_MS_MAX);
            Err((
                value.span().start,
                format!("{key} must be at most {limit} (a day)"),
            ))
        }
        _ => Ok(()),
    }
}

/// Checks a text before its placeholders are looked for.
pub(super) fn check_nesting(text: &str) -> Result<(), String> {
    let mut depth = 0_usize;
    for byte in text.bytes() {
        depth = (depth + usize::from(byte == b'{')).saturating_sub(usize::from(byte == b'}'));
        if depth > BRACES_MAX {
            return Err(format!(
                "braces are nested more than {BRACES_MAX} deep; use fewer"
            ));
        }
    }
    Ok(())
}

pub(super) fn check_placeholder(placeholder: &str) -> Result<(), String> {
    if placeholder.len() > PLACEHOLDER_BYTES_MAX {
        let limit = PLACEHOLDER_BYTES_MAX >> 10;
        return Err(format!(
            "a placeholder is longer than {limit} KiB; split it"
        ));
    }
    Ok(())
}

pub(super) fn check_sum(sum: &str) -> Result<(), String> {
    if sum.matches(['+', '-', '*']).count() > OPERATORS_MAX {
        return Err(format!(
            "a placeholder has more than {OPERATORS_MAX} operators; simplify it"
        ));
    }
    Ok(())
}

pub(super) fn check_items(items: usize) -> Result<(), String> {
    if items > ITEMS_MAX {
        let limit = grouped(ITEMS_MAX as u64);
        return Err(format!(
            "lists within lists have more than {limit} items; nest fewer"
        ));
    }
    Ok(())
}

/// Counts the bytes that the placeholders of a text have expanded to.
#[derive(Default)]
pub(super) struct Expansion(usize);

impl Expansion {
    pub(super) fn add(&mut self, value: String) -> Result<String, String> {
        // An empty value has taken time too.
        self.0 += value.len() + 1;
        if self.0 > EXPANSION_BYTES_MAX {
            let limit = size(EXPANSION_BYTES_MAX as u64);
            return Err(format!(
                "placeholders expand to more than {limit}; put large texts into files"
            ));
        }
        Ok(value)
    }
}
