#!/usr/bin/env bash
# Hunts every planted bug that exploration finds with all reductions, without each, and with none, and prints the violated
# property. No search gets more than ten seconds. A bug that is found only without a reduction is hidden by it, and the script
# fails; a bug that is found only with it ran out of time (-).
# usage: ci/tests/reductions.sh TRIBUNAL
set -euo pipefail
tribunal=$1
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
columns=(all -nodes -absorb -moot -inert -history -order none)

# The property that a bug was found by with these reductions; a dash if it was missed.
hunt() {
    local found
    found=$(timeout 10 "$1" bugs "$2" --by exploration --reduce="$3" --message-format json 2>/dev/null |
        sed -nE 's/^.*"violated":"([^"]*)".*$/\1/p') || true
    echo "${found:--}" >"$4/$2.$3"
}
export -f hunt

bugs=$("$tribunal" list bugs | awk '/^[A-Z]+[0-9]+ / { bug = $1 } /^ +explored by / { print bug }')
for bug in $bugs; do
    for column in "${columns[@]}"; do echo "$bug $column"; done
done | xargs -P "$(nproc)" -n 2 bash -c 'hunt "$0" "$2" "$3" "$1"' "$tribunal" "$out"

echo "| bug |$(printf ' `%s` |' "${columns[@]}")"
echo "| --- |$(printf ' --- |%.0s' "${columns[@]}")"
hidden=0
for bug in $bugs; do
    row="| $bug |"
    for column in "${columns[@]}"; do
        found=$(cat "$out/$bug.$column")
        row="$row $found |"
        [ "$(cat "$out/$bug.all")" != - ] || [ "$found" = - ] || hidden=$((hidden + 1))
    done
    echo "$row"
done
[ "$hidden" = 0 ]
