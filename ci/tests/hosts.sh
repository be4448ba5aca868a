#!/usr/bin/env bash
# An audit of nodes behind ssh: three machines, each a network namespace with an address and an sshd of its own. Its nodes
# are cut off, killed and paused, and `kill -9` of the audit leaves no process and no rule there. It takes root.
# usage: ci/tests/hosts.sh [TRIBUNAL]      (default target/release/tribunal)
set -euo pipefail
cd "$(dirname "$0")/../.."
tribunal=$(realpath "${1:-target/release/tribunal}")
if [ "$(id -u)" != 0 ] || ! unshare --net true 2>/dev/null; then
    echo "skipped: only root can create the network namespaces" >&2
    [ -z "${CI:-}" ] # a failure in CI
    exit
fi
ci/install.sh hosts

folder=$(mktemp -d)
bridge=tb$$
hosts=(h1 h2 h3)
clean() {
    for host in "${hosts[@]}"; do
        kill "$(cat "$folder/$host.pid" 2>/dev/null)" 2>/dev/null || true
        ip netns delete "$bridge-$host" 2>/dev/null || true
    done
    ip link delete "$bridge" 2>/dev/null || true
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
example=$(dirname "$tribunal")/examples/subject
[ -x "$example" ] || cargo build --quiet --package tribunal --profile "$([[ $tribunal = */debug/* ]] && echo dev || echo release)" --example subject
cp "$example" "$folder/server"

# The first node has everything, so that the others never go on without it.
audit=("$tribunal" audit file "$folder/subject.toml" --out "$folder/runs" --accept-untested faults)
"${audit[@]}" --time-limit 30 --nemesis partition,kill,pause -v | tee "$folder/answer"
grep -q 'partition [1-9]' "$folder/answer" && grep -q 'kill [1-9]' "$folder/answer" && grep -q 'pause [1-9]' "$folder/answer"

# An audit that is killed in the middle of a cut.
"${audit[@]}" --time-limit 60 --nemesis partition >"$folder/killed" 2>&1 &
running=$!
rules() { for host in "${hosts[@]}"; do inside "$host" nft list tables; done; }
for _ in $(seq 300); do
    [ -z "$(rules)" ] || break
    sleep 0.1
done
[ -n "$(rules)" ] || { cat "$folder/killed"; echo "no link was cut"; exit 1; }
kill -9 "$running"
wait "$running" 2>/dev/null || true
for _ in $(seq 50); do
    left=$(rules; pgrep -af "^$folder/server node" || true)
    [ -n "$left" ] || break
    sleep 0.1
done
[ -z "$left" ] || { echo "left behind: $left"; exit 1; }
echo "killed with -9: no rule and no process is left"
