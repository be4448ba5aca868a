#!/usr/bin/env bash
# What is too long for every push: many seeds, every planted bug from the command line, the whole grid of explorations,
# failures brought to the shortest trace, benchmarks (some beside checkers of others), memory over 100,000 runs, a
# minute of real processes, audits of real servers and of nodes behind ssh, libraries of others, histories in columns,
# the slow cells of the fault matrix, and the supply chain.
# usage: ci/nightly.sh [SEEDS]      (default 100000)
set -euo pipefail
cd "$(dirname "$0")/.."
unset RUSTFLAGS
seeds=${1:-100000}

step() { printf '\n== %s\n' "$*"; "$@"; }

step ci/install.sh tools linters
matrix=(matrix:: --ignored --test-threads 1) # cells in real time must not disturb each other
if [ ! -w /dev/fuse ]; then
    echo "warning: without /dev/fuse, the fault matrix leaves out disk faults in real time"
    matrix+=(--skip with_fuse)
fi
step cargo test --quiet -p tribunal --test it -- "${matrix[@]}"
step cargo build --release --quiet
step target/release/tribunal simulate --workload register,kv,append --seeds "0..$seeds"
step target/release/tribunal simulate --workload any --seeds "0..$((seeds / 10))"
step target/release/tribunal bugs
step target/release/tribunal spread --quiet --nodes 8,16,64 --trials 100
step ci/bench/learning.sh
step target/release/tribunal bugs --by searches --quiet || true # a score, not a test
step ci/tests/exploration.sh target/release/tribunal
step ci/tests/long-searches.sh target/release/tribunal
step target/release/tribunal explore all --grid --time 30m --threads 2
step ci/tests/reductions.sh target/release/tribunal
step ci/bench/shortest.sh
step target/release/tribunal simulate --runtime live --nodes 3 --nemesis kill --live-time 60s
step target/release/tribunal simulate --runtime live --nodes 3 --nemesis kill --live-time 60s --bugs CL5 --expect invalid
step env PROPTEST_RNG_SEED="$(date +%Y%m%d)" cargo test --quiet -p tribunal-histories
step env PROPTEST_RNG_SEED="$(date +%Y%m%d)" HISTORIES=100000 TRANSACTIONS=1000000 cargo test --quiet -p tribunal-checkers
step cargo test --quiet -p tribunal-exploration -- --include-ignored
step cargo build --release --quiet --example maelstrom
step ci/bench/audit.sh
step ci/servers.sh
step ci/bench/search.sh target/release/tribunal canary
step ci/tests/slurm.sh target/release/tribunal
step ci/tests/hosts.sh
step ci/tests/libraries.sh
step ci/tests/axum.sh
step ci/release/packages.sh
step ci/release/recipes.sh
step ci/release/installs.sh
step ci/tests/scaffolds.sh target/release/tribunal
step ci/bench/comparisons.sh
step env -C harness/examples/library cargo test --quiet -p cached
step ci/tests/columns.sh
step cargo bench -p tribunal-histories --bench reading
step cargo bench -p tribunal-exploration --bench exploration
step cargo clippy --quiet --locked --all-targets --manifest-path ci/bench/peers/Cargo.toml -- -D warnings
step ci/bench/linearizability.sh
step ci/bench/transactions.sh
step ci/bench/lengths.sh
step ci/bench/answered.sh 7
step ci/bench/bursts.py "$(date +%Y%m%d)"
step ci/bench/ablation.py
step ci/tests/specifications.sh
step cargo bench -p tribunal --bench throughput
step cargo bench -p tribunal --bench memory
command -v cargo-deny >/dev/null || step cargo install --locked cargo-deny
step cargo deny check
