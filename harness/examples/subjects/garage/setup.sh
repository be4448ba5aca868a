#!/bin/sh
# Connects the nodes, gives each of the first three its own zone, and creates the bucket.
# Capacities are only weights. Small ones shorten the binary search with which Garage checks each layout.
# usage: setup.sh DATA...
set -eu
export GARAGE_CONFIG_FILE="$1/garage.toml"

number=0 peers=
for data; do
    number=$((number + 1))
    peer=$(garage -c "$data/garage.toml" node id -q)
    peers="$peers\"$peer\","
    [ $number = 1 ] || garage node connect "$peer"
    [ $number -gt 3 ] || garage layout assign -z n$number -c 1KiB "${peer%@*}"
done

for data; do
    echo "$peers" > "$data/peers"
    sync "$data/peers"
done

garage layout apply --version 1
sleep 2 # for the layout to reach the other members

key=GK$(printf %024d 0)
garage key import --yes "$key" "$(printf %064d 0)"
garage bucket create test
garage bucket allow --read --write test --key "$key"
