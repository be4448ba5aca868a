#!/usr/bin/env bash
# Shows without Tribunal that a power failure can empty nodes.conf. Needs root, loop devices and mkfs.xfs.
# A node runs on a disk image, and a copy of the mounted image stands for its disk after a power failure.
# usage: unshare --mount lost-identity.sh [bug|control] [xfs|ext4]      The control syncs nodes.conf first.
set -euo pipefail
readonly MODE=${1:-bug} FILE_SYSTEM=${2:-xfs} PORT=27401 PEER_PORT=27402

folder=$(mktemp -d)
cd "$folder"
mkdir disk copy peer

clean_up() {
    jobs -pr | xargs -r kill -KILL
    wait
    umount -q disk copy || true
    rm -r "$folder"
}
trap 'clean_up 2>/dev/null' EXIT

await() {
    until [[ $(valkey-cli -p "$1" cluster info 2>&1) == *"$2"* ]]; do sleep 0.5; done
}

start() {
    valkey-server --dir "$1" --port "$2" --bind 127.0.0.1 --cluster-enabled yes \
        --appendonly yes --appendfsync always >>log &
    await "$2" cluster_state
}

ask() {
    echo "$*: $(valkey-cli -p $PORT "$@")"
}

truncate -s 300M disk.img
"mkfs.$FILE_SYSTEM" -q disk.img
mount -o loop disk.img disk
start peer $PEER_PORT
start disk $PORT
node=$!

ask cluster set-config-epoch 1
ask cluster addslotsrange 0 16383
await $PORT cluster_state:ok
ask cluster myid
sync -f disk

# A joining node causes a save without fsync. The next write commits the file system's journal, including the rename.
ask cluster meet 127.0.0.1 $PEER_PORT
await $PEER_PORT cluster_state:ok
sleep 2
ask set key value
[[ $MODE == bug ]] || sync disk/nodes.conf

kill -STOP $node
cp disk.img copy.img
kill -KILL $node
wait $node 2>/dev/null || true
umount disk
mount -o loop copy.img copy
echo "after the power failure, nodes.conf has $(wc -c <copy/nodes.conf) bytes"

start copy $PORT
sleep 4
ask cluster myid
ask get key
