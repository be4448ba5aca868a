#!/usr/bin/env bash
# Counts the runs that searches need for a bug behind three rare conditions, if the first two have `Sometimes`
# assertions, ordinary log lines or nothing, and with feedback switched off. The program is
# harness/examples/compose/broker/src/bin/stages.rs.
# usage: [ARMS="sometimes log none off"] ci/bench/sometimes.sh path/to/tribunal [SEARCHES [BUDGET]]
set -euo pipefail
tribunal=$(realpath "${1:?path to the tribunal binary}")
top=$(realpath "$(dirname "$0")/../..")
target=${BROKER_TARGET_DIR:-$top/target/broker}
(cd "$top/harness/examples/compose/broker" && RUSTFLAGS="" cargo build --quiet --target-dir "$target")

out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
cd "$out"
for library in $(ldd "$target/debug/stages" | grep -o '/[^ ]*'); do install -D "$library" "root$library"; done
cp "$target/debug/stages" root
cat >subject.toml <<END
parameters.hints = "none"
[group.stages]
image = "{here}/root"
command = ["/stages", "{hints}"]
END

for search in $(seq "${2:-10}"); do
    for arm in ${ARMS:-sometimes log none off}; do
        flags=(--set "hints=$arm")
        [ "$arm" != off ] || flags=(--without feedback)
        "$tribunal" audit subject.toml "${flags[@]}" --virtual-time --faults none --time-limit 10 --shrink off \
            --seeds "${search}0000.." --budget "${3:-10m}" --expect invalid --message-format json --jobs 1 --quiet >log &&
            result=found || result=missed
        echo "search $search, $arm: $result in $(jq '.conclusion.totals.runs // empty' log) runs"
        rm -rf target
    done
done
