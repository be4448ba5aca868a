#!/usr/bin/env bash
# The recipes of docs/guides/ci.md, step by step: a release is installed into an empty folder as the action does it, and ends
# green where nothing is wrong and red where something is, with the files that a pipeline shows.
# usage: ci/release/recipes.sh DIRECTORY      (the output of ci/release.sh)
set -euo pipefail
archives=$(realpath "$1")
cd "$(dirname "$0")/../.."
root=$PWD
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
ci/install.sh redis
mkdir "$folder/releases"
ln -s "$archives" "$folder/releases/v0"
tribunal=$(VERSION=v0 RELEASES="file://$folder/releases" ci/action/install.sh "$folder/bin")/tribunal
# The shim of a version manager would start dozens of processes for each node.
PATH=$(dirname "$(python3 -c 'import sys; print(sys.executable)')"):$PATH
mkdir "$folder/job"
cd "$folder/job"

# Two uses of the action in a job have artifacts of their own.
uses=$(for _ in 1 2; do RUNNER_TEMP=$folder "$root/ci/action/artifact.sh" tribunal-test-0; done)
[ "$uses" = $'tribunal-test-0\ntribunal-test-0-2' ]

# GitLab's template finds the installer beside the releases.
address=$(sed -n 's/.*--output install.sh //p' "$root/ci/gitlab.yml")
address=$(RELEASES=https://github.com/OWNER/tribunal/releases/download VERSION=v0 bash -c "echo $address")
[ "$address" = https://github.com/OWNER/tribunal/raw/v0/ci/action/install.sh ]

# run EXIT_CODE ARGUMENTS…
run() {
    local expected=$1 code=0
    shift
    GITHUB_ACTIONS=true GITHUB_STEP_SUMMARY=summary.md "$tribunal" "$@" >answer 2>notes || code=$?
    echo "tribunal $*: $code"
    [ "$code" = "$expected" ] || { cat notes answer; exit 1; }
    for file in index.html junit.xml; do [ -s "target/tribunal/latest/$file" ]; done
    [ -s summary.md ]
    rm summary.md
    [ "$expected" = 0 ] || grep -q '^::error ' notes
}

run 0 simulate raft --seeds 0..50
run 1 simulate raft --seeds 0..50 --bugs RD1
python=$root/harness/examples/maelstrom/python
run 0 audit maelstrom --workload lin-kv --seeds 0..5 -- python3 "$python/lin_kv.py"
sed 's/"messages": messages})/"messages": []})/' "$python/broadcast.py" >forgets.py
cp "$python/maelstrom.py" .
run 1 audit maelstrom --workload broadcast --seeds 0..5 --shrink off -- python3 forgets.py
run 0 audit redis/one-primary --faults none --time-limit 3
run 1 audit redis/in-memory --faults kill --time-limit 5 --shrink off
