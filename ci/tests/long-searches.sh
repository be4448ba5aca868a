#!/usr/bin/env bash
# A search must end alike if it is killed ten times, and if it is divided into eight shards.
# usage: ci/tests/long-searches.sh TRIBUNAL [FLAG...]      (the flags of the correct search; it must take some seconds)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$1
shift
search=("$@")
[ $# -gt 0 ] || search=(primary-backup --search 2-crashes)
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
common=(--jobs 1 --out-dir "$place/runs" --message-format json)

distinct() { jq --exit-status .exploration.progress.distinct; }
same() { echo "$1: $2 (expected $3)" && [ "$2" = "$3" ]; }

start=$(date +%s%3N)
states=$("$tribunal" explore "${search[@]}" "${common[@]}" --checkpoint "$place/whole" | distinct)
milliseconds=$(($(date +%s%3N) - start))
echo "uninterrupted: $states states in $milliseconds ms"

# Each process gets a twentieth of the time, and writes several checkpoints in it.
resumed=(explore "${search[@]}" "${common[@]}" --checkpoint "$place/killed" --resume --checkpoint-every "$((milliseconds / 100))ms")
for _ in {1..10}; do
  "$tribunal" "${resumed[@]}" &
  sleep "$((milliseconds / 20 + RANDOM % 50))e-3"
  kill -9 $!
  exits 137 wait $! 2>/dev/null
done
json=$("$tribunal" "${resumed[@]}")
same "killed ten times, last at $(jq .resumed_from <<<"$json") states" "$(distinct <<<"$json")" "$states"

# Prints the exit code of a campaign of eight shards.
divided() {
  local exit=0
  rm -rf "$place/night"
  "$tribunal" campaign plan "$place/night" --shards 8 -- explore "$@" --jobs 1 >/dev/null
  for shard in {0..6}; do "$tribunal" campaign run-shard "$place/night" "$shard" >/dev/null; done
  # A missing shard must never be valid.
  if "$tribunal" campaign merge "$place/night" >/dev/null; then return; fi
  "$tribunal" campaign run-shard "$place/night" 7 >/dev/null
  "$tribunal" campaign merge "$place/night" >/dev/null || exit=$?
  echo "$exit"
}
same "eight shards, exit code" "$(divided "${search[@]}")" 0
buggy=(paxos --bugs BP4 --actors 2 --asks own --client 'propose 1' --client 'propose 2' --ballots 4 --timeouts round=1 --set refusals=false --set votes_to_all=false)
same "eight shards with a planted bug, exit code" "$(divided "${buggy[@]}")" 1
