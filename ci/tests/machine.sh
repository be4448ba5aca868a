#!/usr/bin/env bash
# Audits must find the planted bugs that need a half-open connection, a drifting clock, or a thread that is held after
# an unlock, and must not accuse the correct servers.
# usage: ci/tests/machine.sh path/to/tribunal [short]      (short: only the first two bugs)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "${1:?path to the tribunal binary}")
here=$(dirname "$(realpath "$0")")/machine
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
cd "$out"
# The shim of a version manager would start dozens of processes at each restart.
PATH=$(dirname "$(python3 -c 'import sys; print(sys.executable)')"):$PATH

fail() {
    cat log
    echo "CANARY: $*"
    exit 1
}
audit() { "$tribunal" audit "$@" --virtual-time >log 2>&1; }
stream=("$here/stream.toml" --time-limit 4 --rate 20)
lease=(--faults partition --time-limit 8)
term=("$here/term.toml" --set "server=$out/term" --faults pause --time-limit 4 --without depth)

must_find() { # a bug, then a subject and flags
    audit "${@:2}" --set "bug=$1" --runs 300 --expect invalid || fail "planted bug $1 was not found"
    echo "found $1 in run $(grep --count '"event":"run"' target/tribunal/latest/events.jsonl)"
    cp log report
    # A replay that differs from the recorded run exits with 3.
    exits 1 "$tribunal" replay >log 2>&1 || fail "the failure of $1 does not replay"
}
must_find half-open "${stream[@]}" --faults disk --shrink off
must_find no-margin "$here/lease.toml" "${lease[@]}" --shrink off
[ "${2:-}" != short ] || exit 0

command -v go >/dev/null || unavailable "Go is not installed; run ci/install.sh go"
CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o term "$here/term.go"
must_find stale-set "${term[@]}" --shrink-runs 40
window=$(awk '/The race begins/, /The race ends/ { print NR }' "$here/term.go" | paste --serial --delimiters '|')
mv report log
grep --extended-regexp "hold a thread .*propose \(term.go:($window)\)" log || fail "the report does not name the race"

must_pass() { # a description, then a subject and flags
    audit "${@:2}" --shrink off || fail "$1 is not valid"
    echo "$1 is valid"
}
must_pass "a stream with keepalives" "${stream[@]}" --runs 12
must_pass "a stream without keepalives or power failures" "${stream[@]}" --set bug=half-open --faults kill --runs 6
must_pass "a lease with a margin" "$here/lease.toml" "${lease[@]}" --runs 12
sed "/^drift_percent/d; s|{here}|$here|" "$here/lease.toml" >exact.toml
must_pass "a lease without a margin or drift" exact.toml "${lease[@]}" --set bug=no-margin --runs 6
must_pass "a leader that checks again" "${term[@]}" --runs 30
