# shellcheck shell=bash
# Starts a monitor (node 0) on loopback, and defines functions for the script that sources this file.
set -euo pipefail

# The namespaces keep the ports and processes of the script to itself, and give it a user other than root.
if [ $$ != 1 ]; then
    exec unshare --map-root-user --net --ipc --pid --mount-proc --kill-child \
        sh -c 'ip link set lo up && exec unshare --map-user=nobody "$@"' - "$0" "$@"
fi

MONITOR=postgres://autoctl_node@127.0.0.1:5500/pg_auto_failover
NODE=$(realpath "$(dirname "$0")/../node.sh")
cd "$(mktemp -d)"
echo "Logs and data are in $PWD."

launch() {
    mkdir -p "n$1"
    env -C "n$1" setsid "$NODE" "$2" 127.0.0.1 "550$1" "${@:3}" >>"n$1.log" 2>&1 &
    groups[$1]=$!
    disown
}

start() { launch "$1" postgres --name "n$1" --username app --monitor "$MONITOR" "${@:2}"; }
crash() { kill -KILL -- "-${groups[$1]}"; }
sql() { timeout 20 psql -XAt "postgres://app@127.0.0.1:550$1/postgres" -c "$2"; }
states() { psql -XAt "$MONITOR" -c "SELECT nodename, reportedstate, goalstate FROM pgautofailover.node ORDER BY 1"; }
await() { until states | grep -q "n$1|$2|$2"; do sleep 2; done; }

launch 0 monitor
until states 2>/dev/null; do sleep 2; done
