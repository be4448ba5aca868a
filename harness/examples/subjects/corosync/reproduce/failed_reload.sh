#!/usr/bin/env bash
# Shows without Tribunal that `corosync-cfgtool -R` exits with 0 although the reload has failed.
# usage: failed_reload.sh      (needs root and iproute2)
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --pid --fork --mount-proc bash "$0"

ip link set lo up
for folder in /run /dev/shm; do mount -t tmpfs none $folder; done
cd /run

printf '%s\n' 'system {' 'state_dir: .' 'sched_rr: no' 'move_to_root_cgroup: no' '}' \
    'logging {' 'to_syslog: no' '}' 'totem {' 'version: 2' 'cluster_name: test' 'transport: udpu' '}' \
    'nodelist {' 'node {' 'nodeid: 1' 'ring0_addr: 127.0.0.1' '}' '}' >corosync.conf
corosync -f -c "$PWD/corosync.conf" 2>log &
sleep 5

reload() {
    local code=0
    corosync-cfgtool -R || code=$?
    echo "$1: exit code $code"
}

reload control
rm corosync.conf
reload 'without a file'
