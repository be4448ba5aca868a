#!/usr/bin/env bash
# Servers in C, Python and Go must pass a run with faults, which must then replay identically three times. The runs are
# short enough for an emulator.
# usage: ci/tests/replays.sh path/to/tribunal [c|python|etcd]...
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "${1:?path to the tribunal binary}")
shift
[ $# -gt 0 ] || set -- c python etcd
top=$(realpath "$(dirname "$0")/../..")
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT
cd "$out"

for server; do
    case $server in
    c)
        cp "$top/harness/tests/it/passes/store.toml" .
        cc -pthread -o store "$top/harness/tests/it/passes/store.c"
        flags=(store.toml --set 'how=pwrite,fsync' --faults 'kill,pause,disk,clock' --time-limit 4)
        ;;
    python)
        quietly "$tribunal" init python python
        flags=(python/subject.toml --keys 2 --faults 'pause,partition' --time-limit 3)
        ;;
    etcd) flags=(etcd --workload register --faults 'kill,partition' --time-limit 5) ;;
    *) echo "unknown server '$server'" >&2 && exit 64 ;;
    esac

    "$tribunal" audit "${flags[@]}" --virtual-time --seed 1 --clients 2 --rate 20
    run=$(realpath target/tribunal/latest/nodes/1)
    # A replay that differs exits with 3.
    for _ in 1 2 3; do "$tribunal" replay "$run" | grep identical; done
done
