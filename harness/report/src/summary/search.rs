//! The facts about a search: its runs, what it has learned, and whether it was still reaching new behaviour.

use tribunal_engine::plan::nemesis::Shape;
use tribunal_engine::run::fault_coverage::{
    Condition, FaultClass, FaultCoverage, LongestOutage, OutageKind,
};
use tribunal_engine::run::feedback::Profile;
use tribunal_engine::search::guide::Searched;
use tribunal_engine::util::quantity::{counted, grouped};

use crate::report::{Fact, Report};

/// The most classes of untried faults that a report names.
const NAMED_MAX: usize = 3;

const LIMITED: &str = " (long outages need warm runs without --time-limit and last_ms)";

impl Report<'_> {
    /// Adds the statistics of a search. Without `--verbose`, a report shows only those that limit a pass.
    pub fn add_search(&mut self, searched: &Searched) {
        if let Some((_, profile)) = searched
            .profiles
            .iter()
            .max_by_key(|it| (it.1.value_bytes_max, it.1.updates))
        {
            self.statistics.push(Fact::new("learned", learned(profile)));
        }
        if !searched.faults.timers_us.is_empty() {
            self.statistics
                .push(Fact::new("timers", times(&searched.faults.timers_us)));
        }
        self.statistics.push(Fact::new("searched", runs(searched)));

        if searched.shared_operations > 0
            && let Some(covered) = self.facts.iter_mut().find(|it| it.label == "covered")
        {
            let shared = grouped(searched.shared_operations);
            covered.text += &format!("; {shared} of the operations repeat an earlier run");
        }

        if self.failures.is_empty() && !searched.faults.possible.is_empty() {
            self.add_untried(&searched.faults);
        }

        if searched.news.iter().any(|it| *it > 0) {
            self.add_progress(&searched.news);
        }
    }

    /// Says whether the last runs have reached new coverage features.
    fn add_progress(&mut self, news: &[u64]) {
        let last_quarter = &news[news.len() - news.len().div_ceil(4)..];
        let last = counted(last_quarter.len() as u64, "run");
        if last_quarter.iter().all(|features| *features == 0) {
            self.statistics.push(Fact::new(
                "progress",
                format!("nothing new in the last {last}"),
            ));
        } else if self.failures.is_empty() {
            let text = format!("still finding new behaviour in the last {last}");
            self.facts.push(Fact::new("progress", text));
        }
    }

    fn add_untried(&mut self, faults: &FaultCoverage) {
        let untried = Vec::from_iter(faults.untried().into_iter().map(describe));
        if !untried.is_empty() {
            let possible = counted(faults.possible.len() as u64, "kind");
            self.add_fact(
                "not tried",
                format!(
                    "{} of {possible} of fault: {}",
                    untried.len(),
                    first_few(&untried)
                ),
            );
        }

        if let Some((timer_us, outages)) = faults.untried_timer() {
            let outages = first_few(&Vec::from_iter(outages.into_iter().map(describe_outage)));
            let limit = if faults.is_limited { LIMITED } else { "" };
            self.add_fact(
                "not tried",
                format!(
                    "outlasting the timer of {}: {outages}{limit}",
                    times(&[timer_us])
                ),
            );
        }
    }
}

fn first_few(items: &[String]) -> String {
    if items.len() <= NAMED_MAX {
        return items.join("; ");
    }
    format!(
        "{}; {} more",
        items[..NAMED_MAX].join("; "),
        items.len() - NAMED_MAX
    )
}

fn describe_outage(outage: &LongestOutage) -> String {
    let kind = match outage.kind {
        OutageKind::Crash => "crash",
        OutageKind::Partition => "partition",
        OutageKind::Pause => "pause",
    };
    format!("{kind} of {}", outage.node.as_deref().unwrap_or("any node"))
}

/// Describes a class of faults: `kill of the leader`.
fn describe(class: &FaultClass) -> String {
    let family = match &*class.family {
        "disk" => "power failure",
        name => name,
    };
    let (node, when) = match class.condition {
        None => ("one node", ""),
        Some(Condition::AtLeader) => ("the leader", ""),
        Some(Condition::AtFollower) => ("a follower", ""),
        Some(Condition::Long) => ("one node", " that outlasts a failover"),
        Some(Condition::Overlapping) => ("one node", " during another outage"),
    };

    let fault = match class.shape {
        None => family.to_owned(),
        Some(Shape::One) => format!("{family} of {node}"),
        Some(Shape::Several) => format!("{family} of several nodes"),
        Some(Shape::All) => format!("{family} of all nodes"),
        Some(Shape::Halves) => format!("{family} into halves"),
        Some(Shape::Outgoing) => format!("one-way {family} from {node}"),
        Some(Shape::Incoming) => format!("one-way {family} to {node}"),
        Some(Shape::Partial) => format!("partial {family}"),
    };
    fault + when
}

/// Lists times: `400 ms, 1.5 s, 60 s`.
fn times(times_us: &[u64]) -> String {
    let time = |time_us: &u64| match time_us / 1_000 {
        time_ms @ ..1_000 => format!("{time_ms} ms"),
        time_ms => format!("{} s", (time_ms / 100) as f64 / 10.0),
    };
    Vec::from_iter(times_us.iter().map(time)).join(", ")
}

fn learned(profile: &Profile) -> String {
    let time = |what: &str, time_us: Option<u64>| match time_us {
        Some(time_us) => format!("{what} {} ms", grouped(time_us.div_ceil(1_000))),
        None => format!("no {what} seen"),
    };
    let rare_work = match profile.rare_work_every {
        Some(every) => format!("new files every {}", counted(every, "update")),
        None => format!(
            "no snapshot or log rotation seen in {}",
            counted(profile.updates, "update")
        ),
    };
    let values = match profile.value_bytes_max {
        0 => "no large values".to_owned(),
        bytes => format!("values up to {}", counted(bytes, "byte")),
    };

    [
        time("start", Some(profile.start_us)),
        time("failover", profile.failover_us),
        time("recovery", profile.recovery_us),
        rare_work,
        values,
    ]
    .join(", ")
}

fn runs(searched: &Searched) -> String {
    let mut text = format!(
        "{} ({} branched), faults aimed at {}",
        counted(searched.news.len() as u64, "run"),
        grouped(searched.branches),
        counted(searched.aimed.len() as u64, "place"),
    );
    if searched.features() > 0 {
        text += &format!(
            ", {} reached",
            counted(searched.features(), "coverage feature")
        );
    }
    if searched.shared_operations > 0 {
        text += &format!(
            "; {} share {}",
            counted(searched.warm_runs, "run"),
            counted(searched.profiles.len() as u64, "warm-up"),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use tribunal_engine::conclude::verdict::Status;

    use super::*;
    use crate::terminal::{Detail, plain};

    #[test]
    fn only_limits_are_shown_by_default() {
        let text = |news, detail| {
            let mut report = Report::new("", Status::Unknown, "");
            report.add_fact("covered", "90 operations");
            report.add_search(&Searched {
                news,
                shared_operations: 40,
                ..Searched::default()
            });
            plain(&report, detail)
        };

        assert_eq!(
            text(vec![7, 0], Detail::Normal),
            "? UNKNOWN\n  covered  90 operations; 40 of the operations repeat an earlier run"
        );
        assert!(text(vec![7, 1], Detail::Normal).contains("still finding"));
        assert!(text(vec![7, 0], Detail::Verbose).contains("searched  2 runs"));
    }
}
