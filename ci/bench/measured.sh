# Sourced by benchmarks of whole programs, which set $files to a temporary folder.
# shellcheck shell=bash disable=SC2154

# measured COMMAND…: its exit code, its seconds and its peak of memory in MB, which is looked at every 20 ms. What it prints goes
# to $files/out.
measured() {
    local begin=$EPOCHREALTIME end pid code=0
    "$@" <&0 >"$files/out" 2>&1 &
    pid=$!
    peak_kb "$pid" >"$files/peak" &
    wait "$pid" || code=$?
    end=$EPOCHREALTIME
    wait
    awk -v from="$begin" -v to="$end" -v code="$code" '{ printf "%s %.3f %d\n", code, to - from, $1 / 1024 }' "$files/peak"
}

# peak_kb PID: the peak of a process's memory, as it was last seen before its end.
peak_kb() {
    local peak=0 name kb
    while [ -e "/proc/$1" ]; do
        while read -r name kb _; do
            [ "$name" != VmHWM: ] || peak=$kb
        done <<<"$(cat "/proc/$1/status")"
        sleep 0.02
    done 2>/dev/null
    echo "$peak"
}
