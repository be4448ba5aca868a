#!/usr/bin/env bash
# Builds the Python wheel. With a BINARY, packs that instead of compiling one, which takes seconds.
# usage: ci/release/wheel.sh DIRECTORY [BINARY]
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
directory=$(cd "$1" && pwd)
"$root/ci/install.sh" maturin

if [ $# = 2 ]; then
    # maturin cannot share the build of `cargo test`, whose dependencies have more features.
    TRIBUNAL_BINARY=$(cd "$(dirname "$2")" && pwd)/$(basename "$2")
    export TRIBUNAL_BINARY CARGO=$root/ci/release/prebuilt-cargo.sh
fi
cd "$root"
target/tools/maturin/bin/maturin build --profile dist --out "$directory"
