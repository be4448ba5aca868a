//! Judges what the nodes printed during a run, by the properties in `[output]` and for reports of defects.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::violated::PROCESSES;
use tribunal_histories::{Digest, History, NodeId};

use crate::config::tables::output::OutputProperties;
use crate::ending::invalid;
use crate::output::shown;
use crate::server::keyed::{Checked, Output, at_least_once, at_most_once, exclusive};
use crate::server::logs::lines::Line;
use crate::server::logs::reports::{is_deliberate, signature};
use crate::server::violations::{Phase, Violation};

const SHUTDOWN_ADVICE: &str = "It appeared in the shutdown after the run. If that is normal, narrow the pattern, or add \
                               one to `ignore` in [output].";

/// The result of judging the output.
#[derive(Debug, Default)]
pub(super) struct JudgedOutput {
    /// The first violation of each property, and the first report with each signature.
    pub(super) violations: Vec<(Phase, Violation)>,
    /// The verdicts of the properties that could not be judged.
    pub(super) doubts: Vec<Verdict>,
    /// The gaps in what the properties have tested.
    pub(super) omissions: Vec<Limit>,
    /// The number of matching lines for each property that must sometimes hold.
    pub(super) probes: BTreeMap<&'static str, u64>,
    /// The number of lines that each of the other properties has checked.
    pub(super) exercised: BTreeMap<&'static str, u64>,
    /// The first report of a defect that a fault excuses.
    pub(super) excused: Option<String>,
    /// Digests of the properties that must sometimes hold, each with a time by which it had, so that a branch can keep it.
    pub(super) goals: BTreeMap<u64, u64>,
}

fn quoted(line: &Line) -> String {
    format!("{}: {}", line.node, shown(&line.text))
}

/// Judges the lines of a run, which are in order of time, and those of its final shutdown. The latter can only violate
/// properties. If a fault `excuses` them, panics and failed assertions do not count.
pub(super) fn judge(
    properties: &OutputProperties,
    lines: &[Line],
    shutdown: &[Line],
    excuses: bool,
) -> JudgedOutput {
    let is_judged = |line: &&Line| !properties.ignores(&line.text);
    let never = properties.never.iter();
    let mut judged = JudgedOutput {
        exercised: never.map(|it| (it.0, lines.len() as u64)).collect(),
        ..JudgedOutput::default()
    };

    let mut agreed = vec![BTreeMap::new(); properties.agree.len()];
    let mut names = BTreeSet::new();
    for (phase, lines) in [(Phase::Run, lines), (Phase::Shutdown, shutdown)] {
        for line in lines.iter().filter(is_judged) {
            if phase == Phase::Run {
                judged.count(properties, line);
            }

            let mut found = forbidden(properties, line, phase);
            found.extend(disagreements(properties, &mut agreed, line));
            match signature(&line.text) {
                Some(signature) if excuses && is_deliberate(&signature) => {
                    judged.excused.get_or_insert_with(|| quoted(line));
                }
                Some(signature) if found.is_empty() => found.push(report(line, signature)),
                _ => {}
            }

            let new = found.into_iter().filter(|it| names.insert(it.name()));
            judged.violations.extend(new.map(|it| (phase, it)));
        }
    }
    judged
}

impl JudgedOutput {
    /// Adds the properties that relate lines by a key. `waited_us` is as for [`at_least_once::check`].
    pub(super) fn add_keyed(
        &mut self,
        properties: &OutputProperties,
        output: &Output<'_>,
        history: &History,
        waited_us: Option<u64>,
    ) {
        for property in &properties.at_most_once {
            self.add(property.0, at_most_once::check(property, output));
        }
        for property in &properties.exclusive {
            self.add(property.name, exclusive::check(property, output));
        }
        for property in &properties.at_least_once {
            self.add(
                property.name,
                at_least_once::check(property, output, history, waited_us),
            );
        }
    }

    fn add(&mut self, name: &'static str, checked: Checked) {
        self.exercised.insert(name, checked.count);
        self.omissions.extend(checked.omission);
        match checked.objection {
            Some(verdict) if verdict.answer() == Answer::Invalid => {
                self.violations
                    .push((Phase::Run, Violation::Output(verdict)));
            }
            doubt => self.doubts.extend(doubt),
        }
    }

    /// Records what a line has reached.
    fn count(&mut self, properties: &OutputProperties, line: &Line) {
        for (name, _) in properties
            .sometimes
            .iter()
            .filter(|it| it.1.is_match(&line.text))
        {
            *self.probes.entry(name).or_default() += 1;
            note(&mut self.goals, name, line);
        }

        for (name, pattern) in &properties.agree {
            *self.exercised.entry(name).or_default() += u64::from(pattern.is_match(&line.text));
        }
    }
}

