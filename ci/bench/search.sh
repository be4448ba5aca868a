#!/usr/bin/env bash
# How soon the search of audits finds a bug: independent searches on one processor, each with the same budget.
# usage: ci/bench/search.sh TRIBUNAL canary                    the planted bugs of ci/tests/search, with the ablation
#        ci/bench/search.sh TRIBUNAL known NAME                a row of docs/findings.md; that release must be first in
#                                                              PATH, or for SQLite in LD_LIBRARY_PATH
#        ci/bench/search.sh TRIBUNAL ablation BUDGET SUBJECT [FLAG…]
# SEARCHES is the number of searches (3). Each line has the runs until the first failure, or >N for a miss.
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "${1:?path to the tribunal binary}")
canary=$(dirname "$(realpath "$0")")/../tests/search/subject.toml
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

# searches LABEL BUDGET SUBJECT [FLAG…]
searches() {
    local search runs began=$SECONDS
    printf '%-34s' "$1"
    for search in $(seq "${SEARCHES:-3}"); do
        quietly exits '0|1|2' "$tribunal" audit "${@:3}" --virtual-time --seeds "$((search * 100000)).." --budget "$2" \
            --jobs 1 --shrink off --expect invalid --out "$out/runs"
        runs=$(jq --raw-output '.conclusion | if .answer == "invalid" then .totals.runs else ">\(.totals.runs)" end' \
            "$out/runs/latest/verdict.json")
        printf '%7s' "$runs"
        rm -rf "$out/runs"
    done
    echo "    $((SECONDS - began)) s"
}

# ablation BUDGET SUBJECT [FLAG…]
ablation() {
    searches "the whole search" "$@"
    for technique in latency overlap aim feedback; do
        searches "  without $technique" "$@" --without "$technique"
    done
}

case "${2:-} ${3:-}" in
"canary ")
    for bug in early-ack log-first unsynced-folder; do
        echo "$bug"
        ablation 1m "$canary" --set "bug=$bug"
    done
    ;;
"known etcd-early-ack") searches "$3" 2m etcd --nodes 1 ;;
"known etcd-stale-read") searches "$3" 60m etcd ;;
"known etcd-progress") searches "$3" 20m etcd/watch ;;
"known etcd-delete") searches "$3" 20m etcd/watch --set watches=plain ;;
"known etcd-revision") searches "$3" 20m etcd/watch --set watches=none --nodes 1 --faults kill ;;
"known postgres-index") searches "$3" 10m postgres/maintenance ;;
"known sqlite-wal-reset") searches "$3" 15m sqlite ;;
ablation\ ?*) ablation "${@:3}" ;;
*)
    sed -n '3,7s/^# //p' "$0" >&2
    exit 64
    ;;
esac
