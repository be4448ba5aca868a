#!/usr/bin/env bash
# A PostgreSQL server under Patroni, and a member of the etcd by which Patroni knows who leads; data is in the current folder.
# usage: patroni.sh NAME HOST SYNCHRONOUS MEMBERS CLIENTS      (ports are fixed; MEMBERS: n1=http://HOST:PORT,…)
set -euo pipefail
name=$1 host=$2 synchronous=$3 members=$4 clients=$5
programs=$(dirname "$(find /usr/lib/postgresql -name initdb | sort -V | tail -1)")
# PostgreSQL does not run as root, which is called otherwise in a user namespace.
if [ "$(id -u)" = 0 ]; then
    exec unshare --user --map-user=1000 "$0" "$@"
fi
cat >patroni.yml <<YAML
scope: tribunal
name: $name
restapi: {listen: "$host:7002", connect_address: "$host:7002"}
etcd3: {hosts: "$clients"}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    synchronous_mode: $synchronous
    postgresql: {use_pg_rewind: true, parameters: {max_connections: 40, shared_buffers: 16MB, wal_log_hints: "on"}}
  initdb: [{encoding: UTF8}]
postgresql:
  listen: $host:7001
  connect_address: $host:7001
  data_dir: $PWD/data
  bin_dir: $programs
  pgpass: $PWD/pgpass
  authentication: {superuser: {username: tribunal}, replication: {username: tribunal}, rewind: {username: tribunal}}
  pg_hba: [host all all 0.0.0.0/0 trust, host replication all 0.0.0.0/0 trust]
  parameters: {unix_socket_directories: ""}
YAML
etcd --name "$name" --data-dir etcd --log-level error --heartbeat-interval 100 --election-timeout 1000 \
    --listen-client-urls "http://$host:7003" --advertise-client-urls "http://$host:7003" \
    --listen-peer-urls "http://$host:7004" --initial-advertise-peer-urls "http://$host:7004" \
    --initial-cluster "$members" &
patroni patroni.yml &
# Either is missed.
wait -n