fn note(reached: &mut BTreeMap<u64, u64>, goal: &str, line: &Line) {
    reached
        .entry(Digest::default().then(goal).0)
        .or_insert(line.until_us);
}

fn forbidden(properties: &OutputProperties, line: &Line, phase: Phase) -> Vec<Violation> {
    let matching = properties
        .never
        .iter()
        .filter(|it| it.1.is_match(&line.text));
    let violations = matching.map(|(name, _)| {
        let mut sentences = vec![
            format!("{} printed a line that must never appear", line.node),
            quoted(line),
        ];
        if phase == Phase::Shutdown {
            sentences.push(SHUTDOWN_ADVICE.to_owned());
        }
        Violation::Output(invalid(name, vec![line.node], sentences))
    });
    violations.collect()
}

/// `agreed` has, for each property and key, the first value and its line.
fn disagreements<'a>(
    properties: &OutputProperties,
    agreed: &mut [BTreeMap<&'a str, (&'a str, &'a Line)>],
    line: &'a Line,
) -> Vec<Violation> {
    properties
        .agree
        .iter()
        .zip(agreed)
        .filter_map(|((name, pattern), agreed)| {
            let groups = pattern.captures(&line.text)?;
            let key = groups.name("key").map_or("", |it| it.as_str());
            let value = groups.name("value")?.as_str();
            let (first, earlier) = *agreed.entry(key).or_insert((value, line));
            if first == value {
                return None;
            }

            let about = if key.is_empty() {
                String::new()
            } else {
                format!(" for key {}", shown(key))
            };
            let headline = format!(
                "`{name}` allows one value{about}, but the logs have {} and {}",
                shown(first),
                shown(value)
            );
            let mut nodes: Vec<NodeId> = vec![earlier.node, line.node];
            nodes.dedup();
            let sentences = vec![headline, quoted(earlier), quoted(line)];
            Some(Violation::Output(invalid(name, nodes, sentences)))
        })
        .collect()
}

fn report(line: &Line, signature: String) -> Violation {
    let sentences = vec![
        format!("{} reported a defect: {}", line.node, shown(&signature)),
        quoted(line),
        "If this line is harmless, add a pattern for it to `ignore` in [output].".to_owned(),
    ];
    let verdict = invalid(PROCESSES, vec![line.node], sentences);
    Violation::Report { signature, verdict }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tables::output::OutputTable;

    const TABLE: &str = r"
        ignore = ['^debug']
        never.no-corruption = 'checksum mismatch'
        sometimes.snapshots = 'installs a snapshot'
        agree.one-leader = '(?<value>n\d+) leads in term (?<key>\d+)'";

    fn judged(texts: &[&str]) -> JudgedOutput {
        let lines = texts.iter().zip(0..).map(|(text, index)| Line {
            until_us: 200,
            ..Line::new(NodeId(index), text)
        });
        let properties = toml::from_str::<OutputTable>(TABLE)
            .unwrap()
            .properties()
            .unwrap();
        judge(&properties, &lines.collect::<Vec<_>>(), &[], false)
    }

    #[test]
    fn a_disagreement_names_its_property() {
        let output = judged(&["n1 leads in term 2", "n2 leads in term 2"]);
        assert_eq!(
            output.violations[0].1.verdict().sentences[0],
            "`one-leader` allows one value for key 2, but the logs have n1 and n2"
        );
    }

    #[test]
    fn each_kind_of_property_is_judged() {
        let violated = |texts: &[&str]| {
            Vec::from_iter(judged(texts).violations.iter().map(|it| it.1.name())).join(", ")
        };
        assert_eq!(
            violated(&[
                "n1 leads in term 1",
                "n2 leads in term 2",
                "n2 leads in term 2"
            ]),
            ""
        );
        assert_eq!(
            violated(&["n1 leads in term 2", "n2 leads in term 2"]),
            "one-leader"
        );
        assert_eq!(violated(&["checksum mismatch"]), "no-corruption");
        assert_eq!(violated(&["debug: checksum mismatch"]), "");
        assert_eq!(
            violated(&["thread 'a' panicked at a.rs:1:2:"]),
            "processes: panicked at a.rs:1:2"
        );

        let reached = judged(&[
            "installs a snapshot up to 7",
            "installs a snapshot up to 90",
        ]);
        assert_eq!((reached.probes["snapshots"], reached.goals.len()), (2, 1));
        assert!(reached.goals.values().eq([&200]));
    }
}
