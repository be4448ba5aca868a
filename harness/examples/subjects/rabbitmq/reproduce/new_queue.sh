#!/usr/bin/env bash
# Publishes three confirmed messages to a new quorum queue, kills the node, and reads the queue after a restart.
# usage: new_queue.sh SECONDS      (the time before the kill: 0 loses the messages, and 2 is the control)
set -euo pipefail

# The namespaces keep the ports and processes of this script to itself.
if [ $$ != 1 ]; then
    exec unshare --map-root-user --net --pid --mount-proc --kill-child "$0" "$@"
fi
ip link set lo up

subject=$(realpath "$(dirname "$0")/..")
work=$(mktemp -d)
trap 'disown -a; kill -KILL -- "-$server"; rm -rf "$work"' EXIT
cd "$work"

start() {
    : >log
    setsid "$subject/node.sh" 5672 >>log 2>&1 &
    server=$!
    until grep -q 'Server startup complete' log; do
        kill -0 "$server"
        sleep 1
    done
}

drain() {
    echo '{"f": "drain"}' | timeout 20 /usr/bin/python3 "$subject/client.py" 5672 || echo "no answer"
}

start
sleep 2
printf '{"f": "enqueue", "value": %d}\n' 1 2 3 | /usr/bin/python3 "$subject/client.py" 5672 declare
sleep "$1"
kill -KILL -- "-$server"
wait "$server" 2>/dev/null || true

start
drain
if grep name_not_registered log; then
    echo "After an election that is started by hand:"
    echo "ra:trigger_election({'%2F_test', node()})." | erl_call -address 127.0.0.1:25672 -c test -e
    echo
    drain
fi
