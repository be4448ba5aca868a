#!/usr/bin/env bash
# No reduction may hide a planted bug. Searches for each bug that exploration finds with all reductions, without each one,
# and with none, and prints the violated property. A dash means that a search reached its limit, or ten CPU-seconds.
# usage: ci/tests/reductions.sh TRIBUNAL [N]      (only each Nth bug; 1 by default)
set -euo pipefail
tribunal=$1
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
columns=(all -nodes -absorb -moot -inert -history none)

# search TRIBUNAL FOLDER BUG REDUCTIONS: writes the violated property or a dash to a file.
search() {
    local result=$2/$3.$4 code=0
    { (ulimit -t 10 && exec "$1" bugs "$3" --method exploration --reduce="$4" --message-format json \
        --out-dir "$result.runs") >"$result.json" || code=$?; } 2>"$result.log"
    case $code in
    0) jq --raw-output --exit-status '.attempts[0].found.violated' "$result.json" >"$result" ;;
    1 | 137) echo - >"$result" ;;
    *) cat "$result.log" && echo "$3 with $4: exit code $code" && return 1 ;;
    esac
}
export -f search

bugs=$("$tribunal" list bugs --message-format json |
    jq --raw-output --slurp "map(select(.explored_by).id) | .[range(0; length; ${2:-1})]")
[ -n "$bugs" ] || { echo "no bug is listed as found by exploration"; exit 1; }
for bug in $bugs; do
    for column in "${columns[@]}"; do echo "$bug $column"; done
done | xargs -P "$(nproc)" -n 2 bash -c 'search "$@"' - "$tribunal" "$out"

row() { printf '%-16s' "$@" && echo; }
row bug "${columns[@]}"
missed=()
for bug in $bugs; do
    mapfile -t found < <(cat "${columns[@]/#/$out/$bug.}")
    row "$bug" "${found[@]}"
    [ "${found[0]}" != - ] || missed+=("$bug")
done
[ ${#missed[@]} = 0 ] || { echo "missed with all reductions: ${missed[*]}"; exit 1; }
