#!/usr/bin/env bash
# Under ci/seccomp.json, an audit must have virtual time and catch a missing sync. Without what the profile adds, Tribunal
# must say what is refused. `doctor` has no JSON output, so this test also covers its messages.
# usage: ci/tests/container.sh path/to/tribunal
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
top=$(realpath "$(dirname "$0")/../..")
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
cp "${1:?path to the tribunal binary}" "$out/tribunal"
cd "$out"
cp "$top/harness/tests/it/passes/store.toml" .
cc -pthread -o store "$top/harness/tests/it/passes/store.c"
chmod -R a+rwX .

confined() { env -i HOME="$out" PATH=/usr/bin:/bin "$top/ci/tests/confine.py" "$@" >log 2>&1; }
fail() {
    cat log
    echo "CONTAINER: $*"
    exit 1
}
says() { for text; do grep -qF -- "$text" log || fail "no line has: $text"; done; }

audit=(./tribunal audit store.toml --virtual-time --faults disk:lose --seeds 0..3 --time-limit 2 --clients 2 --jobs 1)
confined "${audit[@]}" --set how=pwrite,fsync || fail "the correct store is not valid"
exits 1 confined env TRIBUNAL_LOG=supervisor=debug "${audit[@]}" --set how=pwrite || fail "the missing sync was not found"
says 'restore a snapshot'
exits 1 confined ./tribunal replay || fail "the failure does not replay"

for call in mount mount_setattr personality sethostname umount2 unshare; do
    exits 69 confined --without $call ./tribunal world || fail "the profile does not need $call"
    says seccomp.json
done
confined --default ./tribunal doctor
says '! virtual time     unavailable' 'unshare, mount, mount_setattr, umount2, kcmp, setns, pidfd_getfd' seccomp.json
confined --without kcmp --without pidfd_getfd ./tribunal doctor
says 'available, with limits' 'no snapshots' sendfile seccomp.json
echo "the profile suffices, and the missing sync was found, shrunk and replayed"
