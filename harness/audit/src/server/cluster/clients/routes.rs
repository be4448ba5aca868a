//! Decides to which node each client sends its next operation, if followers refuse requests.
//!
//! For example, client 0 belongs to n1, which refuses a write and names n3. Its next two updates go to n3. Then it tries
//! n1 again, and after another refusal it stays away twice as long. Its reads stay at n1 for as long as n1 answers them,
//! because that is where they may be stale. A follower that only gives unknown outcomes counts as refusing too.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::generator::Call;
use tribunal_engine::recovery::{Ended, text_of};
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::hints::{Aliases, Hint};

/// The number of successes after which a client first returns to its own node, and the most.
const STAY_MIN: u32 = 2;
const STAY_MAX: u32 = 16;

/// Unknown outcomes cost a timeout or a larger search, so a client returns less often to a node that gives them.
const STAY_AFTER_UNKNOWN: u32 = 64;

/// The number of unknown outcomes in a row after which clients leave a node, and the last one that accepted an update.
const UNKNOWN_MAX: u32 = 2;
const UNKNOWN_AT_LEADER_MAX: u32 = 8;

/// After this many failures without any success, only one in so many operations of a kind is made.
const TRIES_MIN: u32 = 8;
const RETRY_EVERY: u32 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Read,
    Update,
}

/// A client's absence from its own node.
#[derive(Clone, Copy, Debug)]
struct Detour {
    node: NodeId,
    /// The successes for which it stays away, and how many of them are left.
    stay: u32,
    left: u32,
    /// The nodes that have refused since its last success.
    refused: NodeSet,
}

#[derive(Debug, Default)]
pub(super) struct Routes {
    declarations: Declarations,
    /// The nodes to which clients belong, in turn.
    served: Vec<NodeId>,
    pub(super) aliases: Aliases,
    /// The nodes that are down, paused, cut off or removed. Their own clients stay with them, and no others come.
    pub(super) absent: NodeSet,
    detours: BTreeMap<(usize, Access), Detour>,
    /// The number of unknown outcomes at each node since its last success.
    unknown: BTreeMap<(NodeId, Access), u32>,
    /// The operations that have succeeded. The system may lack the others.
    working: BTreeSet<(Access, &'static str)>,
    /// The number of times that each of the others has failed since the cluster began to serve, or was left out.
    missing: BTreeMap<&'static str, u32>,
    /// The node that has accepted the last update, unless it has refused one since.
    accepting: Option<NodeId>,
    /// True if another node has refused an update meanwhile.
    has_followers: bool,
    /// The number in the last hint, and the node that has accepted an update after each such number.
    last_number: Option<usize>,
    numbers: BTreeMap<usize, NodeId>,
}

impl Routes {
    pub(super) fn new(declarations: Declarations, served: Vec<NodeId>) -> Self {
        Self {
            declarations,
            served,
            ..Self::default()
        }
    }

    pub(super) fn home(&self, client: usize) -> NodeId {
        self.served[client % self.served.len()]
    }

    fn access(&self, call: &Call) -> Access {
        if self.declarations.is_read(call) {
            Access::Read
        } else {
            Access::Update
        }
    }

    /// Returns the node for a client's next operation.
    pub(super) fn target(&self, client: usize, call: &Call) -> NodeId {
        let home = self.home(client);
        let detour = self.detours.get(&(client, self.access(call)));
        detour
            .filter(|it| {
                it.left > 0 && !self.absent.contains(it.node) && !self.absent.contains(home)
            })
            .map_or(home, |it| it.node)
    }

    /// Returns whether to leave out an operation that the system seems to lack. It is still tried now and then.
    pub(super) fn skips(&mut self, call: &Call) -> bool {
        let has_worked = self.working.contains(&(self.access(call), call.function));
        let count = self.missing.entry(call.function).or_default();
        let skips = !has_worked && *count > TRIES_MIN && !count.is_multiple_of(RETRY_EVERY);
        *count += u32::from(skips);
        skips
    }

    /// Returns the only node that accepts updates, if the others refuse them.
    pub(super) fn leader(&self) -> Option<NodeId> {
        self.accepting.filter(|_| self.has_followers)
    }

    /// Records the outcome of a client's operation. `is_shared` says that its node serves beside others, so that an
    /// error there is no reason to leave.
    pub(super) fn record(&mut self, client: usize, ended: &Ended, is_shared: bool) {
        let (access, node) = (self.access(&ended.call), ended.node);
        if ended.kind == Kind::Ok {
            return self.record_success(client, ended, is_shared);
        }
        if ended.kind == Kind::Fail && self.working.iter().any(|it| it.0 == access) {
            *self.missing.entry(ended.call.function).or_default() += 1;
        }
        let is_unknown = ended.kind == Kind::Info || ended.is_timeout;
        if is_shared || is_unknown && self.absent.contains(node) {
            self.detours.remove(&(client, access));
            return;
        }
        if is_unknown && !self.count_unknown(ended) {
            return;
        }
        if !self.is_refusal(&ended.call) {
            return;
        }

        if access == Access::Update {
            self.accepting.take_if(|it| *it == node);
            self.has_followers |= self.accepting.is_some() && self.absent.is_empty();
        }

        let old = self.detours.get(&(client, access)).copied();
        let mut refused = old
            .map_or(NodeSet::EMPTY, |it| it.refused)
            .or(NodeSet::of(node));
        let present = NodeSet::from_iter(self.served.iter().copied()).without(self.absent);
        if present.without(refused).is_empty() {
            refused = NodeSet::of(node);
        }

        let untried = present.without(refused);
        let guesses = [self.hinted(ended), self.accepting].into_iter().flatten();
        let node = guesses
            .chain(untried.iter())
            .find(|it| untried.contains(*it))
            .unwrap_or(node);
        let stay = match old {
            _ if is_unknown => STAY_AFTER_UNKNOWN,
            Some(old) => (old.stay << u32::from(old.left == 0)).min(STAY_MAX),
            None => STAY_MIN,
        };
        self.detours.insert(
            (client, access),
            Detour {
                node,
                stay,
                left: stay,
                refused,
            },
        );
    }

