#!/usr/bin/env bash
# Updates the lock files of the packages outside the workspace, as far as changes to the manifests require.
# usage: ci/locks.sh [--locked]      (--locked: fail instead of changing one)
set -euo pipefail
cd "$(dirname "$0")/.."
git ls-files '*/Cargo.lock' | while read -r lock; do
    cargo update --workspace --quiet --manifest-path "${lock%.lock}.toml" "$@"
done
