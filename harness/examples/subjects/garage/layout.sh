#!/bin/sh
# Adds a node to the layout or removes it, unless an earlier attempt has done so.
# usage: layout.sh COORDINATOR_DATA add|remove NODE NODE_DATA
set -eu
export GARAGE_CONFIG_FILE="$1/garage.toml"

id=$(od -An -v -tx1 "$4/meta/node_key.pub" | tr -d ' \n')
layout=$(garage json-api GetClusterLayout)
version=$(echo "$layout" | grep '"version"' | tr -cd 0-9)
roles=$(echo "${layout%%stagedRoleChanges*}" | grep -c "$id" || true)

case $2-$roles in
add-0) garage layout assign -z "$3" -c 1KiB "$id" ;;
remove-1) garage layout remove "$id" ;;
*) exit 0 ;;
esac
garage layout apply --version $((version + 1))
