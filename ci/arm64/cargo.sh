#!/usr/bin/env bash
# Runs cargo for arm64, after setup.sh. Programs and tests run in the emulated machine.
# usage: ci/arm64/cargo.sh build|clippy|run|test [ARGUMENT...]
set -euo pipefail
. "$(dirname "$0")/lib.sh"
export RUSTC=$ARM64/host/usr/bin/rustc RUSTDOC=$ARM64/host/usr/bin/rustdoc CARGO_TARGET_DIR=$ARM64/build
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=$top/ci/arm64/run.sh

cargo=cargo
[ "$1" != clippy ] || cargo=$ARM64/host/usr/bin/cargo-clippy

# An audit spends most of its time in these two crates.
unpacked "$cargo" "$1" --target aarch64-unknown-linux-gnu \
    --config profile.dev.debug-assertions=false --config profile.test.debug-assertions=false \
    --config profile.dev.package.tribunal-virtual-time.opt-level=1 --config profile.dev.package.serde_json.opt-level=1 "${@:2}"
