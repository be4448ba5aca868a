#!/usr/bin/env bash
# A ZooKeeper server of Debian's package, with its files in the folder in which it is started.
# usage: node.sh INDEX HOST CLIENT_PORT PEER_PORT ELECTION_PORT PEERS ELECTIONS     (PEERS: HOST:PORT,HOST:PORT,… of all)
# JARS and OPTIONS in the environment are the parameters of zookeeper.toml.
set -euo pipefail
index=$1 host=$2 client=$3 peer=$4 election=$5
IFS=, read -ra peers <<<"$6"
IFS=, read -ra elections <<<"$7"
read -ra options <<<"${OPTIONS?}"
mkdir -p data
echo "$((index + 1))" >data/myid
{
    printf '%s\n' tickTime=500 initLimit=10 syncLimit=4 "dataDir=$PWD/data" admin.enableServer=false
    printf '%s\n' "clientPortAddress=$host" "clientPort=$client"
    for node in "${!peers[@]}"; do
        # A server listens where its own line says, which on loopback is not where the others reach it.
        line=${peers[node]}:${elections[node]##*:}
        [ "$node" != "$index" ] || line=$host:$peer:$election
        echo "server.$((node + 1))=$line"
    done
} >zoo.cfg
jars=/usr/share/java
exec java -Xmx96m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
    -cp "${JARS?}/zookeeper-jute.jar:${JARS?}/zookeeper.jar:$jars/slf4j-log4j12.jar:$jars/log4j-1.2.jar:/etc/zookeeper/conf" \
    -Dzookeeper.log.dir="$PWD" -Dzookeeper.root.logger=WARN,CONSOLE "${options[@]}" \
    org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg
