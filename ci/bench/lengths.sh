#!/usr/bin/env bash
# Long histories beside a tenth of their length: every form that is read, and the objects that are hardest to judge.
# usage: ci/bench/lengths.sh [part of a row's name ...]      (needs python3, and 4 GB for files)
# MILLION=10000 makes all histories a hundred times shorter than their names say.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ -n "${TRIBUNAL:-}" ] || cargo build --release --quiet --package tribunal
tribunal=${TRIBUNAL:-$PWD/target/release/tribunal}
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
only=("$@")
. ci/bench/measured.sh

# Spells the native history on standard input in a form that `tribunal convert` does not write.
spelled() {
    python3 -c '
import json, sys
form, began = sys.argv[1], {}
write = sys.stdout.write
sys.stdin.readline()
if form == "csv": write("process,f,value,output,start,end\n")
if form == "json": write("[")
for number, line in enumerate(sys.stdin):
    if form == "json":
        write(("," if number else "") + line)
        continue
    event = json.loads(line)
    process, kind, f, value = event["process"], event["type"], event["f"], event["value"]
    shown = "nil" if value is None else value
    if form == "log":
        write(f"INFO  jepsen.util - {process}\t:{kind}\t:{f}\t{shown}\n")
    elif kind == "invoke":
        began[process] = event
    else:
        begin = began[process]
        if form == "csv":
            argument = "" if begin["value"] is None else begin["value"]
            write("%s,%s,%s,%s,%s,%s\n" % (process, f, argument, value, begin["time"], event["time"]))
        else:
            write(json.dumps({"process": process, "f": f, "value": begin["value"], "output": value,
                              "start": begin["time"], "end": event["time"]}) + "\n")
if form == "json": write("]")
' "$1"
}

# row NAME OPERATIONS FORM MODEL ARGUMENTS: a valid history of that many operations, and a tenth of it.
row() {
    local name=$1 operations=$2 form=$3 model=$4 part wanted=no tenth code seconds memory figures=()
    shift 4
    for part in "${only[@]}"; do [[ $name == *"$part"* ]] && wanted=yes; done
    [ "$wanted" = yes ] || [ ${#only[@]} -eq 0 ] || return 0
    for tenth in 10 1; do
        local generate=("$tribunal" generate --quiet --model "$model" --ops "$((operations / tenth))" "$@")
        local asked=("$files/history" --model "$model") input=/dev/null
        case $form in
            jsonl | edn) "${generate[@]}" --to "$form" -o "$files/history" ;;
            follow)
                "${generate[@]}" -o "$files/history"
                asked=(- --follow --model "$model") input=$files/history
                ;;
            *) "${generate[@]}" | spelled "$form" >"$files/history" ;;
        esac
        read -r code seconds memory < <(measured "$tribunal" check "${asked[@]}" --quiet <"$input")
        [ "$code" = 0 ] || { cat "$files/out"; exit 1; }
        figures+=("$seconds s" "$memory MB")
    done
    printf '| %s | %s | %s | %s | %s |\n' "$name" "${figures[0]}" "${figures[1]}" "${figures[2]}" "${figures[3]}"
}

echo '| history | a tenth | | all of it | |'
echo '|---|---|---|---|---|'
one=${MILLION:-1000000}
ten=$((10 * one))
row '10M register operations, JSON Lines' $ten jsonl register --unique
row '10M register operations, EDN' $ten edn register --unique
row '10M register operations, a JSON array' $ten json register --unique
row "10M register operations, Jepsen's log" $ten log register --unique
row '10M register operations, one JSON object each' $ten operations register --unique
row '10M register operations, CSV' $ten csv register --unique
row '1M operations on a pool, one client' "$one" jsonl unordered-queue --unique --clients 1
row '1M operations on a set, one client' "$one" jsonl linearizable-set --unique --clients 1
row '1M operations on a FIFO queue, values repeat' "$one" jsonl fifo-queue --clients 10
row '1M register operations, --follow' "$one" follow register --clients 10
row '1M register operations, unique values, --follow' "$one" follow register --unique --clients 10
row '1M operations on 50 keys, --follow' "$one" follow kv --keys 50 --clients 10
