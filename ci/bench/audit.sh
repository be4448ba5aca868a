#!/usr/bin/env bash
# Runs each seed of two Maelstrom programs twice. All runs must be valid and repeat exactly. Prints the messages per
# CPU-second, including the time of the nodes.
# usage: ci/bench/audit.sh [TRIBUNAL [PROGRAM [SEEDS]]]
#        The defaults are the output of `cargo build --release --bin tribunal --example maelstrom`, and 1000.
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
release=$(dirname "$0")/../../target/release
tribunal=${1:-$release/tribunal} program=${2:-$release/examples/maelstrom} seeds=${3:-1000}
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
TIMEFORMAT='[%U, %S]'

for workload in broadcast lin-kv; do
    { time quietly "$tribunal" audit maelstrom --workload "$workload" --faults partition,packet,pause --seeds "0..$seeds" \
        --check-determinism 1 --out-dir "$out" -- "$program" "$workload" 2>&1; } 2>"$out/time"
    holds ".conclusion.totals | .repeated_same == $seeds and .differing == []" "$out/latest/verdict.json"

    # `packets` counts one run of each seed.
    rate=$(jq --argjson cpu "$(cat "$out/time")" '2 * .conclusion.totals.packets / ($cpu | add) | round' "$out/latest/verdict.json")
    echo "$workload: $seeds seeds are valid and deterministic, at $rate messages per CPU-second"
done
