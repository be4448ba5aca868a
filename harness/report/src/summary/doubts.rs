//! The reasons for an unknown verdict, as sentences.

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::search::sweep::Run;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::SortedSet;

use super::unmet;

/// Describes a doubt. Lines after the first have details.
pub fn reason(doubt: &Doubt) -> String {
    match doubt {
        Doubt::Interrupted { done: 0, .. } => {
            "interrupted before the first run finished".to_owned()
        }
        Doubt::Interrupted {
            done,
            requested: None,
        } => format!("interrupted after {}", counted(*done, "run")),
        Doubt::Interrupted {
            done,
            requested: Some(requested),
        } => {
            format!(
                "interrupted after {} of {}",
                grouped(*done),
                counted(*requested, "run")
            )
        }
        Doubt::Undecided { why, runs } => with_runs(why, runs),
        Doubt::Panicked { message, runs } => with_runs(&format!("panicked: {message}"), runs),
        Doubt::Nondeterministic(runs) => with_runs("two runs of the same seed differ", runs),
        Doubt::Unmet(unmet) => unmet::sentence(unmet),
        Doubt::Omitted(omission) => match omission.seed {
            Some(seed) => after_first_line(&omission.text, &format!("seed {seed}")),
            None => omission.text.clone(),
        },
        Doubt::Incomplete(why) => why.clone(),
    }
}

/// Names what a doubt says was not tested.
pub fn untested(doubt: &Doubt) -> String {
    if let Doubt::Unmet(unmet) = doubt
        && let Obligation::WorkloadProbe { .. } | Obligation::ClusterProperty { .. } =
            unmet.obligation()
    {
        return unmet::names(unmet);
    }
    reason(doubt)
}

/// Adds to the first line of a text which runs it is about.
fn with_runs(text: &str, runs: &SortedSet<Run>) -> String {
    let seed = runs.first().map_or(0, |run| run.seed);
    let runs = match runs.len() {
        1 => format!("seed {seed}"),
        many => format!("{} runs, first: seed {seed}", grouped(many as u64)),
    };
    after_first_line(text, &runs)
}

fn after_first_line(text: &str, remark: &str) -> String {
    let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
    format!("{first} ({remark}){rest}")
}

#[cfg(test)]
mod tests {
    use tribunal_engine::conclude::Findings;
    use tribunal_engine::judge::evidence::{Effect, Evidence, Limit};
    use tribunal_engine::judge::omission::kinds::{RDRAND_VISIBLE, outages_untested};

    use crate::Report;

    #[test]
    fn a_report_shows_only_what_limits_its_verdict() {
        let labels = |limit: Limit| {
            let decision = Findings::of_checks(1).doubting([limit.into()]).decide(&[]);
            let mut evidence = Evidence::default();
            evidence.effects.insert(Effect::DisksWiped, 1);
            let mut report = Report::of_decision("", &decision, "");
            report.add_effects(&decision, &evidence, false);
            Vec::from_iter(report.facts.iter().map(|it| it.label))
        };

        assert!(labels(RDRAND_VISIBLE.with("etcd can use it")).is_empty());
        assert_eq!(labels(outages_untested("no minority", false)), ["untested"]);
        assert_eq!(labels(outages_untested("no minority", true)), ["effects"]);
    }
}
