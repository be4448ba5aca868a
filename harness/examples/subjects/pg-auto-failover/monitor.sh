#!/bin/sh
# Asks the monitor to list or drop data nodes, or waits until all four replicate synchronously.
# usage: monitor.sh HOST:PORT list|wait|drop NAME
set -eu
monitor=postgres://autoctl_node@$1/pg_auto_failover

case $2 in
list)
    exec psql -XAt "$monitor" -c "SELECT nodename FROM pgautofailover.node WHERE reportedstate NOT IN ('init', 'wait_standby')"
    ;;
drop)
    exec pg_autoctl drop node --monitor "$monitor" --formation default --name "$3" --wait 0
    ;;
wait)
    ready="SELECT count(*) FROM pgautofailover.node WHERE reportedstate = goalstate AND goalstate IN ('primary', 'secondary')"
    until [ "$(psql -XAt "$monitor" -c "$ready")" = 4 ]; do sleep 1; done
    ;;
esac
