//! Audits the store's binary under partitions, crashes, pauses, bad links and power failures.

mod mistakes;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tribunal::audit::{Audit, Client};
use tribunal::histories::Value;
use tribunal::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Op {
    Get(usize),
    Put(usize, u64),
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Store(BTreeMap<usize, u64>);

impl Spec for Store {
    type Op = Op;
    type Ret = Option<u64>;

    fn apply(&mut self, op: &Op) -> Option<u64> {
        match *op {
            Op::Get(key) => self.0.get(&key).copied(),
            Op::Put(key, value) => self.0.insert(key, value).and(None),
        }
    }

    /// Keys are independent, so each is checked by itself.
    fn part(op: &Op) -> Option<Value> {
        let (Op::Get(key) | Op::Put(key, _)) = *op;
        Some(Value::Int(key as i64))
    }
}

static HTTP: LazyLock<reqwest::Client> =
    LazyLock::new(|| reqwest::Client::builder().no_proxy().build().unwrap());

async fn call(client: Client, op: Op) -> Result<Option<u64>, Failed> {
    let url = |key| format!("http://{}/keys/{key}", client.address());
    let send = async |request: reqwest::RequestBuilder| {
        request.send().await?.error_for_status()?.json().await
    };
    match op {
        // A read that fails has had no effect. A write that fails may still have one.
        Op::Get(key) => send(HTTP.get(url(key))).await.map_err(Failed::surely),
        Op::Put(key, value) => Ok(send(HTTP.put(url(key)).json(&value)).await?),
    }
}

fn store() -> Audit<Store> {
    audit::<Store>(env!("CARGO_BIN_EXE_axum-store"))
        .nodes(3)
        .args([
            "--listen",
            "{host}:{listen}",
            "--peers",
            "{peers}",
            "--data",
            "{data}",
        ])
        .survives(["disk"])
        .client(call)
        .workload(|random| {
            let key = random.index(3);
            if random.chance(0.3) {
                Op::Put(key, random.unique())
            } else {
                Op::Get(key)
            }
        })
}

#[test]
fn the_store_is_linearizable() {
    store().assert_valid();
}

fn assert_found(bug: &str) {
    let failure = store().args(["--bug", bug]).run().unwrap_err();
    println!("{failure}");
    assert!(
        matches!(&failure.reason, Reason::Invalid { violated, .. } if violated == "linearizability")
    );
}

#[test]
fn a_stale_fallback_is_found() {
    assert_found("stale-fallback");
}

#[test]
fn a_missing_write_back_is_found() {
    assert_found("no-write-back");
}

#[test]
fn a_missing_sync_is_found() {
    assert_found("no-sync");
}
