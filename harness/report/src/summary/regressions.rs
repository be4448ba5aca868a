//! The lines about kept and accepted failures.

use tribunal_checkers::Answer;
use tribunal_engine::investigate::regression::{Standing, State};
use tribunal_engine::util::quantity::counted;

use crate::explain::violation_label;
use crate::report::{Fact, NEXT, NOT_TRIED, Report, UNTESTED};

impl Report<'_> {
    /// Lists the failures of a regression file. A pass says in its headline if it rests on accepted ones.
    pub fn add_standings(&mut self, standings: &[Standing]) {
        self.facts.splice(..0, standings.iter().map(fact));

        let known = standings.iter().filter(|it| is_known(it)).count();
        if known > 0 && self.status.answer() == Answer::Valid {
            self.headline = format!(
                "apart from {}: {}",
                counted(known as u64, "known failure"),
                self.headline
            );
        }
    }

    /// Removes the facts about a sweep that was skipped, because only kept failures were to run or one of them fails.
    pub fn without_sweep(&mut self, standings: &[Standing]) {
        self.facts
            .retain(|fact| ["also", UNTESTED, "to accept"].contains(&fact.label));
        self.statistics.clear();
        self.tested.clear();
        if self.failures.is_empty() {
            let logs = standings.iter().filter_map(|it| it.logs.as_ref());
            self.links
                .extend(logs.map(|folder| Fact::new("logs", folder.display())));
        }

        if self.status.answer() == Answer::Valid {
            self.headline = match standings {
                [only] if !is_known(only) => state(only),
                _ if standings.iter().any(is_known) => {
                    "only accepted failures still fail".to_owned()
                }
                _ => "no kept failure fails".to_owned(),
            };
            self.add_fact(NOT_TRIED, "new seeds, because only kept failures were run");
            self.add_fact(NEXT, "run the whole test, to search for other failures");
        }
    }
}

fn is_known(standing: &Standing) -> bool {
    standing.accepted.is_some() && (standing.seen > 0 || standing.state == State::Fails)
}

fn fact(standing: &Standing) -> Fact {
    let name = match &*standing.symptom {
        "" => standing.id.clone(),
        symptom => format!("{} ({})", standing.id, violation_label(symptom)),
    };
    let Some(reason) = &standing.accepted else {
        return Fact::new("kept", format!("{name}: {}", state(standing)));
    };

    let what = match standing.seen {
        0 => state(standing),
        runs => format!("seen in {}", counted(runs, "run")),
    };
    let label = match standing.state {
        _ if is_known(standing) => "known",
        State::SeedPasses | State::Passes { .. } | State::NotRecovered { .. } => "no longer seen",
        _ => "accepted",
    };
    Fact::new(label, format!("{name}: {what}; reason: {reason}"))
}

fn state(standing: &Standing) -> String {
    let nearby = |runs: &usize| counted(*runs as u64, "nearby run");
    match &standing.state {
        State::Skipped => match &standing.requires {
            Some(what) => format!("skipped, because it needs {what}"),
            None => "not in this run".to_owned(),
        },
        State::NotRun { lacks } => format!("not run, because it needs {lacks}"),
        State::Undecided { .. } => "no verdict".to_owned(),
        State::NotTriggered { runs } => {
            format!("its trigger was never reached in {}", nearby(runs))
        }
        State::SeedPasses => "its seed no longer fails".to_owned(),
        State::Passes {
            runs,
            undecided,
            left_out,
            outage_us,
            why,
        } => {
            let mut text = format!("no longer fails in {}", nearby(runs));
            if *outage_us > 0 {
                text += &format!(
                    " with outages of up to {:.1} s",
                    outage_us.div_ceil(100_000) as f64 / 10.0
                );
            }
            if *undecided > 0 {
                let why = why.as_ref().and_then(|it| it.lines().next());
                let why = why.unwrap_or("no reason was recorded");
                text += &format!(", but may in {undecided} more without a verdict ({why})");
            }
            if *left_out > 0 {
                text += &format!("; `--runs 0` makes {left_out} more");
            }
            text
        }
        State::NotRecovered { node } => format!("no violation, but {node} did not recover"),
        State::FailsDifferently => "fails in another way".to_owned(),
        State::Fails => "still fails".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearby_runs_without_a_verdict_have_a_reason() {
        let stored = r#"{"id": "a", "symptom": "", "seen": 0,
            "state": "passes", "runs": 5, "undecided": 1, "why": "n1 is slow\nIts log is empty."}"#;
        assert_eq!(
            state(&serde_json::from_str(stored).unwrap()),
            "no longer fails in 5 nearby runs, but may in 1 more without a verdict (n1 is slow)"
        );
    }
}
