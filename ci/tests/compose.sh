#!/usr/bin/env bash
# Builds the image of harness/examples/compose, and audits it as a user other than root. The planted bug must be found,
# shrunk and replayed, and the correct version must pass.
# usage: ci/tests/compose.sh path/to/tribunal
set -euo pipefail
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
run audit compose.yaml "${flags[@]}" --set BUG=1 --budget 2m --shrink-budget 20s --expect invalid || fail "the bug was not found"
grep -q "assertion failed: each place is free or has a job" log || fail "another failure was found"
grep -q "nodes/.*-smaller" log || fail "the failure was not shrunk"
seed=$(grep -o -m 1 'reproduce.*--seed [0-9]*' log | grep -o '[0-9]*$')
cat log

# A replay unpacks the image again.
rm -r .cache
run replay target/tribunal/latest || true
grep -q identical log || fail "the failure does not replay"

run audit compose.yaml "${flags[@]}" --seed "$seed" --accept-untested faults,operations || fail "the correct broker is not valid"
grep -q "a worker gets a job *held" log || fail "the Python SDK was not heard"
echo "the bug was found in seed $seed, shrunk and replayed"
