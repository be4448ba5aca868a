#!/bin/sh
# Makes a server take a snapshot, and keeps a copy of the log that this discards for dump.py.
# usage: compact.sh FOLDER
set -eu
cd "$1"
# The copy is beside the folder, out of reach of disk faults.
copy=$(mktemp "$PWD.old.XXXXXX")
cat kv.db >"$copy"
# A server refuses if it has applied nothing since its last snapshot.
ovs-appctl --timeout 5 --target "$PWD/ctl" ovsdb-server/compact || rm -f "$copy"
