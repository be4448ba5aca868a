//! Single stores, with their verdicts.

use tribunal_histories::{NodeId, NodeSet};

use super::audit::{Audit, ORDERS, Orders};
use super::store::{Followers, Mistake};

/// Applies one word of a table. `kill=2` takes n2 away for three seconds.
fn apply(audit: &mut Audit, word: &str) {
    let (name, number) = word
        .split_once('=')
        .map_or((word, 0), |it| (it.0, it.1.parse().unwrap()));
    let habits = &mut audit.habits;
    match name {
        "voters" => habits.voters = number as usize,
        "forward" => habits.followers = Followers::Forward,
        "local-reads" => habits.followers = Followers::ServeReads,
        "ignore" => habits.followers = Followers::Ignore,
        "read-replica" => habits.has_read_replica = true,
        "witness" => habits.has_witness = true,
        "fixed-reader" => habits.has_fixed_reader = true,
        "fixed-primary" => habits.has_fixed_primary = true,
        "needs-all" => habits.needs_all = true,
        "events" => habits.has_events = true,
        "election" => habits.election_s = number,
        "loading" => habits.loading_s = number,
        "warm-up" => habits.warm_up_s = number,
        "busy" => habits.busy_percent = number,
        "limit" => habits.limit_per_s = number,
        "stock" => habits.stock = number,
        "closes" => habits.closes_s = number,
        "workers" => habits.workers = number as usize,
        "locks" => habits.locks_s = number,
        "sleeps" => habits.sleeps = true,
        "BuffersLeak" => audit.mistake = Some(Mistake::BuffersLeak),
        "HandleDies" => audit.mistake = Some(Mistake::HandleDies),
        "QueueFills" => audit.mistake = Some(Mistake::QueueFills),
        "orders" => audit.orders = Some(ORDERS),
        "refusable" => {
            audit.orders = Some(Orders {
                refusable: Some(number == 1),
                ..ORDERS
            })
        }
        "kill" => audit
            .schedule
            .push((NodeSet::of(NodeId::from_index(number as usize - 1)), 3)),
        "tolerates" => audit.tolerates = number as usize,
        "down-max" => audit.has_down_max = true,
        "real-time" => audit.is_real_time = true,
        _ => {
            audit.mistake = Some(
                *Mistake::ALL
                    .iter()
                    .find(|it| format!("{it:?}") == name)
                    .expect(name),
            )
        }
    }
}

/// Each line has a verdict, the words for a store with three voters, and after `=>` a part of the report.
#[track_caller]
fn audits(table: &str) {
    for line in table.lines() {
        let (words, expected) = line.split_once(" => ").unwrap_or((line, ""));
        let (verdict, words) = words.trim().split_once(' ').unwrap();
        let mut audit = Audit::default();
        audit.habits.voters = 3;
        words
            .split_whitespace()
            .for_each(|it| apply(&mut audit, it));

        let judged = audit.run(1);
        let (answer, report) = (judged.answer().name(), judged.report());
        assert!(
            answer == verdict && report.contains(expected),
            "{line}\n{answer}: {report}"
        );
    }
}

#[test]
fn roles_may_move_between_nodes() {
    audits(
        "valid   kill=1 => one node accepts writes; survives the loss of any one node
         valid   kill=1 read-replica => 2 of 4 nodes serve reads
         valid   forward read-replica => 3 of 4 nodes accept writes
         valid   kill=2 forward witness loading=100 => 2 of 3 nodes accept writes
         valid   kill=1 ignore
         valid   kill=1 election=40 => survives the loss of any one node
         unknown kill=1 fixed-reader => completed no `read`
         unknown kill=4 read-replica NodeRefuses => (loading)
         invalid kill=4 read-replica NodeHangs => {n4} completed no",
    );
}

#[test]
fn each_node_key_and_kind_must_work_again() {
    audits(
        "valid   kill=3 forward loading=140
         valid   kill=3 forward loading=170 sleeps
         invalid kill=3 forward loading=900 sleeps
         invalid kill=3 forward loading=170 => {n3} completed no `read` (loading)
         invalid kill=3 forward NodeRefusesWrites => {n3} completed no `write`
         invalid kill=3 forward NodeLosesKey => {n3} completed no update of key y
         invalid kill=3 forward NodeRefusesCas => {n3} completed no `cas`
         invalid kill=3 forward warm-up=10 NodeRefusesWrites
         invalid kill=1 ReadOnly => {} completed no `write` (read-only)
         invalid kill=3 WritesHang => {} completed no `write` (no answer in time)
         invalid kill=3 KeyLocked => {} completed no update of key y
         invalid kill=3 CasRefused => even with the value just read
         invalid kill=3 NodeHangs => {n3} completed no `read`
         valid   kill=3 forward limit=5 => all 3 nodes accept writes
         valid   kill=1 busy=90
         invalid kill=1 busy=60 ReadOnly",
    );
}

