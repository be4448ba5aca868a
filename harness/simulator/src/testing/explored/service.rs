//! Checks that an actor serves its clients at all. One that stops answering has only correct histories.
//!
//! For example, a Raft ignores every message after a restart. No search finds a violation, and each has a path without a
//! crash on which its operations succeed. So a small search begins after all nodes have restarted, and must answer a read.

use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::obligation::{Cause, Need, Obligation, Unmet};
use tribunal_exploration::{Asked, Atomicity, Budget, Cut, SearchOptions, Timeouts};
use tribunal_histories::NodeId;
use tribunal_protocols::any::Implementation;

use crate::explore::plan::{OpenBounds, Results};
use crate::explore::{ExploreRequest, doubt_of, explore_protocol_with};

/// The limits of each search. One that has too many states shows nothing.
const TIMEOUTS: u8 = 3;
const STATES: usize = 5_000;

const READ: &str = "read x";
const OVERWRITE: [&str; 2] = ["write x 1", "write x 2"];

#[derive(PartialEq, Eq)]
enum Response {
    Success,
    Refusal,
    Silence,
}

pub(super) struct ServiceCheck<'a> {
    pub(super) protocol: &'static dyn Implementation,
    pub(super) open: &'a OpenBounds,
}

impl ServiceCheck<'_> {
    /// Returns a doubt for each way in which the actor never answers.
    pub(super) fn doubts(&self, results: &Results) -> Vec<Doubt> {
        let actors = self.open.request.budget.actors.unwrap_or(usize::MAX);
        let asked = NodeId::all(self.open.request.nodes.min(actors));

        let mut doubts = Vec::from_iter(asked.filter_map(|node| self.of_node(node)));
        doubts.extend(self.of_overwrite());
        doubts.extend(self.of_restart(results));
        doubts
    }

    /// Returns the best response that all operations get on some path, or `None` if the search cannot tell.
    fn response(&self, budget: Budget) -> Option<Response> {
        let mut request = ExploreRequest {
            budget: Budget {
                timeouts: Timeouts::of(TIMEOUTS),
                grain: Atomicity::Exchanges,
                // Turns leave out the requests that a node refuses.
                turns: budget.asked != Asked::Own,
                in_order: self.open.request.budget.in_order,
                ..budget
            },
            ..self.open.request.clone()
        };
        request.limits.states = Some(STATES);
        let mut options = SearchOptions::default();
        options.compares_values = true;

        let explored =
            explore_protocol_with(self.protocol, &request, &options, &mut |_| None).ok()?;
        match explored.cut {
            _ if explored.counterexample.is_some() => None,
            _ if explored.unanswered.is_empty() => Some(Response::Success),
            None => Some(Response::Refusal),
            Some(Cut::Unanswered(_) | Cut::Unjudged) => Some(Response::Silence),
            Some(_) => None,
        }
    }

    /// A backup may leave its clients to time out, so this is only reported.
    fn of_node(&self, node: NodeId) -> Option<Doubt> {
        let mut operations = vec![Vec::new(); node.index()];
        operations.push(vec![READ.to_owned()]);
        let budget = Budget {
            operations,
            asked: Asked::Own,
            ..Budget::default()
        };

        (self.response(budget)? == Response::Silence).then(|| {
            let obligation = Obligation::Node {
                workload: self.protocol.name().to_owned(),
                node,
            };
            let why = format!("{node} never served a client");
            let mut unmet = Unmet::new(obligation, Cause::Explained(why));
            unmet.need = Need::Reported;
            Doubt::Unmet(unmet)
        })
    }

    /// A register that can be written only once may refuse the second write.
    fn of_overwrite(&self) -> Option<Doubt> {
        let [first, second] = OVERWRITE.map(str::to_owned);
        let to = |client| {
            self.response(Budget {
                operations: vec![client],
                ..Budget::default()
            })
        };
        let is_stuck = to(vec![first.clone()])? == Response::Success
            && to(vec![first, second.clone()])? == Response::Silence;

        let why = "a write after another one was never answered".to_owned();
        is_stuck.then(|| doubt_of(&Cut::Unanswered(vec![second]), why))
    }

    /// Compares a cluster that has restarted with one that has not. Both begin with a timeout or a write, so that nodes
    /// store something.
    fn of_restart(&self, results: &Results) -> Option<Doubt> {
        let has_restarts = |it: &Budget| it.crashes > 0 && it.restarts != Some(0);
        let search = results
            .searches
            .iter()
            .find(|it| has_restarts(it.budget()))?;

        let nodes = NodeId::all(self.open.request.nodes);
        let restarts = Vec::from_iter(
            nodes.flat_map(|node| [format!("crash {node}"), format!("restart {node}")]),
        );
        let timeouts = search
            .explored
            .used
            .timers
            .iter()
            .map(|timer| format!("fire n1 {timer}"));
        let mut openings = timeouts.chain([format!("invoke c1→n1 #1 {}", OVERWRITE[0])]);

        let operations = vec![vec![READ.to_owned()], Vec::new()];
        let after = |begin| {
            self.response(Budget {
                begin,
                operations: operations.clone(),
                ..Budget::default()
            })
        };
        let is_lost = |step: String| {
            after(vec![step.clone()]) == Some(Response::Success)
                && after([vec![step], restarts.clone()].concat())
                    .is_some_and(|it| it != Response::Success)
        };
        openings.any(is_lost).then(|| {
            let why = "no read succeeded after all nodes had restarted; check their recovery";
            let obligation = Obligation::AfterRestart {
                any_of: vec!["operation".to_owned()],
            };
            Doubt::Unmet(Unmet::new(obligation, Cause::Explained(why.to_owned())))
        })
    }
}
