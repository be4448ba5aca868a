#!/usr/bin/env bash
# Prints a row for each server: whether it runs in virtual time, how many replays are identical, whether a snapshot
# continues like a run from the start, its verdicts in virtual and in real time, and the CPU-seconds of a run.
# usage: ci/bench/servers.sh TRIBUNAL [SERVER…]      (default: all)
#
# It needs what ci/servers.sh installs, and these:
#   Debian       galera-4 go-dqlite memcached nginx-light nodejs python3-pika python3-pymysql rabbitmq-server serf
#   conda-forge  consul and dotnet-sdk 10 on PATH; mongodb 8 and 4.2 as $MONGOD_8 and $MONGOD_4
#   PyPI         pymongo on PYTHONPATH
# $REPLAYS is the number of replays (default 10), and $ONLY_VIRTUAL leaves out real time.
set -euo pipefail
tribunal=$(realpath "$1")
subjects=$(dirname "$(realpath "$0")")/servers
servers=("${@:2}")
[ ${#servers[@]} -gt 0 ] ||
    servers=(rabbitmq node consul dqlite mongodb-8 mongodb-4 galera dotnet etcd redis nats mariadb postgres zookeeper memcached nginx serf)
out=${OUT:-$(mktemp -d)}
[ -n "${OUT:-}" ] || trap 'rm -rf "$out"' EXIT
TIMEFORMAT='%U %S'

compile_dotnet() {
    local root references
    root=$(dirname "$(realpath "$(command -v dotnet)")")
    references=("$root"/packs/Microsoft.NETCore.App.Ref/*/ref/*/*.dll)
    DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 dotnet "$root"/sdk/*/Roslyn/bincore/csc.dll -nologo "-out:$out/Set.dll" \
        "${references[@]/#/-r:}" "$subjects/Set.cs"
    echo '{"runtimeOptions": {"framework": {"name": "Microsoft.NETCore.App", "version": "10.0.0"}}}' >"$out/Set.runtimeconfig.json"
}

# Sets `audit` to the arguments for a server.
choose() {
    local file=$subjects/$1.toml few=(--clients 3 --rate 20 --time-limit 4)
    case $1 in
    consul) audit=("$file" --faults "partition,packet" --time-limit 12 --rate 20) ;;
    serf) audit=("$file" --faults "partition,packet" --clients 3 --rate 4 --time-limit 8) ;;
    dqlite | galera) audit=("$file" --faults partition "${few[@]}") ;;
    mongodb-8) audit=("$subjects/mongodb.toml" --set "mongod=$MONGOD_8" --faults partition "${few[@]}") ;;
    mongodb-4) audit=("$subjects/mongodb.toml" --set "mongod=$MONGOD_4" --faults partition "${few[@]}") ;;
    dotnet)
        [ -e "$out/Set.dll" ] || compile_dotnet
        audit=("$file" --set "assembly=$out/Set.dll" --faults kill "${few[@]}")
        ;;
    memcached | nginx | node) audit=("$file" --faults kill "${few[@]}") ;;
    rabbitmq) audit=("$file" --faults pause "${few[@]}") ;;
    etcd | redis) audit=("$1" --faults "partition,kill" --time-limit 8) ;;
    mariadb | postgres) audit=("$1" --faults kill "${few[@]}") ;;
    nats | zookeeper) audit=("$1" --faults pause "${few[@]}") ;;
    esac
    audit+=(--seed 0 --shrink off)
}

# verdict LOG ARGUMENT...: runs Tribunal, and prints the verdict that its exit code stands for.
verdict() {
    local code=0 verdicts=(valid invalid unknown nondeterministic)
    "$tribunal" "${@:2}" >"$1" 2>&1 || code=$?
    echo "${verdicts[code]:-failed ($code)}"
}

echo "| Server | Virtual time | Real time | Identical replays | Snapshot | CPU-seconds |"
echo "|---|---|---|--:|---|--:|"
for server in "${servers[@]}"; do
    choose "$server"
    own=$out/$server
    mkdir -p "$own/copy/0"
    { time virtual=$(verdict "$own/virtual.txt" audit "${audit[@]}" --virtual-time --out-dir "$own/virtual"); } 2>"$own/time"

    recorded=$own/virtual/latest/nodes/0
    identical=0
    for _ in $(seq "${REPLAYS:-10}"); do
        case $(verdict "$own/replay.txt" replay "$recorded" --out-dir "$own/replays") in
        valid | invalid) identical=$((identical + 1)) ;;
        esac
    done
    cp "$recorded/world.json" "$own/copy/0"
    if "$tribunal" world "$own/copy/0" --snapshot 2s --length 2s --compare >"$own/snapshot.txt" 2>&1; then
        snapshot=identical
    else
        snapshot=$(tail -1 "$own/snapshot.txt")
    fi
    # This comes last, because it may leave files that a world would see. Consul creates /tmp/consul-test.
    real=-
    [ -n "${ONLY_VIRTUAL:-}" ] || real=$(verdict "$own/real.txt" audit "${audit[@]}" --real-time --out-dir "$own/real")
    echo "| $server | $virtual | $real | $identical of ${REPLAYS:-10} | $snapshot |" \
        "$(awk '{ printf "%.1f", $1 + $2 }' "$own/time") |"
done
