//! One search by several processes on loopback. `ci/tests/workers.py` has larger searches, and `kill -9`.

use std::net::TcpListener;
use std::{fs, thread};

use serde_json::Value;
use tribunal_test_needs::slow;

use crate::support::invocation::{Ended, Place};

const SEARCH: &str = "explore raft --timeouts 2 --crashes 1 --grain exchanges --breaks 0 --set pre_vote=false --client 'write x 1'";

/// Runs a worker for each of these further flags.
fn workers(place: &Place, flags: &[&str]) -> Vec<Ended> {
    let listeners = Vec::from_iter(
        flags
            .iter()
            .map(|_| TcpListener::bind("127.0.0.1:0").unwrap()),
    );
    let peers = Vec::from_iter(
        listeners
            .into_iter()
            .map(|it| it.local_addr().unwrap().to_string()),
    )
    .join(",");

    thread::scope(|scope| {
        let running = Vec::from_iter(flags.iter().enumerate().map(|(index, flags)| {
            let command = format!("{SEARCH} {flags} --budget 2m --worker {index} --peers {peers} --out-dir out{index} --message-format json");
            scope.spawn(move || place.run(&command))
        }));
        running.into_iter().map(|it| it.join().unwrap()).collect()
    })
}

fn result(ended: Ended, code: i32) -> Value {
    ended.with(code).json().pop().unwrap()
}

#[slow]
#[test]
fn workers_resume_from_their_last_common_level_and_count_like_one_process() {
    let place = Place::new();
    let expected = result(place.run(&format!("{SEARCH} --message-format json")), 0);

    for ended in workers(&place, &["--checkpoint night --max-states 300"; 3]) {
        assert_eq!(result(ended, 2)["exploration"]["cut"], "states");
    }
    // Worker 1 is now as if it had died before it saved its last level.
    let manifests = ["even", "odd"].map(|slot| format!("night/worker-1/{slot}/checkpoint"));
    let level = |path: &&String| {
        place
            .read(path)
            .split_once("counters\t")
            .unwrap()
            .1
            .chars()
            .next()
    };
    fs::remove_file(
        place
            .path()
            .join(manifests.iter().max_by_key(level).unwrap()),
    )
    .unwrap();

    for ended in workers(&place, &["--checkpoint night --resume -j 2"; 3]) {
        let found = result(ended, 0);
        assert!(found["resumed_from"].is_u64());
        assert_eq!(found["exploration"], expected["exploration"]);
    }
}

#[test]
fn workers_find_the_counterexample_of_one_process() {
    let place = Place::new();
    place
        .run(&format!("{SEARCH} --bugs RF1 --out-dir alone"))
        .with(1);

    for (index, ended) in workers(&place, &["--bugs RF1"; 2]).into_iter().enumerate() {
        ended.with(1);
        assert_eq!(
            place.read(&format!("out{index}/latest/explore.jsonl")),
            place.read("alone/latest/explore.jsonl")
        );
    }
}

#[test]
fn a_worker_that_leaves_makes_the_search_unknown() {
    // Worker 1 cannot save its first level.
    let place = Place::new();
    fs::create_dir_all(place.path().join("night/worker-1")).unwrap();
    place.write("night/worker-1/visited", "not a checkpoint");

    let mut ended = workers(&place, &["--checkpoint night"; 2]);
    ended.remove(1).with(2).says("cannot continue");
    ended.remove(0).with(2).says("has left the search");
}

#[test]
fn a_peer_with_other_bounds_is_refused() {
    for ended in workers(&Place::new(), &["", "--drops 1"]) {
        ended.with(64).says("has a different set of bounds");
    }
}

#[test]
fn a_campaign_runs_its_shards_as_workers() {
    let place = Place::new();
    place
        .run(&format!("campaign plan night --shards 2 -- {SEARCH}"))
        .with(0)
        .says("--jobs 2");
    for (file, has_peers) in [
        ("slurm.sh", true),
        ("kubernetes.yaml", true),
        ("github.yml", false),
    ] {
        assert_eq!(
            place.read(&format!("night/{file}")).contains("--peers"),
            has_peers,
            "{file}"
        );
    }

    let expected = result(place.run(&format!("{SEARCH} --message-format json")), 0);
    let merged = result(
        place.run("campaign run night --jobs 2 --message-format json"),
        0,
    );
    assert_eq!(
        merged["searches"][0]["visited"],
        expected["exploration"]["progress"]["distinct"]
    );
}
