#!/usr/bin/env bash
# The tests that take too long for every push. Runs all steps even if some fail, and then prints their results.
# usage: ci/nightly.sh [--quick] [STEP|GROUP]...      (default: all)
#        ci/nightly.sh --list
#   --quick   fewer seeds and cases, to see whether the steps work
#   TRIBUNAL  an optimised binary, instead of `cargo build --release`
#   EXAMPLES  a folder with the examples `maelstrom` and `subject`, instead of those of the test build
#   SEED      the seed of random tests (default: the date)
# Logs and run folders go to target/nightly. A step that the machine cannot run is a failure only if CI is set.
set -euo pipefail
[ -z "${TRIBUNAL:-}" ] || TRIBUNAL=$(realpath "$TRIBUNAL")
[ -z "${EXAMPLES:-}" ] || EXAMPLES=$(realpath "$EXAMPLES")
cd "$(dirname "$0")/.."
. ci/lib.sh
unset RUSTFLAGS
logs=$PWD/target/nightly

# A step is stopped after its MINUTES. Those of a group add up to at most 340, to fit into one job of the workflow.
steps() {
    cat <<'END'
STEP            GROUP      MINUTES  TESTS
simulate        protocols  60       Raft on 100,000 seeds
bugs            protocols  10       all planted bugs, and gossip against theory
states          protocols  30       the golden state counts, and the default search of each protocol
searches        protocols  60       all large recommended searches
long-searches   protocols  15       checkpoints and shards
reductions      protocols  60       that no reduction hides a planted bug
shortest        protocols  5        shrinking to the shortest trace
hard-histories  protocols  40       verdicts on histories with many clients, crashes and bursts
long-histories  protocols  20       ten million operations, and half a million in each format
heuristics      protocols  30       that each heuristic of the linearizability checker is needed
ceph            audits     15       the Ceph rows of docs/reference/built-in-servers.md
etcd            audits     40       the etcd rows
mariadb         audits     20       the MariaDB rows
mysql           audits     10       that MySQL loses updates under REPEATABLE READ
nats            audits     10       the NATS rows
ovsdb           audits     15       the OVSDB rows
postgres        audits     55       the PostgreSQL and Patroni rows
pysyncobj       audits     15       the PySyncObj rows
redis           audits     15       the Redis rows
s3              audits     15       the conditional writes of MinIO and SeaweedFS
sqlite          audits     20       the SQLite row
zookeeper       audits     30       the ZooKeeper rows
debugger        audits     10       gdb on replays of Go and Rust servers
scaffolds       audits     20       the Go, Java, Python and Rust projects of `tribunal init`
corpus          audits     10       that a search finds planted bugs on any number of threads, and passes its corpus on
machine         audits     10       that a search finds bugs of half-open connections, drifting clocks and unlocks
slurm           audits     20       a campaign on Slurm
release         audits     20       the archive, the wheel and the CI recipes
gate            defaults   180      that plain audits of the built-in servers and the projects of `tribunal init` pass
matrix          tests      60       the slow cells of the fault matrix, and its product with other features
matrix-fuse     tests      20       its disk faults in real time
slow-tests      tests      50       the ignored tests, such as those of the search's power, and all cases of the others
random          tests      40       property tests with more cases and a new seed
workers         tests      10       one search on 1 to 8 processes, also after a kill
specifications  tests      20       exploration against the state counts of TLA+ specifications
maelstrom       tests      45       that runs of Maelstrom programs are deterministic
programs        tests      20       explore maelstrom on whole implementations, with and without mistakes
events          tests      40       a planted bug for each property of protocol events, and exported events
real-logs       tests      5        the logs of etcd, NATS, OVSDB and ZooKeeper, with and without a planted second leader
hosts           tests      30       nodes behind ssh
libraries       packages   90       known bugs of raft-rs, omnipaxos and openraft
crates          packages   30       the output of `cargo package`, and the library's examples
installs        packages   30       `cargo install --git` and `pip install`
axum            packages   30       audits from a #[test]
features        packages   20       each optional capability alone, and the errors without it
cached          packages   20       the library's examples on madsim and raftbare
columns         packages   20       Parquet against DuckDB, pandas and Polars
tools           packages   20       the mutation tool, and that the benchmarks of other libraries compile
licences        packages   20       the licences and sources of dependencies
advisories      packages   20       dependencies against the RustSec database
arm64-worlds    arm64      60       the conformance suite and the other tests of virtual time, on emulated arm64
arm64-audits    arm64      90       audits, replays and gdb there
END
}

