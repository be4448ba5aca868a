#!/usr/bin/env bash
# Do seeds that learn find rare bugs sooner? For each bug, prints the median time to the first failure over twenty first
# seeds, with `--guided off` and with `--guided on`. Runs use one processor; a search that finds nothing counts as its limit.
# usage: ci/bench/learning.sh [PROTOCOL:BUG...]      (a number for BUG is a change in the build of ci/tests/mutants.sh)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
cd "$(dirname "$0")/../.."
if [ -z "${TRIBUNAL:-}" ]; then
    cargo build --release --quiet --package tribunal
    TRIBUNAL=$PWD/target/release/tribunal
fi
runs=$(mktemp -d)
trap 'rm -rf "$runs"' EXIT
limit=${LIMIT:-3}

# The planted bugs that `--guided off` needs longest for.
[ $# -gt 0 ] || set -- raft:{RF2,RF7,RF11,RF15,MC1,MC4,MC7,MC12,RD4,RD5,RD9,TR1} multi_paxos:MP17 membership:GM2 \
    zab:{ZB2,ZB10,ZB15,ZB16}

# median PROTOCOL BUG LEARN: prints the median of the milliseconds.
median() {
    local bug=(--bugs "$2")
    case $2 in [0-9]*) bug=() ;; esac
    for first in $(seq 1000000 1000000 20000000); do
        TRIBUNAL_MUTANT=$2 quietly exits '0|1|2' "$TRIBUNAL" simulate "$1" "${bug[@]}" --guided "$3" --seeds "$first.." \
            --budget "${limit}s" --jobs 1 --runtime plain --check-determinism 0 --shrink off --expect invalid --out-dir "$runs" || exit
        jq .conclusion.elapsed_ms "$runs/latest/verdict.json"
        rm -rf "${runs:?}"/*
    done | sort -n | sed -n '10,11p' | awk '{ sum += $1 } END { print sum / 2 }'
}

printf '%-24s %8s %8s %6s\n' bug 'off ms' 'on ms' ratio
for bug in "$@"; do
    off=$(median "${bug%:*}" "${bug#*:}" off)
    on=$(median "${bug%:*}" "${bug#*:}" on)
    echo "$bug $off $on"
done | awk '
    { printf "%-24s %8d %8d %6.1f\n", $1, $2, $3, $2 / $3; fflush(); logs += log($2 / $3) }
    END { printf "%-42s %6.1f\n", "geometric mean", exp(logs / NR) }'
