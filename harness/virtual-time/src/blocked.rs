//! What programs have tried to reach outside their world.
//!
//! For example, a client connects to `127.0.0.1:6379`, where no program of the world ever listens, and a server creates
//! `/var/lib/shop`. Both fail in the world. On the real machine, both would change things that belong to others.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The file among a world's [results](crate::World::results) that has its [`Blocked`] as JSON, unless that is empty.
pub const BLOCKED: &str = "blocked.json";

/// The attempts to leave a world.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocked {
    /// The addresses to which programs connected, although they are not the world's.
    pub addresses: BTreeSet<SocketAddr>,
    /// The same for Unix sockets.
    pub sockets: BTreeSet<PathBuf>,
    /// The read-only files and folders that programs tried to write or create.
    pub paths: BTreeSet<PathBuf>,
}

impl Blocked {
    /// Reads the attempts from the results of a world.
    pub fn read(results: &Path) -> Self {
        let json = std::fs::read(results.join(BLOCKED)).unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or_default()
    }

    /// Returns whether all programs stayed inside.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
