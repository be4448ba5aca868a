//! A replicated key-value store on axum, with the quorum protocol of Attiya, Bar-Noy and Dolev. It knows nothing of
//! Tribunal. `--bug` plants one of three mistakes.
//!
//! ```text
//! axum-store --listen 127.0.0.1:7001 --peers 127.0.0.1:7002,127.0.0.1:7003 --data n1
//! curl -X PUT --json 5 127.0.0.1:7001/keys/a
//! ```

mod cluster;
mod replica;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use clap::{Parser, ValueEnum};

use cluster::Cluster;
use replica::{Replica, Versioned};

#[derive(Parser)]
struct Args {
    #[arg(long)]
    listen: SocketAddr,
    #[arg(long, value_delimiter = ',')]
    peers: Vec<SocketAddr>,
    #[arg(long)]
    data: PathBuf,
    #[arg(long)]
    bug: Option<Bug>,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Bug {
    /// A read falls back to the local replica when it finds no quorum.
    StaleFallback,
    /// A read returns the newest value without making sure that a quorum has it.
    NoWriteBack,
    /// A replica acknowledges a write without syncing its log.
    NoSync,
}

type Node = State<Arc<Cluster>>;
type Reply<T> = Result<Json<T>, (StatusCode, String)>;

fn reply<T>(result: anyhow::Result<T>) -> Reply<T> {
    let unavailable = |error| (StatusCode::SERVICE_UNAVAILABLE, format!("{error:#}"));
    result.map(Json).map_err(unavailable)
}

async fn get_key(State(cluster): Node, Path(key): Path<String>) -> Reply<Option<u64>> {
    reply(cluster.get(&key).await)
}

async fn put_key(
    State(cluster): Node,
    Path(key): Path<String>,
    Json(value): Json<u64>,
) -> Reply<()> {
    reply(cluster.put(&key, value).await)
}

async fn get_replica(State(cluster): Node, Path(key): Path<String>) -> Json<Versioned> {
    Json(cluster.replica.load(&key).await)
}

async fn put_replica(
    State(cluster): Node,
    Path(key): Path<String>,
    Json(new): Json<Versioned>,
) -> Reply<()> {
    reply(cluster.replica.store(key, new).await)
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    let replica = Replica::open(&args.data, args.bug).await?;
    let cluster = Cluster::new(replica, args.peers, args.bug)?;

    let app = Router::new()
        .route("/keys/{key}", get(get_key).put(put_key))
        .route("/replica/{key}", get(get_replica).put(put_replica))
        .with_state(Arc::new(cluster));
    let listener = tokio::net::TcpListener::bind(args.listen).await?;
    Ok(axum::serve(listener, app).await?)
}
