#!/usr/bin/env bash
# Measures, in a fresh clone and one after the other, the first verdict, the tests and the release build. Then prints the
# size of the program, and the lines of source and the packages of each crate. The figures are in docs/figures.md.
# usage: ci/bench/build.sh [COMMIT]      (default HEAD)
set -euo pipefail
cd "$(dirname "$0")/../.."
unset RUSTFLAGS CARGO_TARGET_DIR CARGO_INCREMENTAL
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
git clone --quiet . "$place"
cd "$place"
git checkout --quiet "${1:-HEAD}"

timed() {
    local TIMEFORMAT="$*: %0U s user, %0S s system, %0R s elapsed"
    time "$@" >/dev/null 2>&1
}

timed cargo run -- simulate
timed cargo test --workspace --no-run
timed cargo test --workspace
timed cargo build --release
printf '%-28s %s MB\n' program $(($(stat -c %s target/release/tribunal) / 1000000))
cargo metadata --no-deps --format-version 1 | tr '{' '\n' | grep -o '"manifest_path":"[^"]*' | cut -d'"' -f4 | while read -r manifest; do
    crate=$(sed -n 's/^name = "\(.*\)"/\1/p' "$manifest" | head -1)
    lines=$(find "$(dirname "$manifest")/src" -name '*.rs' -exec cat {} + | wc -l)
    packages=$(cargo tree --package "$crate" --edges normal --prefix none | cut -d' ' -f1,2 | sort -u | wc -l)
    printf '%-28s %s lines, %s packages\n' "$crate" "$lines" "$packages"
done
