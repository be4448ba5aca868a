#!/usr/bin/env bash
# Installs the committed sources outside the checkout, with cargo from a Git URL and with pip, and runs a simulation and
# an audit with each. packages.sh does so with the output of `cargo package`. The builds are not optimised.
# usage: ci/release/installs.sh [git|pip]...      (default: both)
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# -gt 0 ] || set -- git pip
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
unset RUSTFLAGS
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$root/target/packages}
url=file://$root commit=$(git -C "$root" rev-parse HEAD)

for way; do
    case $way in
    git) cargo install --debug --quiet --locked --root git --git "$url" --rev "$commit" tribunal ;;
    pip)
        python3 -m venv pip
        MATURIN_PEP517_ARGS='--profile dev' pip/bin/pip install --quiet "git+$url@$commit"
        ;;
    esac
    "$way/bin/tribunal" simulate --seeds 0..5 --quiet
    "$way/bin/tribunal" init python "$way/project" >/dev/null
    "$way/bin/tribunal" audit "$way/project/subject.toml" --faults kill --time-limit 5 --quiet
done
