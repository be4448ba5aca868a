#!/usr/bin/env bash
# Exports the protocol events of the correct built-in protocols, and checks that `tribunal check` finds no fault in any
# run. A planted bug in each protocol must be found.
# usage: ci/tests/exported-events.sh BINARY SEEDS      (at least 20 seeds)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "$1") seeds=$2
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$place"

# simulate PROTOCOL FLAG...: replaces the folder `events`.
simulate() {
    rm -rf events
    "$tribunal" simulate "$@" --export-events events --check-determinism 0 --shrink off
}

# valid PROTOCOL WORKLOAD PATTERN...: each pattern must occur in some event.
valid() {
    local run pattern report idle=0
    quietly simulate "$1" --workload "$2" --seeds "0..$seeds"
    for pattern in "${@:3}"; do
        grep -rqE "$pattern" events || { echo "$1: no event matches $pattern" >&2 && exit 1; }
    done

    for run in events/*; do
        report=$("$tribunal" check --model "${1#multi_}" "$run" --message-format json) && continue
        # Faults can keep a cluster from deciding anything.
        holds '.answer == "unknown" and .protocol_events.checks == {}' <<<"$report" ||
            { echo "$1, $run: $report" >&2 && exit 1; }
        idle=$((idle + 1))
    done
    echo "$1, $2: $((seeds - idle)) runs valid, $idle with nothing to check, $(find events -type f -exec cat {} + | wc -l) events"
    [ $((4 * idle)) -le "$seeds" ]
}

# invalid PROTOCOL BUG
invalid() {
    local run
    quietly exits 1 simulate "$1" --bugs "$2" --nodes 3 --seeds 0..10
    for run in events/*; do
        if exits 1 "$tribunal" check --model "${1#multi_}" "$run" &>/dev/null; then return; fi
    done
    echo "$1: the events do not show $2" >&2
    exit 1
}

valid raft register '"snapshot","index":[1-9]' '"truncate"' '"match_index":[1-9]' '"commit-index"'
valid raft membership '"outgoing":\["'
valid paxos consensus '"learn"'
valid multi_paxos register '"wiped":true' '"commit-index"'
valid zab broadcast '"snapshot","epoch":[1-9]' '"progress"'

invalid raft vote-without-log-check
invalid raft match-index-decreases
invalid paxos accept-unchecked
invalid multi_paxos ballot-not-checked
invalid zab delivers-newest-first

# Refused: a folder with an earlier export, another protocol, and real processes.
quietly exits 64 "$tribunal" simulate raft --export-events events
quietly exits 64 simulate gossip
quietly exits 64 simulate raft --runtime live
