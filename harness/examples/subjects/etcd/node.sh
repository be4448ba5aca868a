#!/usr/bin/env bash
# A member of etcd, with its data in the current folder. One that lost its disk takes its old self out of the cluster, and
# joins it again as another.
# usage: node.sh OTHERS ARGUMENTS…      (OTHERS: the other members, HOST:PORT,HOST:PORT,…)
set -euo pipefail
others=$1
shift
if [ -e replaced ]; then
    set -- "$@" --initial-cluster-state existing
    if [ ! -e etcd/member/wal ]; then
        here=$(dirname "$(realpath "$0")")
        members=$(PYTHONPATH=$here/.. python3 "$here/replace.py" "$others" "$@")
        set -- "$@" --initial-cluster "$members"
    fi
fi
# etcd 3.4 refuses to start on arm64 without this.
[ "$HOSTTYPE" != aarch64 ] || export ETCD_UNSUPPORTED_ARCH=arm64
exec etcd --data-dir etcd --logger zap --log-level warn --heartbeat-interval 50 --election-timeout 500 "$@"
