//! The storage that raft-rs reads. It shows everything that was written to our disk, synced or not.

/// Defines the storage for a release, which is the crate `raft` where the macro is used. Releases differ in how members
/// are set, and in the additional arguments of `entries` and `snapshot`.
macro_rules! store {
    ($set_members:path, entries($max_size:ty $(, $context:ty)?), snapshot($($request:ty),*)) => {
        pub(super) struct Store {
            pub(super) disk: $crate::raft_rs::disk::Disk,
            pub(super) nodes: usize,
        }

        impl Store {
            fn members(&self) -> raft::eraftpb::ConfState {
                let mut members = raft::eraftpb::ConfState::default();
                let nodes = tribunal_histories::NodeId::all(self.nodes);
                $set_members(&mut members, nodes.map($crate::wire::number_of).collect());
                members
            }
        }

        impl raft::Storage for Store {
            fn initial_state(&self) -> raft::Result<raft::RaftState> {
                let mut hard_state = raft::eraftpb::HardState::default();
                hard_state.set_term(self.disk.hard.term);
                hard_state.set_vote(self.disk.hard.vote);
                hard_state.set_commit(self.disk.hard.commit);
                let conf_state = self.members();
                Ok(raft::RaftState { hard_state, conf_state })
            }

            fn entries(
                &self,
                low: u64,
                high: u64,
                max_size: $max_size,
                $(_context: $context,)?
            ) -> raft::Result<Vec<raft::eraftpb::Entry>> {
                if low <= self.disk.snapshot.index {
                    return Err(raft::StorageError::Compacted.into());
                }

                let max_size: Option<u64> = max_size.into();
                let kept = self.disk.slice(low, high, max_size.unwrap_or(u64::MAX));
                let entries = (low..).zip(kept).map(|(index, kept)| {
                    let mut entry = raft::eraftpb::Entry::default();
                    entry.set_term(kept.term);
                    entry.set_index(index);
                    entry.set_data(kept.data.to_vec().into());
                    entry
                });
                Ok(entries.collect())
            }

            fn term(&self, index: u64) -> raft::Result<u64> {
                if index < self.disk.snapshot.index {
                    return Err(raft::StorageError::Compacted.into());
                }
                Ok(self.disk.term(index).ok_or(raft::StorageError::Unavailable)?)
            }

            fn first_index(&self) -> raft::Result<u64> {
                Ok(self.disk.snapshot.index + 1)
            }

            fn last_index(&self) -> raft::Result<u64> {
                Ok(self.disk.last_index())
            }

            fn snapshot(&self, $(_: $request),*) -> raft::Result<raft::eraftpb::Snapshot> {
                let kept = &self.disk.snapshot;
                if kept.index == 0 {
                    return Err(raft::StorageError::SnapshotTemporarilyUnavailable.into());
                }
                let mut snapshot = raft::eraftpb::Snapshot::default();
                let data = serde_json::to_vec(kept).expect("a snapshot is plain data");
                snapshot.set_data(data.into());
                let metadata = snapshot.mut_metadata();
                metadata.set_conf_state(self.members());
                metadata.set_index(kept.index);
                metadata.set_term(kept.term);
                Ok(snapshot)
            }
        }
    };
}

pub(super) use store;
