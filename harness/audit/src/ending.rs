//! Judges how a run ended, and whether enough of its operations succeeded. This is the same for all kinds of subjects.

use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_engine::judge::{AVAILABILITY, Judged, Operations, holds};
use tribunal_engine::run::system::drive::{Driven, End};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, NodeId};

/// The part of a verdict that says that one of the user's scripts has failed, such as a client or a workload.
pub(crate) const SCRIPTS: &str = "scripts";

/// The same for a failure while the cluster starts.
pub(crate) const STARTUP_SCRIPTS: &str = "startup-scripts";

/// The beginning of the reason for an unknown verdict, if the server replies to reads but the subject file cannot parse that.
pub(crate) const NO_DATA: &str = "no read has returned data";

/// Gives a verdict the name of another part.
pub(crate) fn attributed_to(part: &str, mut verdict: Verdict) -> Verdict {
    part.clone_into(&mut verdict.checker);
    verdict
}

/// The property that a run completes.
const RUN: &str = "run";

pub const STOPPED: &str = "the run was stopped early";

/// The time that checkers still have after their run was told to stop.
pub(crate) const CHECKING_GRACE: Duration = Duration::from_secs(10);

/// The share of all operations that must succeed, in millionths. After Maelstrom's `--availability`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Availability(u32);

impl FromStr for Availability {
    type Err = String;

    /// Reads `total`, or a fraction between 0 and 1.
    fn from_str(text: &str) -> Result<Self, String> {
        let text = if text == "total" { "1" } else { text };
        match text.parse::<f64>() {
            Ok(part) if (0.0..=1.0).contains(&part) => Ok(Self((part * 1e6).round() as u32)),
            _ => Err("expected `total` or a fraction from 0 to 1".to_owned()),
        }
    }
}

impl fmt::Display for Availability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            1_000_000 => f.write_str("total"),
            ppm => write!(f, "{}", f64::from(ppm) / 1e6),
        }
    }
}

/// Returns the verdict on a run that was cut short for this reason.
pub fn cut_short(why: String) -> Verdict {
    Verdict::unknown(RUN, why, vec!["the rest of the run".to_owned()])
}

/// Returns an invalid verdict that blames these nodes.
pub fn invalid(checker: &str, nodes: Vec<NodeId>, sentences: Vec<String>) -> Verdict {
    let counterexample = Counterexample::Cluster { step: 0, nodes };
    Verdict::new(checker, Judgement::Invalid { counterexample }, sentences)
}

/// Names the logs in a run's folder that are not empty.
pub fn logs_in(folder: &Path, names: &[String]) -> String {
    let is_written = |name: &&String| {
        let file = folder.join(name).metadata();
        file.is_ok_and(|file| file.len() > 0)
    };
    // The end of the report names the run's directory.
    let seed = folder.file_name().unwrap_or_default().to_string_lossy();
    let written = names.iter().filter(is_written);
    let written: Vec<_> = written.map(|name| format!("nodes/{seed}/{name}")).collect();
    if written.is_empty() {
        "its logs are empty".to_owned()
    } else {
        format!("see {}", written.join(" and "))
    }
}

/// Returns the verdict on whether the run was completed.
pub fn ending(driven: &Driven) -> Verdict {
    match &driven.end {
        End::Complete | End::Broken => holds(RUN, "the run completed", 1),
        End::Stopped => cut_short(STOPPED.to_owned()),
        End::CannotInject(error) => cut_short(error.to_string()),
        End::Impossible(why) => cut_short(why.clone()),
    }
}

/// Judges whether enough operations succeeded, if that was asked for and nothing worse is wrong.
pub fn judge_availability(wanted: Option<Availability>, history: &History, judged: &mut Judged) {
    let Some(wanted) = wanted.filter(|_| judged.violated.is_empty()) else {
        return;
    };
    let operations = Operations::of(history);
    let (ok, all) = (operations.ok, operations.total());
    let text = format!("{} of {} succeeded", grouped(ok), counted(all, "operation"));
    // Both sides are integers, because the wanted share is in millionths.
    if ok * 1_000_000 >= all * u64::from(wanted.0) {
        judged.parts.push(holds(AVAILABILITY, &text, all));
        return;
    }

    let because = format!("That is less than `--availability {wanted}` requires.");
    let verdict = invalid(AVAILABILITY, Vec::new(), vec![text, because]);
    judged.parts.push(verdict);
    judged.violated = AVAILABILITY.to_owned();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn availability_is_total_or_a_fraction() {
        for (text, share) in [("total", 1_000_000), ("0.95", 950_000)] {
            let availability = Availability(share);
            assert_eq!(text.parse(), Ok(availability));
            assert_eq!(availability.to_string(), text);
        }
        assert!("1.1".parse::<Availability>().is_err());
        assert!("most".parse::<Availability>().is_err());
    }
}
