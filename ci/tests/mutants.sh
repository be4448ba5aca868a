#!/usr/bin/env bash
# Which small mistakes in the protocols does nobody notice? Puts hundreds of changes into one build (ci/tests/mutants), takes some
# of them, and lets `simulate` and `explore` look for each, alone and without a hint. Prints the score, and the
# changes that were missed. Such a change is a missing property, workload or search, or ci/tests/mutants/harmless.tsv says why not.
# usage: [JOBS=N] [BUILT=1] ci/tests/mutants.sh [PART [SECONDS [PROTOCOL...]]]
#        PART     0 to 7 (default) change conditions and statements, 8 to 10 values, 11 to 15 relations, predicates and
#                 operands, and 16 to 20 make values off by one, unlimited or another variant; each has 200 to 330 changes,
#                 of which the harmless ones are not run
#        SECONDS  the time for each search (default 30); `simulate` runs only if `explore` finds nothing
#        BUILT    uses the last build
set -euo pipefail
cd "$(dirname "$0")/../.."
unset RUSTFLAGS
part=${1:-7} seconds=${2:-30}
jobs=${JOBS:-$(nproc)}
shift $(($# < 2 ? $# : 2))
protocols=${*:-gossip membership multi_paxos paxos primary_backup raft two_phase_commit zab}

place=$PWD/target/mutants
mkdir -p "$place/runs" "$place/answers"
if [ -z "${BUILT:-}" ]; then
  rm -rf "$place/source"
  mkdir "$place/source"
  git ls-files -z | xargs -0 cp --no-dereference --parents --preserve=timestamps -t "$place/source"
  CARGO_TARGET_DIR=$place/tool cargo run --quiet --jobs "$jobs" --manifest-path ci/tests/mutants/Cargo.toml -- \
    "$place/source/protocols/src" >"$place/all.tsv"
  (cd "$place/source" && RUSTFLAGS="--cfg madsim --cap-lints allow" \
    cargo build --quiet --jobs "$jobs" --release --package tribunal --target-dir "$place/target")
fi

awk -F'\t' -v OFS='\t' -v part="$part" -v protocols=" $protocols " '
  NR == FNR { if (!/^#/) reason[$2, $3, $4, $5, $6] = $1; next }
  $6 == part && index(protocols, " " $2 " ") {
    split($3, at, ":"); key = $2 SUBSEP at[1] SUBSEP $4 SUBSEP $5
    key = key SUBSEP ((key, "") in reason ? "" : ++seen[key])
    $6 = (key in reason ? reason[key] : "matters"); print
  }
' ci/tests/mutants/harmless.tsv "$place/all.tsv" >"$place/chosen.tsv"

# Prints a line for a change: its number, the verdicts of `simulate` and `explore`, and the CPU-seconds and the method of
# `explore`. `late` means that no verdict came in time.
look() {
  local place=$1 seconds=$2 number=$3 protocol=$4 reason=$5 explored simulated=skipped exit=0
  local tribunal=$place/target/release/tribunal runs=$place/runs/$3 answer=$place/answers/$3
  export TRIBUNAL_MUTANT=$number
  if [ "$reason" != matters ]; then
    printf '%s\tskipped\tskipped\t0\t-\n' "$number"
    return
  fi

  # A change may make a node loop forever within one step, and fill the memory.
  ulimit -v 6000000
  local TIMEFORMAT=%U used method
  used=$({ time timeout -k 1 $((seconds + 5)) "$tribunal" explore "$protocol" --budget "${seconds}s" --jobs 1 \
    --message-format json -o "$runs.jsonl" --out-dir "$runs" >"$answer.json" 2>/dev/null; } 2>&1) || exit=$?
  case $exit in
    0) explored=VALID ;;
    1) explored=INVALID ;;
    2) explored=UNKNOWN ;;
    70) explored=panicked ;;
    *) explored=late ;;
  esac
  method=$(jq --raw-output 'first(.. | .found_by? | strings)' "$answer.json")

  if [ "$explored" != INVALID ] && [ "$explored" != panicked ]; then
    exit=0
    timeout -k 1 $((seconds + 8)) "$tribunal" simulate "$protocol" --seeds 0.. --budget "${seconds}s" --jobs 1 \
      --runtime plain --check-determinism 0 --shrink off --expect invalid --out-dir "$runs" \
      --message-format json >"$answer.jsonl" 2>/dev/null || exit=$?
    simulated=$(jq --raw-output --slurp --argjson exit "$exit" '
      if any(.answer == "invalid") then "INVALID"
      elif any(.event == "panicked") or $exit == 70 then "panicked"
      elif $exit >= 124 then "late"
      else last.conclusion.answer // empty | ascii_upcase end' "$answer.jsonl")
  fi
  rm -rf "$runs" "$runs".*
  printf '%s\t%s\t%s\t%s\t%s\n' "$number" "${simulated:-late}" "$explored" "${used##*$'\n'}" "${method:--}"
}
export -f look
cut -f1,2,6 "$place/chosen.tsv" |
  xargs -P "$jobs" -L 1 bash -c 'look "$@"' - "$place" "$seconds" >"$place/found.tsv"

# `simulate` notices a change by any verdict but VALID, for example because a probe is never hit. A timeout does not count.
join -t $'\t' <(sort "$place/chosen.tsv") <(sort "$place/found.tsv") | sort -n | awk -F'\t' '
  function count(p) { all[p]++; matter[p] += m; explored[p] += e; either[p] += (s || e) }
  { m = ($6 == "matters"); s = ($7 ~ /INVALID|UNKNOWN|panicked/); e = ($8 == "INVALID" || $8 == "panicked"); count($2); count("all") }
  m && !s && !e { print "missed\t" $1 "\t" $2 "\t" $3 "\t" $4 "\t" $5 }
  END {
    printf "\n%-18s %8s %8s %14s %14s\n", "protocol", "changes", "matter", "explore", "either"
    fflush()
    for (p in all) printf "%-18s %8d %8d %7d (%3.0f%%) %7d (%3.0f%%)\n", p, all[p], matter[p],
      explored[p], 100 * explored[p] / matter[p], either[p], 100 * either[p] / matter[p] | "sort"
  }'
