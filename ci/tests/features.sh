#!/usr/bin/env bash
# Checks which dependencies each feature brings, and that the binary and the tests share one build. Compiles nothing.
# usage: ci/tests/features.sh [--build]      (--build: also checks each feature, and the errors of a build without it)
set -euo pipefail
cd "$(dirname "$0")/../.."
. ci/lib.sh
only=(--locked --quiet --package tribunal --no-default-features --features)

fail() {
    echo "FEATURES: $*" >&2
    exit 1
}

# brings FEATURE PACKAGES: of the large optional packages, the feature must bring exactly these.
brings() {
    local found
    found=$(cargo tree "${only[@]}" "$1" --edges no-dev --prefix none |
        awk '$1 ~ /^(aws-sigv4|fuser|rustls|sqlx|timely|tribunal-workspace-hack)$/ { print $1 }' | sort -u | xargs)
    [ "$found" = "$2" ] || fail "'$1' brings '$found' instead of '$2'"
}
brings audit-core ''
brings databases 'aws-sigv4 rustls sqlx'
brings fuse fuser
brings workers timely
for feature in default cli audit; do brings $feature 'aws-sigv4 fuser rustls sqlx timely'; done

# Lists what a Cargo command would compile. The unit graph is unstable.
units() {
    RUSTC_BOOTSTRAP=1 cargo "$@" --locked --quiet --unit-graph -Z unstable-options |
        jq --compact-output '.units[] | [.pkg_id, .target.name, .features, .profile.opt_level]' | sort -u
}
of_binary=$(units build --profile test --bin tribunal)
of_tests=$(units test --workspace)
unshared=$(comm -23 <(echo "$of_binary") <(echo "$of_tests"))
[ -z "$unshared" ] || fail "the tests build these with more features; add those to ci/workspace-hack:"$'\n'"$unshared"

[ "${1:-}" = --build ] || exit 0
for feature in audit-core databases fuse workers; do cargo clippy "${only[@]}" $feature -- -D warnings; done

out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
cargo build "${only[@]}" audit-core
cp "${CARGO_TARGET_DIR:-target}/debug/tribunal" harness/tests/it/passes/store.{c,toml} "$out"
cd "$out"
cc -pthread -o store store.c

# needs FEATURE ARGUMENT...: the command must be refused, with the name of the feature.
needs() {
    exits '64|65|69' ./tribunal "${@:2}" 2>log && grep -qF "\`$1\`" log && return
    fail "'${*:2}' does not ask for $1: $(cat log)"
}
disk_audit=(audit store.toml --faults disk:lose --seeds 0..3 --time-limit 2 --clients 2 --set how=pwrite)
needs databases audit postgres/repeatable-read
needs workers explore paxos --worker 0 --peers 127.0.0.1:7400
needs fuse "${disk_audit[@]}" --real-time
quietly exits 1 ./tribunal "${disk_audit[@]}" --virtual-time --shrink off
