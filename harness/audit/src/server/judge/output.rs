//! Judges what the nodes printed during a run, by the properties in `[output]` and for reports of defects.

use std::collections::BTreeMap;

use tribunal_checkers::Verdict;
use tribunal_histories::protocol_events::has_event;
use tribunal_histories::{Digest, NodeId};

use crate::config::tables::output::OutputProperties;
use crate::ending::invalid;
use crate::output::shown;
use crate::server::failure::{PROCESSES, violated_by_report};
use crate::server::logs::lines::Line;
use crate::server::logs::reports::{signature, template};

/// The most templates of lines that count as features, and the characters of each that do.
const TEMPLATES_MAX: usize = 500;
const TEMPLATE_LENGTH: usize = 160;

/// The result of judging the output.
#[derive(Debug, Default)]
pub(super) struct JudgedOutput {
    /// The first property that is violated, and the verdict.
    pub(super) violation: Option<(String, Verdict)>,
    /// The number of matching lines for each property that must sometimes hold.
    pub(super) probes: BTreeMap<&'static str, u64>,
    /// The number of lines that each of the other properties has checked.
    pub(super) exercised: BTreeMap<&'static str, u64>,
    /// The first report of a defect that a fault excuses.
    pub(super) excused: Option<String>,
    /// Digests of the templates of lines, each with a time by which it had appeared, so that a branch can keep it.
    pub(super) features: BTreeMap<u64, u64>,
    /// The same for those properties.
    pub(super) goals: BTreeMap<u64, u64>,
}

fn quoted(line: &Line) -> String {
    format!("{}: {}", line.node, shown(&line.text))
}

/// Judges lines that are in order of time. Reports of defects count unless a fault `excuses` them.
pub(super) fn judge(properties: &OutputProperties, lines: &[Line], excuses: bool) -> JudgedOutput {
    let mut judged = JudgedOutput::default();
    let mut agreed = vec![BTreeMap::new(); properties.agree.len()];
    judged
        .exercised
        .extend(properties.never.iter().map(|it| (it.0, lines.len() as u64)));
    for line in lines {
        if properties
            .ignore
            .iter()
            .any(|pattern| pattern.is_match(&line.text))
        {
            continue;
        }

        // Protocol events have their own features, which do not depend on their values.
        if judged.features.len() < TEMPLATES_MAX && !has_event(&line.text) {
            let start = &line.text[..line.text.floor_char_boundary(TEMPLATE_LENGTH)];
            note(&mut judged.features, &template(start), line);
        }
        for (name, _) in properties
            .sometimes
            .iter()
            .filter(|it| it.1.is_match(&line.text))
        {
            *judged.probes.entry(name).or_default() += 1;
            note(&mut judged.goals, name, line);
        }

        for (name, pattern) in &properties.agree {
            *judged.exercised.entry(name).or_default() += u64::from(pattern.is_match(&line.text));
        }

        if excuses && judged.excused.is_none() {
            judged.excused = report(line).map(|_| quoted(line));
        }
        if judged.violation.is_none() {
            judged.violation = forbidden(properties, line)
                .or_else(|| disagreement(properties, &mut agreed, line))
                .or_else(|| report(line).filter(|_| !excuses));
        }
    }
    judged
}

fn note(reached: &mut BTreeMap<u64, u64>, feature: &str, line: &Line) {
    reached
        .entry(Digest::default().then(feature).0)
        .or_insert(line.until_us);
}

fn forbidden(properties: &OutputProperties, line: &Line) -> Option<(String, Verdict)> {
    let (name, _) = properties
        .never
        .iter()
        .find(|it| it.1.is_match(&line.text))?;
    let sentences = vec![
        format!("{} printed a line that must never appear", line.node),
        quoted(line),
    ];
    Some((name.to_string(), invalid(name, vec![line.node], sentences)))
}

/// `agreed` has, for each property and key, the first value and its line.
fn disagreement<'a>(
    properties: &OutputProperties,
    agreed: &mut [BTreeMap<&'a str, (&'a str, &'a Line)>],
    line: &'a Line,
) -> Option<(String, Verdict)> {
    properties
        .agree
        .iter()
        .zip(agreed)
        .find_map(|((name, pattern), agreed)| {
            let groups = pattern.captures(&line.text)?;
            let (key, value) = (
                groups.name("key").map_or("", |it| it.as_str()),
                groups.name("value")?.as_str(),
            );
            let (first, earlier) = *agreed.entry(key).or_insert((value, line));
            if first == value {
                return None;
            }

            let about = if key.is_empty() {
                String::new()
            } else {
                format!(" about {}", shown(key))
            };
            let headline = format!(
                "the nodes disagree{about}: {} and {}",
                shown(first),
                shown(value)
            );
            let mut nodes: Vec<NodeId> = vec![earlier.node, line.node];
            nodes.dedup();
            Some((
                name.to_string(),
                invalid(name, nodes, vec![headline, quoted(earlier), quoted(line)]),
            ))
        })
}

fn report(line: &Line) -> Option<(String, Verdict)> {
    let signature = signature(&line.text)?;
    let sentences = vec![
        format!("{} reported a defect: {}", line.node, shown(&signature)),
        quoted(line),
        "If this line is harmless, add a pattern for it to `ignore` in [output].".to_owned(),
    ];
    Some((
        violated_by_report(&signature),
        invalid(PROCESSES, vec![line.node], sentences),
    ))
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
            node: NodeId(index),
            at_us: 0,
            until_us: 200,
            text: text.to_string(),
        });
        let properties = toml::from_str::<OutputTable>(TABLE)
            .unwrap()
            .properties()
            .unwrap();
        judge(&properties, &lines.collect::<Vec<_>>(), false)
    }

    #[test]
    fn each_kind_of_property_is_judged() {
        let violated = |texts: &[&str]| judged(texts).violation.map(|it| it.0).unwrap_or_default();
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
        assert_eq!(
            (
                reached.probes["snapshots"],
                reached.features.len(),
                reached.goals.len()
            ),
            (2, 1, 1)
        );
        assert!(reached.goals.values().eq([&200]));
    }
}
