#!/usr/bin/env bash
# An audit of nodes behind ssh: three machines, each a network namespace with an address and an sshd of its own. Its nodes
# are cut off, killed and paused, and `kill -9` of the audit leaves no process and no rule there. It takes root.
# usage: ci/tests/hosts.sh TRIBUNAL SERVER      (SERVER is the example `subject`)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "$1") server=$(realpath "$2")

# The bridge and the names of the machines exist only in these namespaces, and disappear with them.
if [ "${3:-}" != isolated ]; then
    unshare --net --mount true || unavailable "only root can create the network namespaces"
    "$(dirname "$0")/../install.sh" hosts
    exec unshare --net --mount "$0" "$tribunal" "$server" isolated
fi
mount -t tmpfs tmpfs /run
ip link set lo up

folder=$(mktemp -d)
bridge=br0
hosts=(h1 h2 h3)
clean() {
    find "$folder" -maxdepth 1 -name '*.pid' -exec pkill --pidfile {} \;
    rm -rf "$folder"
}
trap clean EXIT

# inside HOST COMMAND…: runs a command on a machine.
inside() { ip netns exec "$bridge-$1" "${@:2}"; }

ssh-keygen -q -t ed25519 -N '' -f "$folder/key"
ssh-keygen -q -t ed25519 -N '' -f "$folder/host_key"
mkdir -p /run/sshd
ip link add "$bridge" type bridge
ip address add 10.77.0.254/24 dev "$bridge"
ip link set "$bridge" up
for number in 1 2 3; do
    host=h$number
    ip netns add "$bridge-$host"
    ip link add "$bridge-$number" type veth peer name eth0 netns "$bridge-$host"
    ip link set "$bridge-$number" master "$bridge" up
    inside "$host" ip address add "10.77.0.$number/24" dev eth0
    inside "$host" ip link set eth0 up
    inside "$host" ip link set lo up
    inside "$host" "$(command -v sshd)" -f /dev/null -o "HostKey=$folder/host_key" -o "PidFile=$folder/$host.pid" \
        -o "AuthorizedKeysFile=$folder/key.pub" -o StrictModes=no -o PermitRootLogin=yes -o ListenAddress="10.77.0.$number"
done

cat >"$folder/subject.toml" <<FILE
name = "behind-ssh"

[hosts]
names = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]
run = ["ssh", "-q", "-i", "$folder/key", "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "{host}", "--"]

[node]
command = ["$folder/server", "node", "{host}:{listen}"]
first = ["me"]
others = ["{host.n1}:{port.n1}"]

[health]
tcp = "client"

[client]
command = ["$folder/server", "client", "{host}:{port}"]
timeout_ms = 1000
workloads = ["register"]
FILE
cp "$server" "$folder/server"

# The first node has everything, so that the others never go on without it.
audit=("$tribunal" audit file "$folder/subject.toml" --out-dir "$folder/runs" --accept-untested faults)
"${audit[@]}" --time-limit 30 --faults partition,kill,pause
holds '.conclusion.totals.faults | .partition > 0 and .kill > 0 and .pause > 0' "$folder/runs/latest/verdict.json"

# An audit that is killed in the middle of a cut.
"${audit[@]}" --time-limit 60 --faults partition >"$folder/killed" 2>&1 &
running=$!
rules() { for host in "${hosts[@]}"; do inside "$host" nft list tables; done; }
for _ in $(seq 300); do
    [ -z "$(rules)" ] || break
    sleep 0.1
done
[ -n "$(rules)" ] || { cat "$folder/killed"; echo "no link was cut"; exit 1; }
kill -9 "$running"
exits 137 wait "$running" 2>/dev/null
for _ in $(seq 50); do
    left=$(rules; exits '0|1' pgrep -af "^$folder/server node")
    [ -n "$left" ] || break
    sleep 0.1
done
[ -z "$left" ] || { echo "left behind: $left"; exit 1; }
echo "killed with -9: no rule and no process is left"
