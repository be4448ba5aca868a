#!/usr/bin/env bash
# The CPU time of an audit of etcd under two versions of Tribunal, measured by turns, and that of a continuation of two
# virtual seconds from a snapshot of the same run.
# usage: ci/bench/virtual-time.sh OLD_TRIBUNAL NEW_TRIBUNAL [ROUNDS]      (default 5)
set -euo pipefail
old=$(realpath "$1")
new=$(realpath "$2")
rounds=${3:-5}
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
TIMEFORMAT='%U %S'
continuations=10

# Prints the CPU-seconds of a command.
cost() { { time "$@" >"$out/log" 2>&1; } 2>&1 | awk '{ print $1 + $2 }'; }
audit() { cost "$1" audit etcd --faults partition --time-limit 8 --seed "$2" --out-dir "$out/runs"; }
branch() { cost "$new" world "$out/copy/$1" --snapshot 3s --length 2s --continuations "$2"; }

# Other seeds have overlapping faults and shorter runs, which the old version lacks.
for seed in $(seq 0 8 $((8 * rounds - 1))); do
    before=$(audit "$old" "$seed")
    after=$(audit "$new" "$seed")
    mkdir -p "$out/copy/$seed"
    cp "$out/runs/latest/nodes/$seed/world.json" "$out/copy/$seed"
    echo "$seed $before $after $(branch "$seed" 0) $(branch "$seed" $continuations)"
done | awk -v count=$continuations '
    { each = ($5 - $4) / count; printf "seed %d: old %.2f s, new %.2f s, continuation %.3f s\n", $1, $2, $3, each }
    { old += $2; new += $3; continued += each }
    END { printf "a run takes %.3f of the old CPU time, and a continuation %.3f\n", new / old, continued / old }'
