//! This node's copy of the data: a map in memory, and a log on disk.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::fs::{self, File};
use tokio::io::AsyncWriteExt;
use tokio::sync::Mutex;

use crate::Bug;

/// A value with its version. Concurrent writes may get the same version, and then the greater value wins.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Versioned {
    pub version: u64,
    pub value: Option<u64>,
}

struct State {
    values: HashMap<String, Versioned>,
    log: File,
}

#[derive(Clone)]
pub struct Replica {
    state: Arc<Mutex<State>>,
    bug: Option<Bug>,
}

impl Replica {
    pub async fn open(directory: &Path, bug: Option<Bug>) -> anyhow::Result<Self> {
        fs::create_dir_all(directory).await?;
        let path = directory.join("log");
        let log = File::options()
            .create(true)
            .append(true)
            .open(&path)
            .await?;
        File::open(directory).await?.sync_all().await?;
        // The last process may have died before it synced its last record.
        log.sync_all().await?;

        // A record that a power failure has torn was never acknowledged.
        let bytes = fs::read(&path).await?;
        let lines = bytes.split(|byte| *byte == b'\n');
        let values = lines
            .filter_map(|line| serde_json::from_slice(line).ok())
            .collect();
        let state = Arc::new(Mutex::new(State { values, log }));
        Ok(Self { state, bug })
    }

    pub async fn load(&self, key: &str) -> Versioned {
        let state = self.state.lock().await;
        state.values.get(key).copied().unwrap_or_default()
    }

    /// Stores a value unless there is a newer one.
    pub async fn store(&self, key: String, new: Versioned) -> anyhow::Result<()> {
        let (mut state, bug) = (Arc::clone(&self.state).lock_owned().await, self.bug);
        if state.values.get(&key).copied().unwrap_or_default() >= new {
            return Ok(());
        }

        // A request is cancelled when its connection closes. The task keeps the log and the map in step.
        let write = async move {
            let record = format!("\n{}\n", serde_json::to_string(&(&key, new))?);
            state.log.write_all(record.as_bytes()).await?;
            state.log.flush().await?;
            if bug != Some(Bug::NoSync) {
                state.log.sync_data().await?;
            }
            state.values.insert(key, new);
            Ok(())
        };
        tokio::spawn(write).await?
    }
}
