//! The facts about a search: its runs, what it has learned, and whether it was still reaching new behaviour.

use tribunal_engine::conclude::Conclusion;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::nemesis::Shape;
use tribunal_engine::run::fault_coverage::{
    Condition, FaultClass, FaultCoverage, LongestOutage, OutageKind,
};
use tribunal_engine::run::feedback::Profile;
use tribunal_engine::search::guide::Searched;
use tribunal_engine::util::quantity::{counted, grouped};

use super::covered;
use super::faults::noun;
use crate::hints;
use crate::report::{Fact, NOT_TRIED, Report};

impl Report<'_> {
    /// Adds the statistics of a search. Without `--verbose`, a report shows only those that limit a pass.
    pub fn add_search(&mut self, searched: &Searched, conclusion: &Conclusion) {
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

        let mut facts = self.facts.iter_mut().chain(&mut self.statistics);
        if let Some(fact) = facts.find(|it| it.label == "covered") {
            fact.text = covered(&conclusion.totals, searched.shared_operations);
        }

        if self.failures.is_empty() && !searched.faults.possible.is_empty() {
            let can_be_long = conclusion.subjects.iter().any(|it| it.can_warm_up);
            self.add_untried(
                &searched.faults,
                can_be_long,
                untried_snapshot(searched, conclusion),
            );
            self.searched_faults = searched.faults.clone();
            self.add_events_hint(conclusion, searched);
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
            let text = format!("nothing new in the last {last}");
            self.statistics.push(Fact::new("progress", text));
        } else if self.failures.is_empty() {
            let text = format!("still finding new behaviour in the last {last}: search longer");
            // Untried faults already show that the search was too short.
            if self.searched_faults.untried().is_empty() {
                self.add_fact("progress", text);
            } else {
                self.statistics.push(Fact::new("progress", text));
            }
        }
    }

    fn add_untried(&mut self, faults: &FaultCoverage, can_be_long: bool, snapshot: Option<String>) {
        let untried = Vec::from_iter(
            faults
                .untried()
                .into_iter()
                .map(|it| describe(it, self.server_faults)),
        );
        let kinds = self.facts.extract_if(.., |it| it.label == NOT_TRIED);
        let mut lines = Vec::from_iter(kinds.map(|it| it.text));
        lines.extend(untried_faults(faults, &untried).into_iter().chain(snapshot));
        if !lines.is_empty() {
            // Hints come after the limits.
            let limits = self.facts.iter().take_while(|it| !hints::is_hint(it));
            let fact = Fact::new(NOT_TRIED, lines.join("\nalso "));
            self.facts.insert(limits.count(), fact);
        }

        let timer = untried_timer(faults, can_be_long);
        self.statistics
            .extend(timer.map(|text| Fact::new("untried timeout", text)));
        if untried.len() > 1 {
            let all = untried.join("; ");
            self.statistics.push(Fact::new("untried faults", all));
        }
        if !faults.outages.is_empty() {
            let longest = faults.outages.iter().map(|outage| {
                format!(
                    "{} {}",
                    describe_outage(outage),
                    times(&[outage.duration_us])
                )
            });
            let longest = Vec::from_iter(longest).join(", ");
            self.statistics.push(Fact::new("longest outages", longest));
        }
    }
}

fn untried_faults(faults: &FaultCoverage, untried: &[String]) -> Option<String> {
    let (first, count) = (untried.first()?, untried.len());
    let possible = counted(faults.possible.len() as u64, "fault variant");
    let link = if count == 1 { ":" } else { ", such as" };
    Some(format!("{count} of {possible}{link} {first}"))
}

/// Says that no replica was seen to install a snapshot. Without protocol events, only a lack of new files shows that.
fn untried_snapshot(searched: &Searched, conclusion: &Conclusion) -> Option<String> {
    let sign = if let Some(events) = &conclusion.totals.evidence.events {
        (events.installed_snapshots == 0).then_some("no `snapshot` event showed one")
    } else {
        let mut profiles = searched.profiles.iter().map(|it| it.1);
        let has_replicas = profiles.clone().any(|it| it.failover_us.is_some());
        let has_new_files =
            profiles.any(|it| it.changes_files_often || it.rare_work_every.is_some());
        (has_replicas && !has_new_files).then_some("no node created files")
    }?;
    Some(format!(
        "the installation of a snapshot: {sign}; if the server has snapshots, list several intervals in a parameter"
    ))
}

/// Names the shortest timeout that some outages have not outlasted.
fn untried_timer(faults: &FaultCoverage, can_be_long: bool) -> Option<String> {
    let (timer_us, outages) = faults.untried_timer()?;
    let outage = if outages.len() > 1 && outages.len() == faults.outages.len() {
        "an outage".to_owned()
    } else {
        format!("a {}", describe_outage(outages.first()?))
    };

    let mut text = format!(
        "{outage} longer than a node's {} timeout",
        times(&[timer_us])
    );
    if faults.is_limited {
        text += if can_be_long {
            "; short runs or faults.last_ms limit outages"
        } else {
            "; this kind of test has only short outages"
        };
    }
    Some(text)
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
pub(crate) fn describe(class: &FaultClass, of_servers: ServerFaults) -> String {
    let family = noun(&class.family, of_servers);
    let (node, when) = match class.condition {
        None => ("one node", ""),
        Some(Condition::AtLeader) => ("the leader", ""),
        Some(Condition::AtFollower) => ("a follower", ""),
        Some(Condition::Long) => ("one node", " that outlasts a failover"),
        Some(Condition::Overlapping) => ("one node", " during another outage"),
    };

    let fault = match class.shape {
        None => family,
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
        _ if profile.changes_files_often => "new files every few updates".to_owned(),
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
            "; {} share {}, and so repeat {}",
            counted(searched.warm_runs, "run"),
            counted(searched.profiles.len() as u64, "warm-up"),
            counted(searched.shared_operations, "operation"),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tribunal_engine::conclude::Expectations;
    use tribunal_engine::conclude::verdict::Status;
    use tribunal_engine::search::sweep::Finish;
    use tribunal_engine::search::totals::Totals;

    use super::*;
    use crate::terminal::{Detail, plain};

    #[test]
    fn only_limits_are_shown_by_default() {
        let text = |news, detail| {
            let mut report = Report::new("", Status::Unknown, "");
            report.add_fact("covered", "");
            let mut totals = Totals::default();
            (totals.operations.ok, totals.operations.fail) = (81, 9);
            let searched = Searched {
                news,
                shared_operations: 40,
                ..Searched::default()
            };
            let (finish, expected) = (Finish::Budget, Expectations::default());
            let conclusion = Conclusion::of(&[], totals, finish, Duration::ZERO, expected);
            report.add_search(&searched, &conclusion);
            plain(&report, detail)
        };

        assert_eq!(
            text(vec![7, 0], Detail::Normal),
            "? UNKNOWN\n  covered  50 operations (about 90% ok)"
        );
        assert!(text(vec![7, 1], Detail::Normal).contains("still finding"));
        assert!(text(vec![7, 0], Detail::Verbose).contains("searched  2 runs"));
    }
}
