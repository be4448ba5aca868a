#!/usr/bin/env bash
# Which small mistakes in the protocols does nobody notice? Puts hundreds of changes into one build (ci/mutants), takes some
# of them, and lets `simulate` and `explore` look for each, alone and without a hint. Prints a line for each change, the
# ones that were missed last. A change that is missed is a missing property, workload or search, or it makes no difference.
# usage: ci/mutants.sh [EACH [SECONDS [PROTOCOL...]]]      (default: 50 changes of each protocol, 10 seconds for each search)
set -euo pipefail
cd "$(dirname "$0")/.."
unset RUSTFLAGS
each=${1:-50} seconds=${2:-10}
shift $(($# < 2 ? $# : 2))
protocols=${*:-gossip membership multi_paxos paxos primary_backup raft two_phase_commit zab}

place=$PWD/target/mutants
rm -rf "$place/source"
mkdir -p "$place/source" "$place/runs"
git ls-files -z | xargs -0 cp --parents --preserve=timestamps -t "$place/source"
cargo run --quiet --manifest-path ci/mutants/Cargo.toml --target-dir "$place/tool" -- \
  "$place/source/protocols/src" >"$place/all.tsv"
(cd "$place/source" && RUSTFLAGS="--cfg madsim --cap-lints allow" \
  cargo build --quiet --release --package tribunal --target-dir "$place/target")

# The same changes each time: spread evenly over each protocol's code.
for protocol in $protocols; do
  awk -F'\t' -v protocol="$protocol" '$2 == protocol' "$place/all.tsv" |
    awk -v each="$each" '{ line[NR] = $0 } END { for (i = 0; i < each && i < NR; i++) print line[int(i * (NR > each ? NR / each : 1)) + 1] }'
done >"$place/chosen.tsv"

# Prints a line for a change: its number, and the answer of each search. `late` means that no answer came in time.
look() {
  local place=$1 seconds=$2 number=$3 protocol=$4 out answer=() exit=0
  local tribunal=$place/target/release/tribunal runs=$place/runs/$3
  export TRIBUNAL_MUTANT=$number
  # A change may make a node loop for ever within one step, and fill the memory. Then there is no answer, which is not green.
  ulimit -v 6000000
  out=$(timeout -k 1 $((seconds + 8)) "$tribunal" simulate "$protocol" --seeds 0.. --budget "${seconds}s" --jobs 1 \
    --runtime plain --check-determinism 0 --shrink off --expect invalid --out "$runs" 2>&1) || true
  answer+=("$(grep -oE 'INVALID|UNKNOWN|VALID|panicked' <<<"$out" | head -1)")
  timeout "$seconds" "$tribunal" explore "$protocol" --threads 1 -o "$runs.jsonl" >/dev/null 2>&1 || exit=$?
  case $exit in 0) answer+=(VALID) ;; 1) answer+=(INVALID) ;; 2) answer+=(UNKNOWN) ;; 124) answer+=(late) ;; *) answer+=("exit $exit") ;; esac
  rm -rf "$runs"*
  printf '%s\t%s\t%s\n' "$number" "${answer[@]}"
}
export -f look
cut -f1,2 "$place/chosen.tsv" |
  xargs -P "$(nproc)" -L 1 bash -c 'look "$@"' - "$place" "$seconds" >"$place/found.tsv"

# The missed ones first, then the score of each protocol.
join -t $'\t' <(sort "$place/chosen.tsv") <(sort "$place/found.tsv") | awk -F'\t' '
  { all[$2]++; s = ($6 != "VALID"); e = ($7 == "INVALID" || $7 == "exit 70"); simulated[$2] += s; explored[$2] += e; either[$2] += (s || e) }
  !s && !e { print "missed\t" $2 "\t" $3 "\t" $4 "\t" $5 }
  END { print "\nprotocol\tchanges\tsimulate\texplore\teither"
    for (p in all) printf "%s\t%d\t%d\t%d\t%d\n", p, all[p], simulated[p], explored[p], either[p] }'