# size FULL QUICK
size() { if [ -n "${QUICK:-}" ]; then echo "$2"; else echo "$1"; fi; }

tribunal() { "$TRIBUNAL" "$@" --out-dir "$logs/runs"; }

# All steps select the whole workspace and so share one build. With -p, cargo would build again with other features.
cargo_test() { cargo test --workspace --locked --quiet "$@"; }

build_examples() {
    [ -n "${EXAMPLES:-}" ] || cargo_test --no-run
    EXAMPLES=${EXAMPLES:-$PWD/target/debug/examples}
}

random_tests() {
    local tests test
    tests=$(cargo_test --no-run --message-format json-render-diagnostics | jq --raw-output --exit-status --slurp '
        .[] | select(.profile.test and (.package_id | test("#tribunal-(histories|checkers)@"))) | .executable')
    while read -r test; do
        PROPTEST_RNG_SEED=$SEED PROPTEST_CASES=$(size 1500 256) HISTORIES=$(size 100000 1500) \
            TRANSACTIONS=$(size 1000000 2000) "$test" --quiet
    done <<<"$tests"
}

# Runs the ignored tests too, and all cases of the others. The matrix has its own steps.
slow_tests() {
    ci/install.sh chromium axe etcd mariadb postgres redis go
    [ -n "${QUICK:-}" ] || export FULL_VOLUME=1
    # The tests of layouts bound their share of refusals, which holds only for their own seeds.
    SEED=0 cargo_test --tests --no-fail-fast -- "$(size --include-ignored --ignored)" --skip matrix:: --skip external_histories \
        --skip in_namespaces_of_linux
}

check_tools() {
    cargo clippy --manifest-path ci/tests/mutants/Cargo.toml --target-dir target --locked --quiet --all-targets -- -D warnings
    cargo test --manifest-path ci/tests/mutants/Cargo.toml --target-dir target --locked --quiet
    ci/bench/comparisons.sh check
}

arm64_worlds() {
    local tests=(ci/arm64/cargo.sh test --package tribunal-virtual-time --locked --quiet --lib --test worlds --)
    [ -z "${QUICK:-}" ] || tests+=(conformance arm64)
    ci/arm64/setup.sh
    "${tests[@]}"
    KERNEL=16k CPU=max,pauth-impdef=on "${tests[@]}"
}

run_step() {
    ci/install.sh tools
    case $1 in
    simulate)
        tribunal simulate --workload register,kv,append --seeds "0..$(size 100000 300)"
        tribunal simulate --workload any --seeds "0..$(size 10000 30)"
        ;;
    bugs)
        tribunal bugs
        tribunal spread --quiet --nodes 8,16,64 --trials 100
        ;;
    states) ci/tests/exploration.sh "$TRIBUNAL" ${QUICK:+short} ;;
    workers) ci/tests/workers.py "$TRIBUNAL" ${QUICK:+short} ;;
    searches) if [ -n "${QUICK:-}" ]; then tribunal explore gossip --all-searches; else tribunal explore all --all-searches --budget 1h; fi ;;
    long-searches) ci/tests/long-searches.sh "$TRIBUNAL" ;;
    reductions) ci/tests/reductions.sh "$TRIBUNAL" "$(size 1 20)" ;;
    shortest) ci/bench/shortest.sh "$TRIBUNAL" ;;
    hard-histories)
        ci/bench/answered.sh "$(size 7 101)"
        ci/bench/bursts.py "$SEED" ${QUICK:+--only register}
        ;;
    long-histories)
        ci/bench/speed.py "$TRIBUNAL" --cap 120 --scale "$(size 100 1)" --only '^model register$'
        ci/bench/speed.py "$TRIBUNAL" --cap 120 --scale "$(size 10 0.2)" --only '^format [a-z-]+(, recorded)?$|--follow|^model .*(queue|-set)$'
        ;;
    heuristics) ci/bench/ablation.py ${QUICK:+--quick} ;;

    mysql | s3)
        command -v micromamba >/dev/null || unavailable "these servers need micromamba"
        ci/servers.sh "$TRIBUNAL" "$1"
        ;;
    ceph | etcd | mariadb | nats | ovsdb | postgres | pysyncobj | redis | sqlite | zookeeper) ci/servers.sh "$TRIBUNAL" "$1" ;;
    gate)
        ci/install.sh etcd go java mariadb nats ovsdb postgres pysyncobj redis
        if [ -n "${QUICK:-}" ]; then ci/gate.sh "$TRIBUNAL" short; else OUT=$logs/gate ci/gate.sh "$TRIBUNAL"; fi
        ;;
    debugger)
        ci/install.sh gdb go
        ci/tests/debugger.sh "$TRIBUNAL" go rust
        ;;
    scaffolds)
        ci/tests/scaffolds.sh "$TRIBUNAL"
        ci/tests/python.sh "$TRIBUNAL" ${QUICK:+short}
        ;;
    corpus) ci/tests/search.sh "$TRIBUNAL" ${QUICK:+short} ;;
    machine)
        ci/install.sh go
        ci/tests/machine.sh "$TRIBUNAL" ${QUICK:+short}
        ;;
    slurm) ci/tests/slurm.sh "$TRIBUNAL" ;;
    release)
        ci/release.sh
        ci/release/recipes.sh target/release-archives
        ;;

    # Cells in real time must not disturb each other.
    matrix)
        ci/install.sh linters
        cargo_test --test it -- matrix:: --skip with_fuse --ignored --test-threads 1
        ;;
    matrix-fuse)
        [ -w /dev/fuse ] || unavailable "no access to /dev/fuse"
        cargo_test --test it -- with_fuse --ignored --test-threads 1
        ;;
    slow-tests) slow_tests ;;
    random) random_tests ;;
    specifications) cargo_test --bench exploration -- "$(size '4 ballots' '4 ballots, packed')" ;;
    maelstrom)
        build_examples
        ci/bench/audit.sh "$TRIBUNAL" "$EXAMPLES/maelstrom" "$(size 1000 10)"
        ;;
    programs)
        ci/install.sh go
        ci/tests/explore-programs.py "$TRIBUNAL" ${QUICK:+votes-twice}
        ;;
    events)
        ci/install.sh go
        ci/tests/events.py "$TRIBUNAL" ${QUICK:+/correct}
        ci/tests/exported-events.sh "$TRIBUNAL" "$(size 1000 20)"
        ;;
    real-logs)
        ci/install.sh etcd nats ovsdb zookeeper
        ci/tests/real_logs.py "$TRIBUNAL" "$logs/real-logs"
        ;;
    hosts)
        build_examples
        ci/tests/hosts.sh "$TRIBUNAL" "$EXAMPLES/subject"
        ;;

    libraries) ci/tests/libraries.sh "$(size 1000 50)" "$(size release dev)" ;;
    crates) ci/release/packages.sh ;;
    installs) ci/release/installs.sh ;;
    axum) ci/tests/axum.sh ${QUICK:+mistakes a_missing_sync} ;;
    features) ci/tests/features.sh --build ;;
    cached) cargo test --manifest-path harness/examples/library/Cargo.toml --target-dir target --locked --quiet -p cached -p raftbare-glue ;;
    columns) ci/tests/columns.sh ;;
    tools) check_tools ;;
    licences)
        ci/install.sh cargo-deny
        target/tools/cargo-deny/bin/cargo-deny --all-features check licenses bans sources
        ;;
    advisories)
        ci/install.sh cargo-deny
        target/tools/cargo-deny/bin/cargo-deny fetch db || unavailable "the advisory database cannot be fetched"
        target/tools/cargo-deny/bin/cargo-deny --all-features check advisories
        ;;

    arm64-worlds) arm64_worlds ;;
    arm64-audits)
        ci/arm64/setup.sh
        ci/arm64/cargo.sh build --workspace --locked --quiet --bin tribunal
        local binary=${ARM64:-target/arm64}/build/aarch64-unknown-linux-gnu/debug/tribunal
        ci/arm64/run.sh ci/tests/replays.sh "$binary" ${QUICK:+c}
        ci/arm64/run.sh ci/tests/debugger.sh "$binary" c
        ;;
    *) usage "step '$1' has no commands" ;;
    esac
}