#[test]
fn a_workload_that_is_used_up_passes_only_if_it_may_be_refused() {
    audits(
        "unknown kill=1 voters=1 orders stock=20 => set its `refusable` to true
         unknown kill=1 voters=1 orders closes=5 => (closed)
         unknown kill=3 forward orders stock=25 => (sold out)
         valid   kill=1 voters=1 refusable=1 stock=20 => set its `refusable` to false
         invalid kill=1 voters=1 refusable=0 stock=20
         invalid kill=1 voters=1 orders stock=20 ReadOnly
         unknown kill=1 voters=1 orders stock=5 ReadOnly => (read-only)
         invalid kill=1 voters=1 orders WritesHang
         invalid kill=3 forward orders NodeRefusesWrites => {n3} completed no `order`
         unknown kill=1 voters=1 refusable=1 ReadOnly => waive that
         invalid kill=1 voters=1 closes=5",
    );
}

#[test]
fn the_cluster_must_survive_as_many_outages_as_a_fresh_copy() {
    audits(
        "valid   kill=5 voters=5 => survives the loss of any 2 nodes
         invalid kill=5 voters=5 FollowerStuck => completed no update without
         invalid kill=3 forward FollowerStuck => completed no update without n2
         invalid kill=3 NeverVotes => (no leader)
         invalid kill=3 fixed-primary FollowerStuck
         valid   kill=3 fixed-primary down-max => no write within 60 s without n1
         invalid kill=3 fixed-primary tolerates=1 => completed no update without n1
         valid   kill=3 needs-all => without n1 or without n2 or without n3
         invalid kill=3 needs-all down-max
         valid   kill=3 voters=4 read-replica tolerates=1 => without n1 and n2, but survives
         invalid kill=3 voters=4 read-replica tolerates=2
         valid   kill=2 witness loading=100 election=70 tolerates=1
         unknown kill=3 refusable=1 tolerates=1 => no update left that must succeed",
    );
}

#[test]
fn replicas_workers_and_locks_must_go_on() {
    audits(
        "valid   kill=3 events loading=100
         invalid kill=4 events read-replica FollowerStuck => {n4} did not catch up
         valid   kill=3 orders workers=3 loading=100 => 3 workers take jobs
         unknown kill=3 orders workers=1 => n2 finished no job in a run
         invalid kill=3 orders workers=3 WorkerStuck => {n3} finished no job
         valid   kill=1 locks=9999 => `turn` is taken regularly
         valid   kill=1 kill=2 kill=3 locks=14
         unknown kill=1 kill=2 kill=3 kill=1 kill=2 kill=3 kill=1 kill=2 kill=3 locks=40 => nobody took
         invalid kill=1 locks=9999 LockLeaks => did not take `turn`",
    );
}

#[test]
fn without_a_copy_the_beginning_of_the_run_is_the_baseline() {
    audits(
        "valid   real-time kill=1
         valid   real-time kill=3 forward
         unknown real-time kill=3 forward NodeRefuses => {n3} completed no
         unknown real-time kill=1 voters=1 orders stock=20
         unknown real-time voters=1 orders stock=5 => (sold out)
         valid   real-time voters=1 refusable=1 stock=5 => (sold out)
         valid   real-time kill=3 fixed-primary
         unknown real-time kill=3 fixed-primary tolerates=1",
    );
}

#[test]
fn service_must_be_sustained() {
    audits(
        "unknown kill=1 voters=1 ReadsFail => `read` succeeded at n1 (internal error), fewer than
         unknown kill=1 voters=1 HandleDies => fewer than
         unknown kill=3 forward ReadsFail => fewer than
         unknown real-time kill=1 voters=1 ReadsFail => fewer than
         valid   kill=3 forward busy=30
         invalid kill=3 tolerates=1 QueueFills => completed no update without n1 (queue full)
         valid   kill=3 QueueFills => no write within
         unknown kill=1 voters=1 orders BuffersLeak => as after a leak
         valid   kill=1 voters=1 refusable=1 BuffersLeak",
    );
}
