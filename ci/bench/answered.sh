#!/usr/bin/env bash
# The share of histories that are answered within 10 s of processor time: objects, clients, crashed operations and
# lengths in all combinations, valid or with a wrong result late, with unique or repeated values.
# usage: ci/bench/answered.sh [N]      (only each Nth combination; 1 by default)
set -euo pipefail
cd "$(dirname "$0")/../.."
if [ -z "${TRIBUNAL:-}" ]; then
    cargo build --release --quiet --package tribunal
    TRIBUNAL=$PWD/target/release/tribunal
fi
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
step=${1:-1} number=0 asked=0 answered=0 wrong=0

# check MODEL CLIENTS PERCENT OPERATIONS INVALID UNIQUE: asks about one history.
check() {
    local crashed=$(($4 * $3 / 100)) expected=0 code=0 unique=()
    [ "$5" = late ] && expected=1
    [ "$6" = unique ] && unique=(--unique)
    "$TRIBUNAL" generate --quiet --model "$1" --clients "$2" --crashed "$crashed" --ops "$4" --invalid "$5" \
        "${unique[@]}" --seed "$number" -o "$files/history.jsonl"
    (
        ulimit -t 10
        exec "$TRIBUNAL" check "$files/history.jsonl" --model "$1" --quiet
    ) >/dev/null 2>&1 || code=$?
    asked=$((asked + 1))
    case $code in
        "$expected") answered=$((answered + 1)) ;;
        0 | 1) wrong=$((wrong + 1)) && echo "WRONG: $*, seed $number" ;;
        *) echo "not answered: $*, seed $number" ;;
    esac
}

for model in register cas-register kv linearizable-set list-append fifo-queue stack priority-queue; do
    for clients in 5 10 25 50; do
        for crashed in 0 5 20; do
            for operations in 300 1000 3000 10000; do
                for invalid in none late; do
                    for values in unique repeated; do
                        number=$((number + 1))
                        [ $((number % step)) = 0 ] || continue
                        check "$model" "$clients" "$crashed" "$operations" "$invalid" "$values"
                    done
                done
            done
        done
    done
done
echo "$answered of $asked histories are answered rightly, $wrong wrongly"
[ "$wrong" = 0 ]
