#!/bin/sh
# An OVSDB server, with its files in the current folder. The first node creates the cluster, and the others join it.
# usage: node.sh HOST CLIENT_PORT RAFT_PORT FIRST_RAFT_ADDRESS ELECTION_MS [MEMBERS]
# With MEMBERS (tcp:HOST:PORT,…), any node without a database joins through those.
set -eu
host=$1 port=$2 address=$1:$3 first=$4 election_ms=$5 members=${6:-}
PATH=$PATH:/usr/sbin
export OVS_RUNDIR="$PWD"

if [ ! -e kv.db ]; then
    if [ -n "$members" ]; then
        # A crash can interrupt ovsdb-tool, so the database gets its name only when it is complete.
        rm -f new.db
        IFS=,
        # shellcheck disable=SC2086 # Each member is an argument.
        ovsdb-tool join-cluster new.db kv "tcp:$address" $members
        mv new.db kv.db
        sync .
    elif [ "$address" = "$first" ]; then
        ovsdb-tool --election-timer="$election_ms" create-cluster kv.db "$(dirname "$0")/kv.schema" "tcp:$address"
    else
        ovsdb-tool join-cluster kv.db kv "tcp:$address" "tcp:$first"
    fi
fi
exec ovsdb-server "$PWD/kv.db" --remote="ptcp:$port:$host" --unixctl="$PWD/ctl" -vsyslog:off -vconsole:info