usage() {
    echo "ci/nightly.sh: $*" >&2
    exit 64
}

# supervise STEP MINUTES: runs a step in a new shell, because `set -e` has no effect in a function whose status is tested.
supervise() {
    timeout --kill-after 1m "$2m" ci/nightly.sh --step "$1" </dev/null >"$logs/$1.log" 2>&1 &
    local pid=$!
    # timeout has its own process group, which Ctrl-C does not reach.
    trap 'is_interrupted=1; kill $pid 2>/dev/null || true' INT TERM
    tail --lines +1 --follow --sleep-interval 0.2 --pid $pid "$logs/$1.log" &
    wait $!
    wait $pid
}

# Runs the steps on standard input, and prints their results.
run_all() {
    local step minutes code result elapsed user system rows=() failures=0 is_interrupted='' TIMEFORMAT='%0R %0U %0S'
    mkdir -p "$logs"
    while read -r step _ minutes _; do
        if [ -n "$is_interrupted" ]; then
            rows+=("$step" 'not run' - -)
            continue
        fi

        printf '\n== %s\n' "$step"
        : >"$logs/$step.log"
        code=0
        { time supervise "$step" "$minutes" || code=$?; } 2>"$logs/$step.time"

        case $code in
        0) result=passed ;;
        "$UNAVAILABLE") result=unavailable ;;
        124) result='TIMED OUT' ;;
        *) result="FAILED ($code)" ;;
        esac
        [ -z "$is_interrupted" ] || result=interrupted
        [[ $result = passed || ($result = unavailable && -z ${CI:-}) ]] || failures=$((failures + 1))
        read -r elapsed user system < <(tail -n 1 "$logs/$step.time")
        rows+=("$step" "$result" "$elapsed" $((user + system)))
    done

    printf '\n== results at %s size, with SEED=%s\n' "$(size full quick)" "$SEED"
    printf '%-16s %-13s %8s %12s\n' step result seconds CPU-seconds "${rows[@]}"
    [ -z "$is_interrupted" ] || exit 130
    [ $failures = 0 ]
}

