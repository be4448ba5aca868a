#!/usr/bin/env bash
# The time to check transactions with one anomaly, against the same history without it. The aim is a ratio of at most 5.
# usage: ci/bench/anomalies.sh TRIBUNAL [SEED]
set -euo pipefail
tribunal=$(realpath "$1") generate=$(realpath "$(dirname "$0")/anomalies.py") seed=${2:-0}
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT

# seconds MODEL COUNT ANOMALY VERDICT: the median CPU time of three checks.
seconds() {
    local TIMEFORMAT='%U %S'
    "$generate" "$1" "$2" "$3" "$seed" >history.jsonl
    for _ in 1 2 3; do
        { time "$tribunal" check history.jsonl --model "txn-$1" --expect "$4" >report 2>&1; } 2>&1
    done | awk '{ print $1 + $2 }' | sort -g | sed -n 2p
}

printf '%-36s %7s %7s %6s\n' "" valid invalid ratio
for model in list-append rw-register; do
    for count in 10000 100000; do
        valid=$(seconds $model $count none valid)
        for anomaly in stale-read write-skew; do
            invalid=$(seconds $model $count $anomaly invalid)
            awk -v n="$model, $count, $anomaly" -v v="$valid" -v i="$invalid" \
                'BEGIN { printf "%-36s %7.2f %7.2f %5.1fx\n", n, v, i, i / v }'
        done
    done
done
