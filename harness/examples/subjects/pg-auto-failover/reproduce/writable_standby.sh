#!/usr/bin/env bash
# Crashes n3 just as n2 begins to fetch missing WAL from it. n2 then accepts writes, but lacks a committed row.
# usage: writable_standby.sh [control]      (the control does not crash n3)
# shellcheck source-path=SCRIPTDIR source=cluster.sh
source "$(dirname "$0")/cluster.sh"

start 1
await 1 single
sql 1 'CREATE TABLE test (value text); CHECKPOINT'
start 2 --candidate-priority 90
await 2 secondary
start 3
await 3 secondary
await 1 primary

crash 2
sleep 2
sql 1 "INSERT INTO test VALUES ('before')"
crash 1
start 2

if [ "${1-}" = control ]; then
    await 2 primary
else
    grep -q 'Fetching WAL from upstream' <(tail -f n2.log)
    while [ -e n2/db/standby.signal ]; do :; done
    crash 3
    sleep 30
fi

states
sql 2 "INSERT INTO test VALUES ('after')"
sql 2 'SELECT array_agg(value) FROM test'
