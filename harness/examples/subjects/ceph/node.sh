#!/usr/bin/env bash
# A Ceph monitor, with its files in the current folder.
# usage: node.sh NAME NAME=HOST:PORT,...
set -euo pipefail
conf=$(dirname "$0")/ceph.conf
options=(--conf "$conf" --id "$1" --mon-data "$PWD/mon")

if [ ! -e mon ]; then
    members=()
    for member in ${2//,/ }; do members+=(--addv "${member%=*}" "[v2:${member#*=}]"); done
    monmaptool --conf "$conf" --create --fsid "$(sed -n 's/^fsid = //p' "$conf")" "${members[@]}" monmap
    ceph-mon "${options[@]}" --mkfs --monmap monmap
    sync --file-system .
fi
exec ceph-mon "${options[@]}" -d
