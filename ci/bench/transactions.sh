#!/usr/bin/env bash
# The checker of transactions beside adya (crates.io), whole programs on the same files in the same run.
# usage: ci/bench/transactions.sh [part of a row's name ...]
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
cd "$(dirname "$0")/../.."
[ -n "${TRIBUNAL:-}" ] || cargo build --release --quiet --package tribunal
tools=target/peers
cargo install --quiet --root "$tools" --version 0.1.0 --no-default-features --locked adya
tribunal=${TRIBUNAL:-$PWD/target/release/tribunal}
adya=$PWD/$tools/bin/adya
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
. ci/bench/measured.sh

# timed COMMAND…: its seconds.
timed() {
    local begin=$EPOCHREALTIME
    exits '0|1|2' "$@" >"$files/out"
    awk -v from="$begin" -v to="$EPOCHREALTIME" 'BEGIN { print to - from }'
}

# median COLUMN: the middle one of seven times.
median() { cut -d ' ' -f "$1" "$files/times" | sort -g | sed -n 4p; }

# row NAME MODEL LEVEL ARGUMENTS: the same history for both.
row() {
    local name=$1 model=$2 level=$3 part wanted=no
    shift 3
    for part in "${only[@]}"; do [[ $name == *"$part"* ]] && wanted=yes; done
    [ "$wanted" = yes ] || [ ${#only[@]} -eq 0 ] || return 0
    "$tribunal" generate --quiet --model "txn-$model" "$@" -o "$files/ours.jsonl"
    tail -n +2 "$files/ours.jsonl" >"$files/theirs.jsonl" # adya does not know the header
    local ours=("$tribunal" check "$files/ours.jsonl" --model "txn-$model" --level "$level")
    local theirs=("$adya" check -m "${model/txn-/}" -c "$level" "$files/theirs.jsonl")
    read -r code seconds memory < <(measured "${ours[@]}")
    read -r other more room < <(measured "${theirs[@]}")

    # Looking at the memory takes as long as the shortest checks. So these are timed again, by turns.
    if [ "${more%.*}" -lt 10 ]; then
        for _ in 1 2 3 4 5 6 7; do echo "$(timed "${ours[@]}") $(timed "${theirs[@]}")"; done >"$files/times"
        seconds=$(median 1) more=$(median 2)
    fi
    awk -v n="$name" -v c="$code" -v s="$seconds" -v m="$memory" -v d="$other" -v t="$more" -v r="$room" \
        'BEGIN { printf "%-44s %4s %7.3f %6d   %4s %7.3f %6d   %5.1fx %5.1fx\n", n, c, s, m, d, t, r, t / s, m ? r / m : 0 }'
}

only=("$@")
printf '%-44s %4s %7s %6s   %4s %7s %6s   %6s %6s\n' "" ends s MB adya s MB faster smaller
strict='strict-serializable'
row "lists, 10,000" list-append $strict --ops 10000
row "lists, 100,000" list-append $strict --ops 100000
row "lists, 100,000, one fault late" list-append $strict --ops 100000 --invalid late --level snapshot-isolation
row "lists, 1,000,000" list-append $strict --ops 1000000
for count in 10000 100000; do
    for level in serializable snapshot-isolation; do
        row "registers, $count, $level" rw-register $level --ops $count
    done
    row "registers, $count, one fault late" rw-register serializable --ops $count --invalid late --level snapshot-isolation
done
for level in read-committed read-atomic causal; do
    row "lists, 103,000 by 708 clients, $level" list-append $level --ops 103000 --clients 708 --invalid late --level $level
done
