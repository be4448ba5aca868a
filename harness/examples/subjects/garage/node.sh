#!/bin/sh
# usage: node.sh DATA HOST S3_PORT RPC_PORT ENGINE
set -eu

# setup.sh writes `peers`, because the IDs of the nodes exist only after their first start.
cat > "$1/garage.toml" <<END
metadata_dir = "$1/meta"
data_dir = "$1/blocks"
db_engine = "$5"
lmdb_map_size = "1GiB"
metadata_fsync = true
data_fsync = true
replication_factor = 3
rpc_bind_addr = "$2:$4"
rpc_public_addr = "$2:$4"
rpc_secret = "$(printf %064d 1)"
bootstrap_peers = [$([ ! -e "$1/peers" ] || cat "$1/peers")]
s3_api = { api_bind_addr = "$2:$3", s3_region = "us-east-1" }
END
exec garage -c "$1/garage.toml" server
