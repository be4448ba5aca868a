#!/usr/bin/env bash
# Each search in ci/tests/states.tsv must have exactly the distinct states that the table has: a count that changes is a
# change of the protocol, of what properties remember or of what is left out, and is to be looked at before it is written
# down anew (with --write). The plain command of every protocol must be valid within 120 CPU-seconds.
# usage: ci/tests/exploration.sh TRIBUNAL [--write | short]      (short: the searches that end within seconds, alone)
set -euo pipefail
tribunal=$1
table=$(dirname "$0")/states.tsv

expected=$(mktemp)
found=$(mktemp)
trap 'rm -f "$expected" "$found"' EXIT
most=$([ "${2:-}" = short ] && echo 250000 || echo 1000000000)
awk -F'\t' -v most="$most" '$3 <= most' "$table" >"$expected"
while IFS=$'\t' read -r protocol row _; do
  json=$("$tribunal" explore "$protocol" --search "$row" --breaks 0 --jobs 2 --message-format json --budget 10m)
  printf '%s\t%s\t%s\n' "$protocol" "$row" "$(jq .exploration.progress.distinct <<<"$json")"
done <"$expected" >"$found"
if [ "${2:-}" = --write ]; then
  cp "$found" "$table"
else
  diff -u "$expected" "$found"
fi
cat "$found"

[ "${2:-}" != short ] || exit 0
cut -f1 "$table" | sort -u | while read -r protocol; do
  (ulimit -t 120 && "$tribunal" explore "$protocol" --jobs 1)
done
