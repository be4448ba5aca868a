//! The part of a [stored plan](super::stored) that audits of servers and of Maelstrom programs share.

use serde::{Deserialize, Serialize};
use tribunal_audit::Availability;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::plan::workload::TransactionShape;

use super::{Clients, LoadArgs};

#[derive(Serialize, Deserialize)]
pub(super) struct StoredLoad {
    clients: Option<Clients>,
    ops: Option<usize>,
    keys: u32,
    transactions: StoredTransactions,
    availability: Option<Availability>,
    level: Option<Promise>,
    #[serde(default)]
    accepts_stale_reads: bool,
}

#[derive(Serialize, Deserialize)]
struct StoredTransactions {
    max_txn_length: u32,
    max_writes_per_key: u32,
}

impl From<LoadArgs> for StoredLoad {
    fn from(args: LoadArgs) -> Self {
        Self {
            clients: args.clients,
            ops: args.ops,
            keys: args.keys,
            transactions: StoredTransactions {
                max_txn_length: args.transactions.max_txn_length,
                max_writes_per_key: args.transactions.max_writes_per_key,
            },
            availability: args.availability,
            level: args.level,
            accepts_stale_reads: args.accepts_stale_reads,
        }
    }
}

impl From<StoredLoad> for LoadArgs {
    fn from(stored: StoredLoad) -> Self {
        Self {
            clients: stored.clients,
            ops: stored.ops,
            keys: stored.keys,
            transactions: TransactionShape {
                max_txn_length: stored.transactions.max_txn_length,
                max_writes_per_key: stored.transactions.max_writes_per_key,
            },
            availability: stored.availability,
            level: stored.level,
            accepts_stale_reads: stored.accepts_stale_reads,
        }
    }
}
