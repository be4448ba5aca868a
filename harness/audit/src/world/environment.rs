//! The environment variables of a recorded run.
//!
//! A run folder may be published, so it has the values only of variables that hold no secrets, such as `PATH` and
//! `LANG`. Of the others it has the name and the length, because their size decides the addresses on a program's stack.
//! For example, a run in CI had `BUILD_NUMBER=17`. A replay that has no such variable of two bytes gets
//! `BUILD_NUMBER=00`, and is identical unless a program uses the value.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use crate::config::environment::is_recorded;

pub(super) type Variables = BTreeMap<String, String>;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Recorded {
    Value(String),
    Length(usize),
}

/// The variables of a recorded run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Environment(BTreeMap<String, Recorded>);

static ADOPTED: OnceLock<Environment> = OnceLock::new();

/// Returns the variables for a new world, given those of this process.
pub(super) fn for_new_world(current: Variables) -> Variables {
    ADOPTED
        .get()
        .map(|it| it.restore(&current))
        .unwrap_or(current)
}

impl Environment {
    /// Gives these variables to all later worlds of this process, instead of its own.
    pub fn adopt(self) {
        ADOPTED.get_or_init(|| self);
    }

    /// Lists the variables whose values are neither recorded nor in this process.
    pub fn missing(&self) -> Vec<String> {
        let current = self
            .0
            .keys()
            .filter_map(|name| Some((name.clone(), std::env::var(name).ok()?)));
        self.changed(&current.collect()).cloned().collect()
    }

    pub(super) fn record(variables: Variables) -> Self {
        let record = |(name, value): (String, String)| {
            let is_public = is_recorded(&name);
            (
                name,
                if is_public {
                    Recorded::Value(value)
                } else {
                    Recorded::Length(value.len())
                },
            )
        };
        Self(variables.into_iter().map(record).collect())
    }

    /// Returns the variables for a run, given those of this process.
    pub(super) fn restore(&self, current: &Variables) -> Variables {
        let value = |name, recorded: &Recorded| match recorded {
            Recorded::Value(value) => value.clone(),
            Recorded::Length(length) => current
                .get(name)
                .filter(|value| value.len() == *length)
                .cloned()
                .unwrap_or_else(|| "0".repeat(*length)),
        };
        self.0
            .iter()
            .map(|(name, recorded)| (name.clone(), value(name, recorded)))
            .collect()
    }

    /// Returns the names of the variables that are known not to get their recorded values.
    pub(super) fn changed<'a>(
        &'a self,
        current: &'a Variables,
    ) -> impl Iterator<Item = &'a String> {
        self.0.iter().filter_map(|(name, recorded)| match recorded {
            Recorded::Length(length) if current.get(name).map(String::len) != Some(*length) => {
                Some(name)
            }
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_token(token: &str) -> Variables {
        [("LANG", "C"), ("TOKEN", token)]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    }

    #[test]
    fn a_recording_does_not_depend_on_the_value_of_a_secret() {
        let stored =
            |token| serde_json::to_string(&Environment::record(with_token(token))).unwrap();
        assert_eq!(stored("1234"), stored("9876"));
    }

    #[test]
    fn a_missing_variable_is_replaced_by_one_of_its_size_and_named() {
        let recorded = Environment::record(with_token("1234"));
        assert_eq!(recorded.restore(&with_token("1234")), with_token("1234"));
        assert_eq!(recorded.restore(&Variables::new()), with_token("0000"));
        assert_eq!(recorded.restore(&with_token("12345")), with_token("0000"));
        assert!(recorded.changed(&Variables::new()).eq(["TOKEN"]));
    }
}
