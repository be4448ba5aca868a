#!/usr/bin/env bash
# How long a build takes, and what is built: in a fresh clone, the time to the first verdict and to one on a change of Raft,
# with and without optimising; the size of the program; lines of source and packages for each crate. The figures are in
# docs/speed.md.
# usage: ci/bench/build.sh [COMMIT]      (default HEAD)
set -euo pipefail
cd "$(dirname "$0")/../.."
unset RUSTFLAGS CARGO_TARGET_DIR
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
git clone --quiet . "$place"
cd "$place"
git checkout --quiet "${1:-HEAD}"

timed() {
    local start=$SECONDS
    "${@:2}" >/dev/null 2>&1
    printf '%-28s %s s\n' "$1" $((SECONDS - start))
}

changed() { sed -i '0,/^    fn /s//    #[inline(never)]\n    fn /' protocols/src/raft/mod.rs; }

timed 'optimised: first verdict' cargo run --release -- simulate
printf '%-28s %s MB\n' program $(($(stat -c %s target/release/tribunal) / 1000000))
changed
timed 'optimised: on a change' cargo run --release -- simulate
timed 'first verdict' cargo run -- simulate
changed
timed 'on a change' cargo run -- simulate
git checkout --quiet .
cargo metadata --no-deps --format-version 1 | tr '{' '\n' | grep -o '"manifest_path":"[^"]*' | cut -d'"' -f4 | while read -r manifest; do
    crate=$(sed -n 's/^name = "\(.*\)"/\1/p' "$manifest" | head -1)
    lines=$(find "$(dirname "$manifest")/src" -name '*.rs' -exec cat {} + | wc -l)
    packages=$(cargo tree --package "$crate" --edges normal --prefix none | cut -d' ' -f1,2 | sort -u | wc -l)
    printf '%-28s %s lines, %s packages\n' "$crate" "$lines" "$packages"
done
