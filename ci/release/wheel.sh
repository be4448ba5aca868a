#!/usr/bin/env bash
# Packs a binary and the Python package into a wheel, without compiling.
# usage: ci/release/wheel.sh DIRECTORY BINARY [MATURIN-FLAG...]
set -euo pipefail
mkdir -p "$1"
directory=$(realpath "$1") binary=$(realpath "$2")
cd "$(dirname "$0")/../.."
ci/install.sh maturin

# The file must have the name of the installed program.
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp "$binary" "$copy/tribunal"
TRIBUNAL_BINARY=$copy/tribunal CARGO=$PWD/ci/release/prebuilt-cargo.sh \
    target/tools/maturin/bin/maturin build --out "$directory" "${@:3}"
