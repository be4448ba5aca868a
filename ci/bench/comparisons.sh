#!/usr/bin/env bash
# What does a first test cost? For five examples of harness/examples/library, and for the same with other libraries
# (ci/bench/comparisons), prints the lines of code, the processor time of a build from nothing, and the time that the tests take.
# Then it times the exploration of ABD beside stateright's own example.
# usage: ci/bench/comparisons.sh [abd|check]      (abd: only that; check: only clippy)
set -euo pipefail
cd "$(dirname "$0")/../.."
export RUSTFLAGS='--cfg madsim' CARGO_INCREMENTAL=0
library=harness/examples/library others=ci/bench/comparisons place=$PWD/target/comparisons
mkdir -p "$place"

lines() { cat "$@" | grep -cvE '^\s*(//|$)'; }

# cost CARGO-ARGUMENTS...: prints the minutes of processor time for the build, and the seconds of the tests.
cost() {
    export CARGO_TARGET_DIR=$place/cold
    rm -rf "$CARGO_TARGET_DIR"
    local built tested
    built=$( { TIMEFORMAT='%U %S'; time cargo test --quiet --lib --no-run "$@" >"$place/log" 2>&1; } 2>&1) ||
        { cat "$place/log" >&2; exit 1; }
    tested=$( { TIMEFORMAT=%R; time cargo test --quiet --lib "$@" >"$place/log" 2>&1; } 2>&1) ||
        { cat "$place/log" >&2; exit 1; }
    awk '{ printf "%5.2f min %6.1f s", ($1 + $2) / 60, $3 }' <<<"$built $tested"
}

# row PACKAGE FEATURE PEER OUR-LINES THEIR-LINES
row() {
    local ours theirs
    ours=$(cost --manifest-path "$library/Cargo.toml" --package "$1")
    theirs=$(cost --manifest-path "$others/Cargo.toml" --features "$2")
    printf '%-12s %4d lines %s   %-13s %4d lines %s\n' "$2" "$4" "$ours" "$3" "$5" "$theirs"
}

if [ $# = 0 ]; then
    row recorder cache porcupine-rs "$(lines $library/recorder/src/cache.rs)" "$(lines $others/src/cache.rs)"
    row viewstamped viewstamped stateright "$(lines $library/viewstamped/src/*)" "$(lines $others/src/viewstamped.rs)"
    row crdt crdt stateright "$(lines $library/crdt/src/*)" "$(lines $others/src/crdt.rs)"
    row async-kv async-kv turmoil "$(lines $library/async-kv/src/*)" "$(lines $others/src/async_kv.rs)"
    row sans-io sans-io stateright "$(lines $library/sans-io/src/*)" \
        "$(lines $others/src/sans_io.rs $library/sans-io/src/register.rs)"
    rm -rf "$place/cold"
fi

# stateright's example, without its comment at the top, its test and its command line.
package=$(cargo metadata --quiet --format-version 1 --all-features --manifest-path "$others/Cargo.toml" |
    jq --raw-output '.packages[] | select(.name == "stateright") | .manifest_path')
export STATERIGHT_EXAMPLE=$place/example.rs
sed '/^\/\/!/d; /^#\[cfg(test)\]/,$d' "$(dirname "$package")/examples/linearizable-register.rs" >"$STATERIGHT_EXAMPLE"
export CARGO_TARGET_DIR=$PWD/target CARGO_PROFILE_DEV_DEBUG=false
if [ "${1:-}" = check ]; then
    cargo clippy --quiet --locked --all-targets --all-features --manifest-path "$others/Cargo.toml" -- -D warnings
else
    CARGO_PROFILE_DEV_OPT_LEVEL=1 cargo run --quiet --features abd --manifest-path "$others/Cargo.toml"
fi
