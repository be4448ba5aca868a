//! ZAB in scenarios. A disk is described by its two epochs and the ids of its transactions, each of which appends a
//! number to `x`.

use std::fmt::Write as _;

use tribunal_histories::{Phase, Zxid};

use super::config::Config;
use super::history::{HardState, Transaction, Write};
use super::{ServerPhase, Zab};
use crate::contract::Durable;
use crate::settings::ranges;
use crate::staged::Staged;
use crate::state_machine::{Action, Command, Key};

/// The client of the transactions that are on a disk from the beginning. No client of a scenario has this number.
const FORMER_CLIENT: u32 = 99;

impl Staged for Zab {
    const MODEL: &'static str = "kv";
    const WORKLOADS: &[&str] = &[
        "broadcast",
        "register",
        "kv",
        "append",
        "txn-list-append",
        "txn-rw-register",
    ];

    /// Parses `accepted 3 current 2 history 1:1 1:2 2:1`. The transactions append 11, 12 and 21 to `x`.
    fn disk(words: &str) -> Option<HardState> {
        let (head, zxids) = words.split_once(" history")?;
        let head: Vec<_> = head.split_whitespace().collect();
        let ["accepted", accepted, "current", current] = head[..] else {
            return None;
        };
        let (accepted, epoch): (u64, u64) = (accepted.parse().ok()?, current.parse().ok()?);
        let zxids: Vec<Zxid> = zxids
            .split_whitespace()
            .map(|zxid| {
                let (epoch, counter) = zxid.split_once(':')?;
                let (epoch, counter) = (epoch.parse().ok()?, counter.parse().ok()?);
                Some(Zxid { epoch, counter })
            })
            .collect::<Option<_>>()?;
        let too_new = zxids.last().is_some_and(|last| last.epoch > accepted);
        if epoch > accepted || !zxids.is_sorted() || too_new {
            return None;
        }

        let mut state = HardState::default();
        state.apply(&Write::Accepted(accepted));
        let transaction = |zxid: Zxid| {
            let number = i64::try_from(10 * zxid.epoch + zxid.counter).ok()?;
            Some(Transaction {
                zxid,
                client: FORMER_CLIENT,
                sequence: u32::try_from(number).ok()?,
                command: Command {
                    key: Key(0),
                    action: Action::Write(number),
                },
            })
        };
        let transactions = zxids.into_iter().map(transaction).collect::<Option<_>>()?;
        state.apply(&state.history.append(transactions));
        let follows = Some(state.history.end());
        state.apply(&Write::Current { epoch, follows });
        Some(state)
    }

    /// Describes the node: `n1 leader e2 current 1 history 1:1 1:2 delivered 1`.
    fn details(node: Option<&Self>, disk: &HardState) -> Option<String> {
        let standing = match node.map(|node| (&node.stage, node.phase())) {
            None => "down",
            Some((ServerPhase::Looking(_), _)) => "looking",
            Some((ServerPhase::Following(_), Phase::Broadcast)) => "follower",
            Some((ServerPhase::Leading(_), Phase::Broadcast)) => "leader",
            Some((ServerPhase::Following(_), _)) => "follower-to-be",
            Some((ServerPhase::Leading(_), _)) => "leader-to-be",
        };
        let (accepted, current) = (disk.accepted_epoch, disk.current_epoch);
        let mut line = format!("{standing} accepted {accepted} current {current} history");
        let history = &disk.history;
        if history.start() > 0 {
            let snapshot = history.snapshot();
            let _ = write!(
                line,
                " (snapshot of {} up to {})",
                snapshot.index, snapshot.zxid
            );
        } else if history.zxids().is_empty() {
            line.push_str(" empty");
        }

        for zxid in history.zxids() {
            let _ = write!(line, " {zxid}");
        }
        if let Some(node) = node.filter(|node| node.applied > 0) {
            let _ = write!(line, " delivered {}", node.applied);
        }
        Some(line)
    }

    fn value(&self, object: &str) -> Option<String> {
        Some(self.machine().read(object.parse().ok()?).to_string())
    }

    fn objection_to_runs(config: &Config) -> Option<String> {
        ranges! { config:
            counter_max: 3..=u64::MAX;
        }
    }
}
