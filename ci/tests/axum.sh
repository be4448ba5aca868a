#!/usr/bin/env bash
# Audits harness/examples/axum-store from its own tests, without the flags of this workspace: each planted bug must be
# found, and the correct version must pass.
# usage: ci/tests/axum.sh [TEST...]
set -euo pipefail
cd "$(dirname "$0")/../../harness/examples/axum-store"
export RUSTFLAGS="" TRIBUNAL_REGRESSIONS=off CARGO_TARGET_DIR=$PWD/../../../target/outside
cargo test --locked --quiet --test linearizable -- "$@"
