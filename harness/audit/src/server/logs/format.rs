//! Chooses the reader for the logs of a server.

use std::io;
use std::path::PathBuf;

use super::{JudgedLogs, etcd, redis_cluster, zookeeper};
use crate::config::tables::LogFormat;

impl LogFormat {
    /// Reads the logs of all nodes, and judges them.
    pub(crate) fn judge(self, folders: &[PathBuf]) -> io::Result<JudgedLogs> {
        match self {
            Self::EtcdWal => etcd::judge(folders),
            Self::Zookeeper => zookeeper::judge(folders),
            Self::RedisCluster => redis_cluster::judge(folders),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fs;

    use super::*;

    /// Returns the verdict on nodes whose folders contain these files.
    pub(crate) fn judged(format: LogFormat, nodes: &[Vec<(&str, Vec<u8>)>]) -> JudgedLogs {
        let (place, mut folders) = (tempfile::tempdir().unwrap(), Vec::new());
        for (node, files) in nodes.iter().enumerate() {
            let folder = place.path().join(node.to_string());
            fs::create_dir(&folder).unwrap();
            for (path, bytes) in files {
                fs::write(folder.join(path), bytes).unwrap();
            }
            folders.push(folder);
        }
        format.judge(&folders).unwrap()
    }
}
