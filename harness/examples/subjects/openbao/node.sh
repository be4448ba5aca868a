#!/bin/sh
# usage: node.sh NAME ADDRESS CLUSTER_ADDRESS FIRST_NODE_ADDRESS
cat >bao.hcl <<END
api_addr = "http://$2"
cluster_addr = "https://$3"
disable_standby_reads = true
listener "tcp" { address = "$2", cluster_address = "$3", tls_disable = true }
seal "static" { current_key_id = "test", current_key = "$(printf %064d 7)" }
storage "raft" {
  path = "$PWD", node_id = "$1", performance_multiplier = 1, autopilot_reconcile_interval = "3s"
  snapshot_threshold = 20, snapshot_interval = "1s", trailing_logs = 20
  retry_join { leader_api_addr = "http://$4" }
}
END
exec bao server -config bao.hcl
