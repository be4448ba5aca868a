#!/usr/bin/env bash
# Builds the image of harness/examples/compose, and audits it as a user other than root. The planted bug must be found,
# shrunk and replayed, and the correct version must pass.
# usage: ci/tests/compose.sh path/to/tribunal
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "${1:?path to the tribunal binary}")
top=$(realpath "$(dirname "$0")/../..")
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

example=$top/harness/examples/compose
RUSTFLAGS="" CARGO_TARGET_DIR=${BROKER_TARGET_DIR:-$top/target/broker} "$example/build-image.py"
cp -r "$tribunal" "$example"/{compose.yaml,images,tests} "$out"
cd "$out"
mkdir bin && cp /bin/true bin

as_user=()
if [ "$(id -u)" = 0 ]; then
    chown -R 65534:65534 .
    as_user=(setpriv --reuid 65534 --regid 65534 --clear-groups)
fi
# This PATH shows that no container engine is used.
run() { "${as_user[@]}" env -i HOME="$out" PATH="$out/bin" "./$(basename "$tribunal")" "$@" >log 2>&1; }
fail() {
    cat log
    echo "CANARY: $*"
    exit 1
}

flags=(--virtual-time --time-limit 5 --jobs 1)
run audit compose.yaml "${flags[@]}" --set BUG=1 --runs 200 --shrink-runs 10 --expect invalid || fail "the bug was not found"
verdict=target/tribunal/latest/verdict.json
holds '.findings[0].violated == "assertion: each place is free or has a job"' $verdict || fail "another failure was found"
seed=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["findings"][0]["seed"])' <$verdict) # jq would round it
[ -d "target/tribunal/latest/nodes/$seed-smaller" ] || fail "the failure was not shrunk"

# A replay unpacks the image again. If it differs from the recorded run, it exits with 3.
rm -r .cache
exits 1 run replay target/tribunal/latest || fail "the failure does not replay"

run audit compose.yaml "${flags[@]}" --seed "$seed" --accept-untested faults,operations || fail "the correct broker is not valid"
holds '.conclusion.assertions[] | .message == "a worker gets a job" and .held.runs > 0' $verdict ||
    fail "the Python SDK was not heard"
echo "the bug was found in seed $seed, shrunk and replayed"
