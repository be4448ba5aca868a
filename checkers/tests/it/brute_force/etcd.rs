//! Tests the bounds and the pruned search for etcd against brute force, which uses the plain model.

use serde_json::json;
use tribunal_histories::Value;

use super::{DEFAULT, fuzz};

fn values(all: impl IntoIterator<Item = serde_json::Value>) -> Vec<Value> {
    all.into_iter()
        .map(|one| serde_json::from_value(one).unwrap())
        .collect()
}

#[test]
fn pruning_lost_requests_loses_no_order() {
    let txn = |conditions, step| json!({"Type": "txn", "Txn": {"Conditions": conditions, "OperationsOnSuccess": [step]}});
    let put = |key, value| json!({"Type": "put-operation", "Put": {"Key": key, "Value": {"Value": value}}});
    let writes = values([
        txn(json!([]), put("a", "x")),
        txn(json!([]), put("a", "y")),
        txn(json!([]), put("b", "x")),
        txn(json!([{"Key": "a", "ExpectedRevision": 0}]), put("b", "y")),
        txn(json!([{"Key": "a", "ExpectedRevision": 2}]), put("a", "x")),
        txn(
            json!([]),
            json!({"Type": "delete-operation", "Delete": {"Key": "a"}}),
        ),
    ]);
    let written = values((1..=8).flat_map(|revision| {
        let results = [
            json!({"Results": [{}]}),
            json!({"Results": [{"Deleted": 1}]}),
            json!({"Failure": true}),
        ];
        results.map(|txn| json!({"Txn": txn, "Revision": revision}))
    }));

    let reads =
        values([false, true].map(
            |keys_only| json!({"Type": "range", "Range": {"Start": "a", "KeysOnly": keys_only}}),
        ));
    let found = values((1..=7).flat_map(|revision| {
        let entries = (2..=revision).flat_map(|changed| {
            ["x", "y", ""].map(|value| json!({"KVs": [{"Key": "a", "Value": {"Value": value}, "ModRevision": changed}], "Count": 1}))
        });
        entries.chain([json!({})]).map(move |range| json!({"Range": range, "Revision": revision}))
    }));

    let compactions = values(
        [2, 3].map(|revision| json!({"Type": "compact", "Compact": {"Revision": revision}})),
    );
    let compacted = values([
        json!({"Revision": -1}),
        json!({"ClientError": "compacted"}),
        json!({"ClientError": "future rev"}),
    ]);
    let functions = [
        ("txn", writes.clone(), written.clone()),
        ("txn", writes, written),
        ("range", reads.clone(), found.clone()),
        ("range", reads, found),
        ("compact", compactions, compacted),
    ];
    fuzz("etcd", &Value::Nil, DEFAULT, &functions);
}
