//! Reads and writes that wait for a majority of the replicas.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::bail;
use tokio::task::JoinSet;

use crate::Bug;
use crate::replica::{Replica, Versioned};

const PEER_TIMEOUT: Duration = Duration::from_millis(500);

pub struct Cluster {
    pub replica: Replica,
    peers: Vec<SocketAddr>,
    http: reqwest::Client,
    bug: Option<Bug>,
}

impl Cluster {
    pub fn new(replica: Replica, peers: Vec<SocketAddr>, bug: Option<Bug>) -> anyhow::Result<Self> {
        let http = reqwest::Client::builder()
            .no_proxy()
            .timeout(PEER_TIMEOUT)
            .build()?;
        Ok(Self {
            replica,
            peers,
            http,
            bug,
        })
    }

    pub async fn get(&self, key: &str) -> anyhow::Result<Option<u64>> {
        let found = match self.query(key).await {
            Err(_) if self.bug == Some(Bug::StaleFallback) => {
                return Ok(self.replica.load(key).await.value);
            }
            found => found?,
        };

        let newest = found.iter().copied().max().unwrap_or_default();
        let is_settled = found.iter().all(|other| *other == newest);
        if !is_settled && self.bug != Some(Bug::NoWriteBack) {
            self.replicate(key, newest).await?;
        }
        Ok(newest.value)
    }

    pub async fn put(&self, key: &str, value: u64) -> anyhow::Result<()> {
        let newest = self.query(key).await?.into_iter().max().unwrap_or_default();
        let (version, value) = (newest.version + 1, Some(value));
        self.replicate(key, Versioned { version, value }).await
    }

    /// Returns the values of a majority.
    async fn query(&self, key: &str) -> anyhow::Result<Vec<Versioned>> {
        let mut calls = JoinSet::new();
        for peer in &self.peers {
            let request = self.http.get(format!("http://{peer}/replica/{key}"));
            calls.spawn(async { request.send().await?.error_for_status()?.json().await });
        }

        let mut found = self.enough(calls).await?;
        found.push(self.replica.load(key).await);
        Ok(found)
    }

    /// Stores a value on a majority.
    async fn replicate(&self, key: &str, new: Versioned) -> anyhow::Result<()> {
        self.replica.store(key.to_owned(), new).await?;

        let mut calls = JoinSet::new();
        for peer in &self.peers {
            let request = self
                .http
                .put(format!("http://{peer}/replica/{key}"))
                .json(&new);
            calls.spawn(async { request.send().await?.error_for_status()?.json::<()>().await });
        }
        self.enough(calls).await.map(drop)
    }

    /// Waits for as many peers as make a majority with this node. The other calls go on in the background.
    async fn enough<T: 'static>(
        &self,
        mut calls: JoinSet<reqwest::Result<T>>,
    ) -> anyhow::Result<Vec<T>> {
        let mut replies = Vec::new();
        while replies.len() < self.peers.len().div_ceil(2) {
            match calls.join_next().await {
                Some(reply) => replies.extend(reply?.ok()),
                None => bail!("no quorum"),
            }
        }
        calls.detach_all();
        Ok(replies)
    }
}
