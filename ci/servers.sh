#!/usr/bin/env bash
# Real servers, audited by their names, as in docs/reference/built-in-servers.md: what a server promises holds, and what it
# does not promise breaks, under the same faults.
# usage: ci/servers.sh [TRIBUNAL [SERVER…]]      (default target/release/tribunal, and all servers)
#        ci/servers.sh TRIBUNAL findings         eight systems of docs/findings.md, which you install in those versions
#        ci/servers.sh TRIBUNAL membership       the same for its audits with membership changes
# If QUICK is set, the script ends before its second audit.
set -euo pipefail
cd "$(dirname "$0")/.."
. ci/lib.sh
tribunal=$(realpath "${1:-target/release/tribunal}")
servers=("${@:2}")
[ ${#servers[@]} -gt 0 ] || servers=(ceph etcd mariadb mysql nats ovsdb postgres pysyncobj redis s3 sqlite zookeeper)
out=$(mktemp -d)
# Runs stay after a failure: they depend on their path and environment, so the seed alone may not repeat them.
trap '[ $? != 0 ] || rm -rf "$out"' EXIT
number=0
failed=()
# The shim of a version manager would start dozens of processes for each client.
PATH=$(dirname "$(python3 -c 'import sys; print(sys.executable)')"):$PATH

conclude() {
    if [ ${#failed[@]} -gt 0 ]; then
        printf 'not as expected: %s\n' "${failed[@]}"
        exit 1
    fi
    echo "$number audits ended as expected, in $SECONDS s"
}

# audit EXPECTED SUBJECT ARGUMENTS…
audit() {
    if [[ -n ${QUICK:-} && $number -gt 0 ]]; then
        conclude
        exit
    fi

    local expected=$1 began=$SECONDS
    shift
    number=$((number + 1))
    printf '%2d  %s … ' $number "$*"
    # Nobody reads the failures, so they need not be small.
    if "$tribunal" audit "$@" --out-dir "$out" --expect "$expected" --shrink off >"$out/answer" 2>"$out/notes"; then
        echo "$expected as expected, in $((SECONDS - began)) s"
        jq --raw-output '.conclusion | "    \(.what)", "    effects: \(.effects // empty)"' "$out/latest/verdict.json"
    else
        echo "not $expected, after $((SECONDS - began)) s"
        cat "$out/notes" "$out/answer"
        failed+=("$*")
    fi
}
# The same for isolation levels, which need no faults.
levels() { audit "$@" --faults none --time-limit 8 --clients 6 --rate 200; }

# The same where servers speak German.
german() {
    exits '0|1' localedef --inputfile de_DE --charmap UTF-8 "$out/de_DE.UTF-8" # 1 means warnings
    LOCPATH=$out LANG=de_DE.UTF-8 LC_ALL='' "$@"
}

# violates PROPERTY_ID SUBJECT ARGUMENTS…
violates() {
    audit invalid "${@:2}"
    holds ".findings | any(.violated == \"$1\")" "$out/latest/verdict.json" || failed+=("${*:2}: $1")
}

# planted PROPERTY_ID SERVER ARGUMENTS…: the same for a copy of the subject that changes an entry in one node's log.
planted() {
    local subject=$out/planted/$2/$2.toml
    cp --recursive --no-target-directory harness/examples/subjects "$out/planted"
    python3 ci/plant.py subject "$subject"
    violates "$1" "$subject" --time-limit 5 --seed 0 "${@:3}"
}

# still_fails FILE…: the regression files of docs/findings.md.
still_fails() {
    local file
    for file; do
        TRIBUNAL_SHRINK=off exits '0|1|2' "$tribunal" replay "$file" --out-dir "$out" >"$out/answer"
        grep 'still fails' "$out/answer" || failed+=("$file")
    done
}

# Debian 12 lacks most of these versions, so this installs nothing.
findings() {
    local subject
    for subject in ceph dqlite etcd nats/kv openbao ovsdb pysyncobj zookeeper; do
        audit valid $subject --self-test --virtual-time
    done
    still_fails harness/examples/subjects/{ceph,dqlite,etcd,nats,zookeeper}/*.txt
    still_fails harness/examples/subjects/{ovsdb,pysyncobj}/regressions/*.txt
}

membership() {
    local subjects=harness/examples/subjects flags=(--self-test --virtual-time)
    audit valid ovsdb/membership "${flags[@]}"
    audit valid $subjects/dqlite/membership.toml "${flags[@]}"
    audit valid $subjects/valkey/valkey.toml "${flags[@]}" --keys 8 --rate 20
    audit valid $subjects/corosync/corosync.toml "${flags[@]}" --rate 25
    audit valid $subjects/garage/garage.toml "${flags[@]}" --rate 10 --clients 5
    still_fails $subjects/dqlite/newer-snapshot.txt
    still_fails $subjects/{corosync,garage,ovsdb}/*.txt $subjects/{rabbitmq,pg-auto-failover}/regressions/*.txt
    audit valid $subjects/pg-auto-failover/formation.toml "${flags[@]}" --rate 5 --clients 4 --run-timeout 20m
}

ceph() {
    ci/install.sh ceph
    audit valid ceph --seeds 0..3
    planted PX1 ceph --faults none # agreement
}

etcd() {
    ci/install.sh etcd
    audit valid etcd --self-test
    audit valid etcd --nodes 5 --time-limit 60
    audit valid etcd --workload kafka --faults disk --time-limit 20
    audit valid etcd --faults wipe --time-limit 10
    audit valid etcd/membership --faults membership --time-limit 20 --rate 20 --seed 0
    audit invalid etcd/serializable --faults partition --time-limit 20 --seeds 0..5
    audit valid etcd/serializable --faults partition --time-limit 20 --workload txn-rw-register \
        --max-txn-length 1 --level strong-session-serializable
    audit invalid etcd/lock --faults pause --time-limit 20 --seeds 0..5
    audit valid etcd/fenced-lock --faults pause --time-limit 20 --seeds 0..2
    # Debian's etcd is 3.4.23, whose watches have known bugs (docs/findings.md).
    audit invalid etcd/watch --seeds 0..5
    audit valid etcd/watch --set watches=none --faults partition --time-limit 8
}

mariadb() {
    ci/install.sh mariadb galera
    audit valid mariadb --self-test
    levels valid mariadb/read-committed --level strong-read-committed
    levels invalid mariadb/repeatable-read --level snapshot-isolation
    levels valid mariadb/repeatable-read --set snapshot=ON --level strong-snapshot-isolation
    audit valid mariadb/serializable --level strict-serializable --faults disk --time-limit 12
    audit valid mariadb/galera --faults kill:all --time-limit 6 --rate 20 --seed 0
    violates set-full mariadb/galera --set flush=0 --faults kill:all --time-limit 6 --rate 20 --seeds 0..3
}

mysql() {
    ci/install.sh mysql
    # Its first start takes most of a minute in virtual time.
    PATH=$PWD/target/tools/mysql/bin:$PATH levels invalid harness/examples/no-client/mysql.toml --level repeatable-read --real-time
}

nats() {
    ci/install.sh nats
    audit valid nats --faults kill,pause --time-limit 20
    audit valid nats --faults wipe --time-limit 20 --rate 30
    audit invalid nats --faults disk --time-limit 20 --seeds 0..5
}

ovsdb() {
    ci/install.sh ovsdb
    audit valid ovsdb --seeds 0..3
    audit valid ovsdb/membership --faults membership --time-limit 20 --rate 20 --seed 0
    audit invalid ovsdb/local --faults partition --budget 10m
    planted RI4 ovsdb --faults none # log-matching
    still_fails harness/examples/subjects/ovsdb/regressions/*.txt
    python3 harness/examples/subjects/ovsdb/reproduce/paused_server.py
}

postgres() {
    ci/install.sh postgres patroni locales
    audit valid postgres --self-test
    levels valid postgres/read-committed --level strong-read-committed
    levels invalid postgres/read-committed --level snapshot-isolation
    levels valid postgres/repeatable-read --level strong-snapshot-isolation
    levels invalid postgres/repeatable-read --level serializable
    levels valid postgres/serializable --level strict-serializable
    audit valid postgres/serializable --workload bank,long-fork --faults none --time-limit 4 --clients 6 --rate 100
    german levels valid postgres/serializable --level strict-serializable --keys 2
    audit valid postgres/serializable --workload set --faults disk --time-limit 10
    audit invalid postgres/serializable --set fsync=off --workload set --faults disk --time-limit 20 --seeds 0..5
    audit valid postgres/maintenance --seeds 0..2
    # A cut takes at most half of the time limit, and this one has to outlast a lock of 20 seconds.
    audit invalid postgres/asynchronous --faults partition:primaries --time-limit 60 --rate 20 --seeds 0..5
    # Debian's Patroni is 3.0.2, in which an old primary may take the lock of the new one (docs/findings.md).
    audit invalid postgres/patroni --faults partition:primaries --time-limit 30 --seeds 5..30
}

pysyncobj() {
    ci/install.sh pysyncobj
    local PATH=$PWD/target/tools/pysyncobj/bin:$PATH
    audit valid pysyncobj --seeds 0..3
    planted RI4 pysyncobj --faults none # log-matching
    # In 0.3.17, installing a snapshot can lose writes (docs/findings.md).
    violates RI6 pysyncobj/snapshots --faults packet --seeds 0..10 # state-machine-safety
    still_fails harness/examples/subjects/pysyncobj/regressions/*.txt
    python3 harness/examples/subjects/pysyncobj/reproduce/lost_write.py
}

redis() {
    ci/install.sh redis
    audit valid redis --self-test
    audit invalid redis/failover --faults partition --time-limit 12 --seeds 0..20
    audit invalid redis/cluster --faults partition:primaries --time-limit 12
    audit valid redis/cluster --set stay=yes --faults partition:primaries --time-limit 12
    audit invalid redis/in-memory --faults kill --time-limit 5 --seed 0
    audit valid redis/one-primary --faults kill,partition,disk --time-limit 20
    audit invalid redis/one-primary --set fsync=everysec --faults disk --time-limit 20 --seeds 0..5
}

s3() {
    ci/install.sh minio seaweedfs
    local tools=$PWD/target/tools files=harness/examples/no-client
    # Both have wrong conditional writes (docs/findings.md).
    PATH=$tools/minio/bin:$PATH violates linearizability $files/minio.toml --seed 0 --time-limit 5
    PATH=$tools/seaweedfs-4.09/bin:$PATH violates linearizability $files/seaweedfs.toml --seeds 0..4
    PATH=$tools/seaweedfs-4.18/bin:$PATH audit valid $files/seaweedfs.toml --seeds 0..4
}

sqlite() {
    audit valid sqlite --seeds 0..8
}

zookeeper() {
    ci/install.sh zookeeper
    # Debian's ZooKeeper is 3.8.0, which can lose committed writes if a follower's synchronisation is interrupted.
    audit valid zookeeper --faults pause,packet --time-limit 20 --seeds 1..3
    # Seed 0 holds no single threads, which can make a follower of 3.8.0 skip transactions (docs/findings.md).
    audit valid zookeeper --workload broadcast --faults pause,packet --time-limit 20 --seed 0
    planted ZI3 zookeeper --workload broadcast # agreement
    audit invalid zookeeper --faults disk --time-limit 20 --seeds 0..5
    audit valid zookeeper/membership --workload broadcast --faults membership --time-limit 20 --rate 10 --seed 0
    audit invalid zookeeper/local --faults partition --time-limit 12 --clients 2n --seeds 0..5
    # It comes with the Java that runs this one.
    audit invalid file harness/examples/subjects/jvm/register.toml --faults partition --seeds 0..5 --real-time
}

for server in "${servers[@]}"; do
    "$server"
done
conclude
