#!/usr/bin/env bash
# Consensus libraries that others wrote, in process: builds harness/libraries and the old releases beside it, and runs
# each with what is expected of it. Every expected failure has a control that passes
# under the same faults.
# usage: ci/tests/libraries.sh [SEEDS [PROFILE]]      (default: 1000 seeds for most controls, and release)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
cd "$(dirname "$0")/../.."
unset RUSTFLAGS
count=${1:-1000} profile=${2:-release}
seeds=0..$count some=0..$((count / 3))
target=${CARGO_TARGET_DIR:-$PWD/target}

# The two workspaces share their build of Tribunal, as long as their lock files agree on its dependencies.
for workspace in harness/libraries harness/libraries/omnipaxos-0.2.3; do
    cargo build --profile "$profile" --workspace --quiet --locked --target-dir "$target" --manifest-path $workspace/Cargo.toml
done

failed=()
# expect VERDICT PROGRAM ARGUMENT...
expect() {
    echo "$*"
    quietly "$target/${profile/dev/debug}/$2" simulate "${@:3}" --expect "$1" || failed+=("$*")
}
valid() { expect valid "$@"; }
invalid() { expect invalid "$@"; }
libraries=tribunal-libraries

# The current releases, and misuses of them that must be found.
valid $libraries raft-rs-0.7.0 --seeds "$seeds"
valid $libraries raft-rs-0.7.0 --set follower_reads=true --set reads=safe --seeds "$some"
invalid $libraries raft-rs-0.7.0 --bugs LR1 --seeds 0..50
invalid $libraries raft-rs-0.7.0 --bugs LR2 --seeds 0..50
valid $libraries omnipaxos-0.2.4-without-snapshots --seeds "$seeds"
invalid $libraries omnipaxos-0.2.4-without-snapshots --bugs LO1 --seeds 0..50
invalid $libraries omnipaxos-0.2.4-without-snapshots --bugs LO2 --seeds 0..50

# What was found in them: docs/findings.md.
invalid $libraries omnipaxos-0.2.4 --seeds 0..50
invalid $libraries raft-rs-0.7.0 --set shows_next_index=true --seeds 0..50

# raft-rs 0.4.3: Ready.must_sync is false though there are entries. Controls: not to trust it, and a later release.
invalid $libraries raft-rs-0.4.3 --seeds 0..100
valid $libraries raft-rs-0.4.3 --set trusts_must_sync=false --seeds "$seeds"
valid $libraries raft-rs-0.6.0 --seeds "$some"

# raft-rs 0.4.3: lease reads without check_quorum. Later releases refuse that; with check_quorum they are right.
lease=(--faults "packet,partition,kill" --schedule latency --set reads=lease)
invalid $libraries raft-rs-0.4.3 "${lease[@]}" --set check_quorum=false --set trusts_must_sync=false --seeds 0..100
valid $libraries raft-rs-0.7.0 "${lease[@]}" --set check_quorum=true --seeds "$seeds"

# openraft 0.9.24: an entry is acknowledged without a quorum (#1802).
quorum=(--nodes 7 --faults "partition,packet" --rate 1000 --clients 20 --ops 400)
invalid tribunal-openraft-0-9-24 openraft-0.9.24 "${quorum[@]}" --seeds 0..50
valid tribunal-openraft openraft-0.9.25 "${quorum[@]}" --seeds "0..$((count / 10))"

# openraft under all faults, on disks that take up to 100 ms too, and a storage that does not keep the committed index,
# which its documentation leaves open: a leader that comes back leads on and reads what is old (#1511). Control: the same
# with reads through the log.
valid tribunal-openraft openraft-0.9.25 --seeds "$seeds"
valid tribunal-openraft openraft-0.9.25 --set 'sync_us=[100,100000]' --seeds "$seeds"
invalid tribunal-openraft openraft-0.9.25 --bugs OF1 --seeds 0..50
forgetful=(--set saves_committed=false)
invalid tribunal-openraft openraft-0.9.25 "${forgetful[@]}" --set reads_by_index=true --seeds 0..100
valid tribunal-openraft openraft-0.9.25 "${forgetful[@]}" --set reads_by_index=false --seeds "$some"

# omnipaxos 0.2.3: the decided index falls when a leader is behind. Control: the next release, which mends that and
# nothing else.
invalid tribunal-omnipaxos-0-2-3 omnipaxos-0.2.3-without-snapshots --seeds 0..100

[ ${#failed[@]} = 0 ] || { printf 'not as expected: %s\n' "${failed[@]}"; exit 1; }
