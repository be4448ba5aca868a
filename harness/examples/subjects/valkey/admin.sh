#!/usr/bin/env bash
# Manages the cluster with valkey-cli, as the cluster tutorial describes. A change can be repeated until it succeeds.
# usage: admin.sh create ADDRESS,... | list ADDRESS | add ADDRESS NEW_ADDRESS | remove ADDRESS ID
set -euo pipefail
action=$1 address=$2 member=${3:-}

# Sends a command and stores its text in `reply`. This is much cheaper than starting valkey-cli.
ask() {
    reply=$({ printf '%s\r\n' "${*:2}" quit >&0 && exec cat; } <>"/dev/tcp/${1/://}")
}

# Prints the ID and address of each member.
members() {
    ask "$address" cluster nodes
    while [[ $reply =~ ([0-9a-f]{40}\ [0-9.:]+)@[^\ ]*\ (myself,)?master(.*) ]]; do
        echo "${BASH_REMATCH[1]}"
        reply=${BASH_REMATCH[3]}
    done
}

await_service() {
    until ask "$1" cluster info && [[ $reply == *cluster_state:ok* ]]; do sleep 1; done
}

rebalance() {
    # An interrupted attempt can leave a migration running.
    while valkey-cli --cluster call "$address" cluster getslotmigrations |
        grep -zcP '\nstate\n(?!success|failed|cancelled)' >/dev/null; do
        sleep 2
    done

    valkey-cli --cluster rebalance "$address" --cluster-use-atomic-slot-migration --cluster-use-empty-primaries "$@"
}

case $action in
create)
    IFS=, read -ra nodes <<<"$address"
    valkey-cli --cluster create "${nodes[@]}" --cluster-yes
    for node in "${nodes[@]}"; do await_service "$node"; done
    ;;
list)
    members
    ;;
add)
    [[ $(members) == *"$member"* ]] || valkey-cli --cluster add-node "$member" "$address"
    await_service "$member"
    until rebalance; do sleep 1; done
    ;;
remove)
    await_service "$address"
    rebalance --cluster-weight "$member=0"
    valkey-cli --cluster del-node "$address" "$member"
    ;;
esac
