//! A script with what Linux has answered, and the file that holds these.
//!
//! ```text
//! 17: socket a 2;connect a 1;poll a out 500
//! = ok;EINPROGRESS;ohe @0
//! ```
//!
//! The number is the seed. Each line with `=` is an outcome that Linux has had, and `@` gives the milliseconds that a call
//! has waited.

use std::fmt;

/// The result of each step.
pub(crate) type Outcome = Vec<String>;

#[derive(Clone, Debug)]
pub(crate) struct Recording {
    pub(crate) seed: u64,
    pub(crate) steps: Vec<String>,
    pub(crate) outcomes: Vec<Outcome>,
}

/// Linux rounds a long timer up by as much as an eighth, and that adds up over the retransmissions of a script.
const TOLERANCE_MS: u32 = 450;

fn is_same_result(one: &str, other: &str) -> bool {
    let split = |result: &'_ str| {
        let (text, milliseconds) = result.split_once(" @").unwrap_or((result, "0"));
        (
            text.to_owned(),
            milliseconds.parse::<u32>().expect("a time"),
        )
    };
    let ((one, at), (other, other_at)) = (split(one), split(other));
    one == other && at.abs_diff(other_at) <= TOLERANCE_MS
}

fn first_difference(one: &Outcome, other: &Outcome) -> Option<usize> {
    assert_eq!(one.len(), other.len());
    one.iter()
        .zip(other)
        .position(|(one, other)| !is_same_result(one, other))
}

impl Recording {
    pub(crate) fn add(&mut self, outcome: Outcome) {
        if !self.outcomes.contains(&outcome) {
            self.outcomes.push(outcome);
        }
    }

    pub(crate) fn allows(&self, outcome: &Outcome) -> bool {
        self.outcomes
            .iter()
            .any(|it| first_difference(it, outcome).is_none())
    }

    /// Returns the number of steps after which no outcome of Linux is like this one any more.
    pub(crate) fn steps_to_difference(&self, outcome: &Outcome) -> usize {
        let differences = self
            .outcomes
            .iter()
            .filter_map(|it| first_difference(it, outcome));
        differences.max().map_or(self.steps.len(), |it| it + 1)
    }

    /// Shows each step up to the difference, with its results on Linux and in a world.
    pub(crate) fn compare(&self, world: &Outcome) -> String {
        let line = |(index, step): (usize, &String)| {
            let mut linux = Vec::from_iter(self.outcomes.iter().map(|it| it[index].as_str()));
            linux.dedup();
            format!("  {step:24} {:28} {}\n", linux.join(" | "), world[index])
        };
        let steps = self.steps.iter().take(self.steps_to_difference(world));
        let lines: String = steps.enumerate().map(line).collect();
        format!(
            "{:26} {:28} world\n{lines}",
            format!("seed {}", self.seed),
            "Linux"
        )
    }
}

impl fmt::Display for Recording {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}", self.seed, self.steps.join(";"))?;
        self.outcomes
            .iter()
            .try_for_each(|it| writeln!(f, "= {}", it.join(";")))
    }
}

pub(crate) fn parse(text: &str) -> Vec<Recording> {
    let list = |text: &str| Vec::from_iter(text.split(';').map(String::from));
    let mut recordings: Vec<Recording> = Vec::new();
    for line in text.lines().filter(|it| !it.starts_with('#')) {
        if let Some(outcome) = line.strip_prefix("= ") {
            recordings.last_mut().expect("a script").add(list(outcome));
        } else {
            let (seed, steps) = line.split_once(": ").expect("a seed");
            recordings.push(Recording {
                seed: seed.parse().expect("a seed"),
                steps: list(steps),
                outcomes: Vec::new(),
            });
        }
    }
    recordings
}
