#!/usr/bin/env bash
# The gate for defaults: plain audits of correct systems must pass, from any first seed. Prints each verdict, and the share
# of passes. A system whose programs are missing is listed as such.
# usage: ci/gate.sh TRIBUNAL [SYSTEM...]      (default: the built-in servers, and the projects of `tribunal init`)
#        ci/gate.sh TRIBUNAL short            a short search of Redis
#   SYSTEM  a built-in server, init/PROJECT, or the path of a subject file
#   SEEDS   the first seeds (default: four, by the date)
#   JOBS    the number of audits at a time, each on one processor (default: all processors)
#   OUT     the folder for reports and runs (default: target/gate)
set -euo pipefail
tribunal=$(realpath "${1:?path to the tribunal binary}")
shift
root=$(cd "$(dirname "$0")/.." && pwd)
. "$root/ci/lib.sh"
out=$(realpath -m "${OUT:-$root/target/gate}")
flags=()

if [ "${1:-}" = short ]; then
    set -- redis
    SEEDS=100
    flags=(--runs 1 --time-limit 4)
elif [ $# = 0 ]; then
    set -- ceph dqlite etcd mariadb nats openbao ovsdb postgres pysyncobj redis sqlite zookeeper \
        init/{python,go,java,rust,jobs,raft,paxos,zab,maelstrom,compose}
fi

day=$(($(date +%s) / 86400))
read -ra seeds <<<"${SEEDS:-$(seq --separator ' ' $((day * 100)) 25 $((day * 100 + 75)))}"

# The shim of a version manager would start dozens of processes for each client.
PATH=$(dirname "$(python3 -c 'import sys; print(sys.executable)')"):$PATH
[ ! -d "$root/target/tools/pysyncobj" ] || PATH=$root/target/tools/pysyncobj/bin:$PATH
unset CARGO_TARGET_DIR

folder_of() { echo "$out/${1//\//-}"; }

# Writes and builds a project of `tribunal init` in the current folder.
build_project() {
    "$tribunal" init "$1" .
    case $1 in
    go) go build -o target/ ./... ;;
    java) javac -d target/classes src/main/java/*.java ;;
    rust) cargo build --offline --bins ;;
    paxos) go build paxos.go ;;
    compose) ./build-image.py ;;
    esac
}

# Succeeds if this machine has the programs of a system.
is_installed() {
    case $1 in
    init/go | init/paxos) command -v go ;;
    init/java) command -v javac ;;
    init/rust | init/compose) command -v cargo ;;
    dqlite) python3 -c 'import ctypes; assert ctypes.CDLL("libdqlite.so.0").dqlite_version_number() >= 11802' ;;
    pysyncobj) python3 -c 'import pysyncobj' ;;
    init/* | *.toml | *.yaml) ;;
    *) ! exits 69 "$tribunal" audit "$1" --runs 0 --virtual-time --date 2030-01-01 --out-dir "$out/probe" ;;
    esac >/dev/null 2>&1
}

# audit SYSTEM SEED: prints a line with the verdict. The report stays in the system's folder.
audit() {
    local folder arguments began=$SECONDS code=0
    local common=(--jobs 1 --shrink off --color never --out-dir "runs-$2" "${flags[@]}")
    local search=(--seeds "$2.." "${common[@]}") program=(maelstrom --seeds "$2..+3" "${common[@]}")
    local consensus=("${program[@]}" --workload lin-kv --nodes 3 --faults 'partition,kill')

    case $1 in
    init/raft | init/zab) arguments=("${consensus[@]}" --time-limit 8 -- python3 "${1#init/}.py") ;;
    init/paxos) arguments=("${consensus[@]}" -- ./paxos) ;;
    init/maelstrom) arguments=("${program[@]}" --workload echo -- python3 echo.py) ;;
    init/compose) arguments=(compose.yaml "${search[@]}") ;;
    init/*) arguments=(subject.toml "${search[@]}") ;;
    *.toml | *.yaml) arguments=("$(realpath "$1")" "${search[@]}") ;;
    *) arguments=("$1" "${search[@]}") ;;
    esac

    folder=$(folder_of "$1")
    (cd "$folder" && "$tribunal" audit "${arguments[@]}" >"$2.txt" 2>"$2.log") || code=$?
    printf '%d\t%s\tseed %s\t%d s\t%s\n' $code "$1" "$2" $((SECONDS - began)) \
        "$(cat "$folder/$2.txt" <(tail -n 1 "$folder/$2.log") | sed -n 1p)" | tee -a "$out/results.tsv"
}

mkdir -p "$out"
: >"$out/results.tsv"
systems=()
for system; do
    if ! is_installed "$system"; then
        echo "not installed: $system"
        continue
    fi

    systems+=("$system")
    rm -rf "$(folder_of "$system")"
    mkdir "$(folder_of "$system")"
    [[ $system != init/* ]] || (cd "$(folder_of "$system")" && quietly build_project "${system#init/}")
done
[ ${#systems[@]} -gt 0 ] || unavailable "no system is installed"

for seed in "${seeds[@]}"; do
    for system in "${systems[@]}"; do
        [ "$(jobs -rp | wc -l)" -lt "${JOBS:-$(nproc)}" ] || wait -n
        audit "$system" "$seed" &
    done
done
wait

total=$((${#systems[@]} * ${#seeds[@]}))
passes=$(awk '$1 == 0 { passes++ } END { print passes + 0 }' "$out/results.tsv")
echo "$passes of $total audits passed ($((100 * passes / total)) %), of ${#systems[@]} systems; the reports are in $out"
[ "$passes" = $total ]
