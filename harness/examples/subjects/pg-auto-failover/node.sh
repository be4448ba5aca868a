#!/bin/sh
# Runs the monitor or a data node, with its files in the current folder.
# usage: node.sh monitor|postgres HOST PORT [OPTIONS OF pg_autoctl create]
set -eu
kind=$1 host=$2 port=$3
shift 3

# PG_REGRESS_SOCK_DIR moves the Unix socket, without which the crash recovery before pg_rewind cannot start.
export HOME="$PWD" PGDATA="$PWD/db" XDG_RUNTIME_DIR="$PWD/run" PGHOST=localhost PG_REGRESS_SOCK_DIR="$PWD/run"
unset XDG_CONFIG_HOME XDG_DATA_HOME

# All nodes share one process table, in which an old process ID may belong to another node.
rm -rf run db/postmaster.pid
mkdir run

state=.local/share/pg_autoctl$PGDATA
if [ -e "$state/pg_autoctl.state" ] && [ ! -e "$state/pg_autoctl.init" ]; then
    exec pg_autoctl run
fi

# The monitor notices a failure after 5 seconds instead of 20.
if [ "$kind" = monitor ]; then
    [ ! -e db ] || exec pg_autoctl run
    initdb --auth trust -c pgautofailover.node_considered_unhealthy_timeout=5s -c pgautofailover.health_check_period=2s \
        -c pgautofailover.health_check_timeout=1s -c pgautofailover.health_check_retry_delay=500ms
fi

exec pg_autoctl create "$kind" --hostname "$host" --pgport "$port" --auth trust --no-ssl --run "$@"