if [ "${1:-}" = --step ]; then
    run_step "$2"
    exit
fi

export QUICK='' SEED=${SEED:-$(date +%Y%m%d)}
# Packages outside the workspace get its dev profile, so that they share its compiled dependencies.
export CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_DEV_LTO=off CARGO_INCREMENTAL=0
export CARGO_PROFILE_TEST_DEBUG_ASSERTIONS=true CARGO_PROFILE_TEST_CODEGEN_UNITS=1
chosen=()
for argument; do
    case $argument in
    --list) steps && exit ;;
    --quick) QUICK=1 ;;
    *)
        matching=$(steps | awk -v name="$argument" 'NR > 1 && ($1 == name || $2 == name)')
        [ -n "$matching" ] || usage "unknown step or group '$argument'; see --list"
        chosen+=("$matching")
        ;;
    esac
done
[ ${#chosen[@]} -gt 0 ] || chosen=("$(steps | tail -n +2)")

# The steps of `packages` and `arm64` build their own programs.
if [ -z "${TRIBUNAL:-}" ] && [ -n "$(printf '%s\n' "${chosen[@]}" | awk '$2 != "packages" && $2 != "arm64"')" ]; then
    cargo build --release --locked --quiet --package tribunal
    export TRIBUNAL=$PWD/target/release/tribunal
fi
run_all < <(printf '%s\n' "${chosen[@]}")
