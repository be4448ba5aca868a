#!/usr/bin/env bash
# Checks the workflows that `tribunal init` and `tribunal campaign plan` write, with actionlint.
# usage: ci/tests/workflows.sh TRIBUNAL
set -euo pipefail
tribunal=$(realpath "$1")
root=$(realpath "$(dirname "$0")/../..")
"$root/ci/install.sh" actionlint
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

for language in go java python rust; do "$tribunal" init "$language" "$language" >/dev/null; done
"$tribunal" campaign plan campaign --shards 4 -- simulate --seeds 0..100 >/dev/null
"$root/target/tools/actionlint/bin/actionlint" ./*/.github/workflows/*.yml campaign/github.yml