    /// Counts an unknown outcome. Returns whether its node has given too many.
    fn count_unknown(&mut self, ended: &Ended) -> bool {
        let limit = if self.accepting == Some(ended.node) {
            UNKNOWN_AT_LEADER_MAX
        } else {
            UNKNOWN_MAX
        };
        let count = self
            .unknown
            .entry((ended.node, self.access(&ended.call)))
            .or_default();
        *count += 1;
        *count >= limit
    }

    fn record_success(&mut self, client: usize, ended: &Ended, is_shared: bool) {
        let access = self.access(&ended.call);
        self.working.insert((access, ended.call.function));
        self.unknown.remove(&(ended.node, access));
        if access == Access::Update {
            self.accepting = (!is_shared).then_some(ended.node);
            self.numbers
                .extend(self.last_number.take().zip(self.accepting));
        }

        if ended.node == self.home(client) {
            self.detours.remove(&(client, access));
        } else if let Some(detour) = self.detours.get_mut(&(client, access)) {
            detour.left = detour.left.saturating_sub(1);
            detour.refused = NodeSet::EMPTY;
        }
    }

    /// Returns whether a definite failure says anything about its node. A compare-and-set fails at a leader too.
    fn is_refusal(&self, call: &Call) -> bool {
        let access = self.access(call);
        let may_exist = self.working.contains(&(access, call.function))
            || self.working.iter().all(|it| it.0 != access);
        may_exist && !self.declarations.of(call.function).may_be_refused()
    }

    fn hinted(&mut self, refusal: &Ended) -> Option<NodeId> {
        let error = refusal
            .value
            .as_name()
            .map_or_else(|| text_of(&refusal.value), str::to_owned);
        match self.aliases.hint(&error, refusal.node)? {
            Hint::Node(node) => Some(node),
            Hint::Number(number) => {
                self.last_number = Some(number);
                let counted = [number.saturating_sub(1), number].map(|it| self.served.get(it));
                let mut guesses = [self.numbers.get(&number)]
                    .into_iter()
                    .chain(counted)
                    .flatten();
                guesses.find(|it| **it != refusal.node).copied()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;

    /// Lets client 0 make calls in a cluster of five, in which only n4 writes. Returns the nodes that it asked.
    fn visits(routes: &mut Routes, function: &'static str, error: &str, count: usize) -> String {
        let call = Call::new(function, "x", 1);
        let visit = |_| {
            let node = routes.target(0, &call);
            let is_served = function == "read" || function == "write" && node == NodeId(3);
            let ended = Ended {
                thread: 0,
                node,
                call: call.clone(),
                kind: match error {
                    _ if is_served => Kind::Ok,
                    "HTTP 500" => Kind::Info,
                    _ => Kind::Fail,
                },
                value: Value::text(error),
                is_timeout: false,
                has_reply: None,
                at_us: 0,
                faults: 0,
            };
            routes.record(0, &ended, false);
            (node.index() + 1).to_string()
        };
        (0..count).map(visit).collect()
    }

    fn routes() -> Routes {
        Routes::new(Declarations::default(), NodeId::all(5).collect())
    }

    #[test]
    fn a_client_finds_the_leader_with_any_hint() {
        for (error, expected) in [
            ("the leader is 4", "1441444414"),
            ("the leader is 3", "1344144441"),
            ("the leader is 1", "1234414444"),
            ("no", "1234414444"),
        ] {
            let mut routes = routes();
            assert_eq!(visits(&mut routes, "write", error, 10), expected, "{error}");
            assert_eq!(routes.leader(), Some(NodeId(3)));
        }
    }

    #[test]
    fn a_client_leaves_nodes_that_only_give_unknown_outcomes() {
        let mut routes = routes();
        assert_eq!(visits(&mut routes, "write", "HTTP 500", 12), "112233444444");
    }

    #[test]
    fn only_a_refusal_moves_a_client() {
        let mut routes = routes();
        visits(&mut routes, "write", "try 4", 2);

        assert_eq!(visits(&mut routes, "read", "", 2), "11");
        assert_eq!(visits(&mut routes, "cas", "differs", 2), "44");
        assert_eq!(visits(&mut routes, "delete", "unsupported", 2), "44");

        routes.absent = NodeSet::of(NodeId(0));
        assert_eq!(visits(&mut routes, "write", "try 4", 2), "11");
    }
}
