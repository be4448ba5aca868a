#!/usr/bin/env bash
# Which small mistakes in the protocols does nobody notice? Puts hundreds of changes into one build (ci/tests/mutants), takes some
# of them, and lets `simulate` and `explore` look for each, alone and without a hint. Prints the score, and the
# changes that were missed. Such a change is a missing property, workload or search, or ci/tests/mutants/harmless.tsv says why not.
# usage: [SHORT=SECONDS] [SIMULATE=SECONDS] [OFFSET=FRACTION] [JOBS=N] [BUILT=1] ci/tests/mutants.sh [EACH [SECONDS [PROTOCOL...]]]
#        The default is 50 changes of each protocol, and 30 seconds for each search, on all cores.
#        SHORT     the time for a change that is listed as harmless; 0 skips it
#        SIMULATE  the time of `simulate` for the other changes
#        OFFSET    draws other changes, at this fraction of the way from one to the next
#        BUILT     uses the last build
set -euo pipefail
cd "$(dirname "$0")/../.."
unset RUSTFLAGS
each=${1:-50} seconds=${2:-30}
export SHORT=${SHORT:-$seconds} SIMULATE=${SIMULATE:-$seconds}
jobs=${JOBS:-$(nproc)}
shift $(($# < 2 ? $# : 2))
protocols=${*:-gossip membership multi_paxos paxos primary_backup raft two_phase_commit zab}

place=$PWD/target/mutants
mkdir -p "$place/runs" "$place/answers"
if [ -z "${BUILT:-}" ]; then
  rm -rf "$place/source"
  mkdir "$place/source"
  git ls-files -z | xargs -0 cp --no-dereference --parents --preserve=timestamps -t "$place/source"
  cargo run --quiet --jobs "$jobs" --manifest-path ci/tests/mutants/Cargo.toml --target-dir "$place/tool" -- \
    "$place/source/protocols/src" >"$place/all.tsv"
  (cd "$place/source" && RUSTFLAGS="--cfg madsim --cap-lints allow" \
    cargo build --quiet --jobs "$jobs" --release --package tribunal --target-dir "$place/target")
fi

# The same changes each time: spread evenly over each protocol's code.
for protocol in $protocols; do
  awk -F'\t' -v protocol="$protocol" '$2 == protocol' "$place/all.tsv" |
    awk -v each="$each" -v offset="${OFFSET:-0}" '{ line[NR] = $0 }
      END { for (i = 0; i < each && i < NR; i++) print line[int((i + offset) * (NR > each ? NR / each : 1)) + 1] }'
done | awk -F'\t' -v OFS='\t' '
  NR == FNR { if (!/^#/) reason[$2, $3, $4, $5] = $1; next }
  { split($3, at, ":"); key = $2 SUBSEP at[1] SUBSEP $4 SUBSEP $5; print $0, (key in reason ? reason[key] : "matters") }
' ci/tests/mutants/harmless.tsv - >"$place/chosen.tsv"

# Prints a line for a change: its number, the answer of each search, and the CPU-seconds and the method of `explore`.
# `late` means that no answer came in time.
look() {
  local place=$1 seconds=$2 number=$3 protocol=$4 reason=$5 simulate=$SIMULATE out answer=(VALID) exit=0
  local tribunal=$place/target/release/tribunal runs=$place/runs/$3
  export TRIBUNAL_MUTANT=$number
  [ "$reason" = matters ] || seconds=$SHORT simulate=$SHORT
  if [ "$seconds" = 0 ]; then
    printf '%s\tVALID\tskipped\t0\t-\n' "$number"
    return
  fi

  # A change may make a node loop forever within one step, and fill the memory. Then there is no answer, which is not green.
  ulimit -v 6000000
  # A probe that is never hit shows only at the end of a sweep, so the first sweep has a quarter of the time.
  local first=0 quarter=$((simulate < 20 ? simulate : simulate / 4))
  for budget in $quarter $((simulate - quarter)); do
    [ "$budget" -gt 0 ] && [ "${answer[0]}" = VALID ] || break
    out=$(timeout -k 1 $((budget + 8)) "$tribunal" simulate "$protocol" --seeds "$first.." --budget "${budget}s" --jobs 1 \
      --runtime plain --check-determinism 0 --shrink off --expect invalid --out "$runs" 2>&1) || true
    answer[0]=$(grep -oE 'INVALID|UNKNOWN|VALID|panicked' <<<"$out" | head -1) || true
    first=1000000
  done
  printf '%s\n' "$out" >"$place/answers/$number.txt"

  local TIMEFORMAT=%U json=$place/answers/$number.json used method
  used=$({ time timeout -k 1 $((seconds + 5)) "$tribunal" explore "$protocol" --budget "${seconds}s" --threads 1 \
    --message-format json -o "$runs.jsonl" >"$json" 2>/dev/null; } 2>&1) || exit=$?
  case $exit in 0) answer+=(VALID) ;; 1) answer+=(INVALID) ;; 2) answer+=(UNKNOWN) ;; 124) answer+=(late) ;; *) answer+=("exit $exit") ;; esac
  method=$(grep -o '"found_by":"[^"]*' "$json" | cut -d'"' -f4) || true
  rm -rf "$runs" "$runs".*
  printf '%s\t%s\t%s\t%s\t%s\n' "$number" "${answer[@]}" "${used##*$'\n'}" "${method:--}"
}
export -f look
cut -f1,2,6 "$place/chosen.tsv" |
  xargs -P "$jobs" -L 1 bash -c 'look "$@"' - "$place" "$seconds" >"$place/found.tsv"

# A change is noticed by an answer that is not green. Of the harmless ones, only those that were missed are left out.
join -t $'\t' <(sort "$place/chosen.tsv") <(sort "$place/found.tsv") | sort -n | awk -F'\t' '
  function count(p) { all[p]++; simulated[p] += s; explored[p] += e; either[p] += (s || e); harmless[p] += h }
  { s = ($7 != "VALID"); e = ($8 == "INVALID" || $8 == "exit 70"); h = (!s && !e && $6 != "matters"); count($2); count("all") }
  !s && !e && !h { print "missed\t" $1 "\t" $2 "\t" $3 "\t" $4 "\t" $5 }
  END {
    printf "\n%-18s %8s %8s %8s %8s %8s %6s %11s\n", "protocol", "changes", "simulate", "explore", "either", "harmless", "share", "by explore"
    for (p in all) printf "%-18s %8d %8d %8d %8d %8d %5.0f%% %10.0f%%\n", p, all[p], simulated[p], explored[p], either[p], harmless[p],
      100 * either[p] / (all[p] - harmless[p]), 100 * explored[p] / (all[p] - harmless[p]) | "sort"
  }'
