//! openraft's storage on the simulated disk.

use std::fmt::Debug;
use std::io::Cursor;
use std::ops::{Bound, RangeBounds};
use std::time::Duration;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    BasicNode, EntryPayload, LogState, OptionalSend, RaftLogReader, RaftSnapshotBuilder,
    SnapshotMeta,
};
use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::state_machine::Output;

use crate::disk::{Snapshot, State, after};
use crate::types::{Entry, LogId, StorageError, StoredMembership, Types, Vote};
use crate::world::{Shared, World};

/// The storage of a node, from one start to the next.
#[derive(Clone)]
pub(crate) struct Store {
    pub(crate) world: Shared,
    pub(crate) node: NodeId,
    pub(crate) life: u64,
}

#[expect(
    clippy::result_large_err,
    reason = "openraft's traits return this error"
)]
impl Store {
    /// Writes something, and waits until it is on disk.
    async fn write(
        &self,
        change: impl Fn(&mut State) + Send + 'static,
    ) -> Result<(), StorageError> {
        let (number, after) = self.world.lock().write(self.node, change);
        madsim::time::sleep(after).await;
        self.world.lock().sync(self.node, self.life, number);
        Ok(())
    }

    async fn write_snapshot(&self, snapshot: Snapshot) -> Result<(), StorageError> {
        let (last, record) = (snapshot.last, snapshot.record);
        self.world.lock().snapshots.insert(last, record);
        self.write(move |state| state.snapshot = snapshot.clone())
            .await
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let mut world = self.world.lock();
        let entries = &world.site(self.node).disk.written.entries;
        let from_start = (range.start_bound().cloned(), Bound::<u64>::Unbounded);
        let start = entries.partition_point(|entry| !from_start.contains(&entry.log_id.index));
        let found = entries.range(start..);
        let found = found.take_while(|entry| range.contains(&entry.log_id.index));
        Ok(found.cloned().collect())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        let mut world = self.world.lock();
        let state = &world.site(self.node).disk.written;
        Ok(LogState {
            last_purged_log_id: state.purged,
            last_log_id: state.last(),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let vote = *vote;
        self.write(move |state| state.vote = Some(vote)).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        Ok(self.world.lock().site(self.node).disk.written.vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let saves = self.world.lock().config.saves_committed;
        if saves {
            self.write(move |state| state.committed = committed).await?;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        Ok(self.world.lock().site(self.node).disk.written.committed)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let write = move |state: &mut State| state.append(&entries);
        let (number, after) = self.world.lock().write(self.node, write);
        let store = self.clone();
        madsim::task::spawn(async move {
            madsim::time::sleep(after).await;
            store.world.lock().sync(store.node, store.life, number);
            callback.log_io_completed(Ok(()));
        });
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.write(move |state| state.truncate(log_id.index)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        // The library asks for this as soon as it has told its state machine to install a snapshot (docs/findings.md).
        // So the entries are kept until a snapshot that contains them is on disk.
        let waits = |world: &mut World| {
            let covered = world.site(self.node).disk.synced.snapshot.last;
            world.config.purges_after_snapshots && covered < Some(log_id)
        };
        while waits(&mut self.world.lock()) {
            madsim::time::sleep(Duration::from_millis(1)).await;
        }
        let record = {
            let mut world = self.world.lock();
            // If a node purges entries that it never had, it takes the record from the snapshot.
            let record = world.snapshots.get(&Some(log_id)).copied();
            let log = world.site(self.node).disk.written.log();
            record.or(log.at(log_id.index + 1)).unwrap_or_default()
        };
        self.write(move |state| state.purge(log_id, record)).await
    }
}

fn described(snapshot: &Snapshot) -> openraft::Snapshot<Types> {
    let last = snapshot.last.map(|last| last.to_string());
    let bytes = serde_json::to_vec(snapshot).expect("a snapshot is plain data");
    openraft::Snapshot {
        meta: SnapshotMeta {
            last_log_id: snapshot.last,
            last_membership: snapshot.membership.clone(),
            snapshot_id: last.unwrap_or_default(),
        },
        snapshot: Box::new(Cursor::new(bytes)),
    }
}

impl RaftSnapshotBuilder<Types> for Store {
    async fn build_snapshot(&mut self) -> Result<openraft::Snapshot<Types>, StorageError> {
        let snapshot = self.world.lock().site(self.node).service.clone();
        self.write_snapshot(snapshot.clone()).await?;
        Ok(described(&snapshot))
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let mut world = self.world.lock();
        let service = &world.site(self.node).service;
        Ok((service.last, service.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Option<Output>>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut world = self.world.lock();
        let mut outputs = Vec::new();
        for entry in entries {
            let service = &mut world.site(self.node).service;
            service.last = Some(entry.log_id);
            service.record = after(service.record, &entry);
            outputs.push(match entry.payload {
                EntryPayload::Blank => None,
                EntryPayload::Normal(request) => {
                    let (client, sequence) = (request.client, request.sequence);
                    service.machine.apply(client, sequence, request.command)
                }
                EntryPayload::Membership(membership) => {
                    service.membership = StoredMembership::new(service.last, membership);
                    None
                }
            });
            world.observe(self.node, Cause::Step);
        }
        Ok(outputs)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMeta<u64, BasicNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let snapshot: Snapshot = serde_json::from_slice(snapshot.get_ref())
            .expect("what is in a snapshot was put there by `described`");
        // This must happen at once. Otherwise, a snapshot that is being built at the same time could contain the old
        // state, and replace this one.
        self.world.lock().site(self.node).service = snapshot.clone();
        self.write_snapshot(snapshot).await
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<openraft::Snapshot<Types>>, StorageError> {
        let mut world = self.world.lock();
        let snapshot = &world.site(self.node).disk.written.snapshot;
        Ok(snapshot.last.map(|_| described(snapshot)))
    }
}
