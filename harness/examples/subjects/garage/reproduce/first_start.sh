#!/bin/sh
# A power failure soon after the first start leaves a node that cannot start. Needs root, for loop devices.
# A copy of a mounted ext4 image has what had reached the disk. The control syncs the file system before the copy.
set -eu
node=$(realpath "$(dirname "$0")/../node.sh")
work=$(mktemp -d)
trap 'umount -q "$work/data" || true; rm -r "$work"' EXIT
mkdir "$work/data"

run_node() {
    timeout -s KILL 6 "$node" "$work/data" 127.0.0.1 23900 23901 lmdb > "$work/log" 2>&1 || true
}

for case in control test; do
    mkfs.ext4 -q -b 4096 "$work/$case" 64M > /dev/null
    mount -o loop "$work/$case" "$work/data"
    run_node
    grep -q 'S3 API server listening' "$work/log"
    [ $case = test ] || sync -f "$work/data"
    cp "$work/$case" "$work/copy"
    umount "$work/data"

    mount -o loop "$work/copy" "$work/data"
    run_node
    echo "$case: $(grep -o 'S3 API server listening\|Corrupt node_key file\|^Error.*' "$work/log")"
    umount "$work/data"
done
