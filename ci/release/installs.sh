#!/usr/bin/env bash
# Installs the committed sources outside the checkout, with cargo from a Git URL and with pip, and runs smoke.sh
# with each. packages.sh does so with the output of `cargo package`. The builds are not optimised.
# usage: ci/release/installs.sh [git|pip]...      (default: both)
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# -gt 0 ] || set -- git pip
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
unset RUSTFLAGS
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$root/target/outside}
url=file://$root commit=$(git -C "$root" rev-parse HEAD)

for way; do
    case $way in
    git) cargo install --debug --quiet --locked --root git --git "$url" --rev "$commit" tribunal ;;
    pip)
        python3 -m venv pip
        MATURIN_PEP517_ARGS='--profile dev' pip/bin/pip install --quiet "git+$url@$commit"
        ;;
    esac
    "$root/ci/release/smoke.sh" "$way/bin/tribunal"
done
