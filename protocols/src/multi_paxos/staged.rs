//! Multi-Paxos in scenarios. A disk is described by its promise, the number of chosen slots, and its votes.

use super::MultiPaxos;
use super::stable::{Ballot, Proposal, Slot, Stable, Write};
use crate::contract::Durable;
use crate::staged::Staged;

impl Staged for MultiPaxos {
    const MODEL: &'static str = "kv";
    const WORKLOADS: &[&str] = &[
        "register",
        "kv",
        "append",
        "txn-list-append",
        "txn-rw-register",
    ];

    /// Parses `promised 3 chosen 134 votes 135@1=7 138@1=no-op`. The first 134 slots have no-ops. The vote in slot 135
    /// has ballot 1 and is for the first command of c7, `write x 7`.
    fn disk(words: &str) -> Option<Stable> {
        let (head, votes) = words.split_once(" votes ").unwrap_or((words, ""));
        let head: Vec<_> = head.split_whitespace().collect();
        let ["promised", promised, "chosen", chosen] = head[..] else {
            return None;
        };
        let chosen = chosen.parse().ok()?;
        let mut stable = Stable {
            promised: promised.parse().ok()?,
            ..Stable::default()
        };
        for slot in 1..=chosen {
            let votes = vec![(slot, Proposal::Noop)];
            stable.apply(&Write::Votes { ballot: 1, votes });
        }

        let values = vec![Proposal::Noop; usize::try_from(chosen).ok()?];
        stable.apply(&Write::Learn {
            after: 0,
            ballot: 1,
            values,
        });
        for vote in votes.split_whitespace() {
            let (ballot, slot, value) = vote_of(vote)?;
            let votes = vec![(slot, value)];
            stable.apply(&Write::Votes { ballot, votes });
        }
        Some(stable)
    }

    fn value(&self, object: &str) -> Option<String> {
        Some(self.machine().read(object.parse().ok()?).to_string())
    }
}

fn vote_of(words: &str) -> Option<(Ballot, Slot, Proposal)> {
    let (index, value) = words.split_once('=')?;
    let (slot, ballot) = index.split_once('@')?;
    let value = match value {
        "no-op" => Proposal::Noop,
        number => Proposal::Command {
            client: number.parse().ok()?,
            sequence: 1,
            command: format!("write x {number}").parse().ok()?,
        },
    };
    Some((ballot.parse().ok()?, slot.parse().ok()?, value))
}
