//! The verdict on a stall. That of a server also has its logs and threads.

use tribunal_checkers::{Counterexample, Judgement, Verdict};
use tribunal_histories::NodeId;

use super::work::{Blame, Part, Stall};
use crate::judge::LIVENESS;
use crate::util::text::listed;

impl Stall {
    /// Says which part has stalled, and for how long after `what_ended`.
    pub fn headline(&self, name: impl Fn(NodeId) -> String, what_ended: &str) -> String {
        let work = &self.work;
        let who = if work.nodes.is_empty()
            || matches!(work.part, Part::MemberChange | Part::Lock { .. })
        {
            "the cluster".to_owned()
        } else {
            listed(work.nodes.iter().map(name))
        };
        let failure = match (&work.part, &work.detail) {
            (Part::FinalReads, None) => "answered nothing".to_owned(),
            (part, _) => part.failure(),
        };

        let duration = self
            .limit_us
            .map_or(String::new(), |it| format!(" for {} s", it as f64 / 1e6));
        let detail = work
            .detail
            .as_ref()
            .map_or(String::new(), |it| format!(" ({it})"));
        format!("{who} {failure}{duration} after {what_ended} had ended{detail}")
    }

    /// Judges it, with these names of nodes. `doubt` is the subject's reason why a stall proves nothing, if it has one.
    pub fn verdict(&self, name: impl Fn(NodeId) -> String, doubt: Option<&str>) -> Verdict {
        let (work, what) = (&self.work, self.headline(name, "all faults"));
        let doubt = doubt.or(match (self.limit_us, &work.blame) {
            (None, _) => Some("the workload had no operation left to try for longer"),
            (_, Blame::Certain) => None,
            _ => Some("the roles of the nodes or their data may explain that"),
        });
        if let Some(doubt) = doubt {
            let left = vec!["whether the system recovers".to_owned()];
            return Verdict::unknown(LIVENESS, format!("{what}; {doubt}"), left);
        }

        let counterexample = Counterexample::Cluster {
            step: 0,
            nodes: work.nodes.iter().collect(),
        };
        let because = "After the last operation shown, clients went on with others, one at a time."
            .to_owned();
        let verdict = Verdict::new(
            LIVENESS,
            Judgement::Invalid { counterexample },
            vec![what, because],
        );
        match work.signature() {
            Some(signature) => verdict.with_signature(&signature),
            None => verdict,
        }
    }
}
