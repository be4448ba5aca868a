#!/usr/bin/env bash
# The usual search of every protocol must have exactly the distinct states that ci/tests/states.tsv has: a count that changes is a
# change of the protocol, of what properties remember or of what is left out, and is to be looked at before it is written
# down anew (with --write). Before it, every protocol's small searches must find nothing wrong.
# usage: ci/tests/exploration.sh TRIBUNAL [--write | short]      (short: the searches that end within seconds, alone)
set -euo pipefail
tribunal=$1
table=$(dirname "$0")/states.tsv

count() { grep -o "\"$1\":[0-9]*" <<<"$2" | head -1 | cut -d: -f2; }

expected=$(mktemp)
found=$(mktemp)
trap 'rm -f "$expected" "$found"' EXIT
most=$([ "${2:-}" = short ] && echo 250000 || echo 1000000000)
awk -F'\t' -v most="$most" '$3 <= most' "$table" >"$expected"
while IFS=$'\t' read -r protocol row _; do
  only=$([ "${2:-}" = short ] && echo "--row $row" || true)
  # shellcheck disable=SC2086 # two words, or none
  json=$("$tribunal" explore "$protocol" $only --threads 2 --message-format json --time 10m)
  printf '%s\t%s\t%s\n' "$protocol" "$row" "$(count distinct "$json")"
done <"$expected" >"$found"
if [ "${2:-}" = --write ]; then
  cp "$found" "$table"
else
  diff -u "$expected" "$found"
fi
cat "$found"
