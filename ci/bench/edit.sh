#!/usr/bin/env bash
# Measures the edit loop: adds one statement to a function, and runs one integration test that uses its crate.
# The checkout's own settings and test build are used. Its files are restored at the end.
# usage: ci/bench/edit.sh CHECKOUT [audit | engine | raft]...      (default: all three)
set -euo pipefail
cd "${1:?path to a checkout}"
edits=("${@:2}")
[ ${#edits[@]} -gt 0 ] || edits=(audit engine raft)
out=$(mktemp -d)
edited=()
restore() {
    for file in "${edited[@]}"; do cp "$out/$file" "$file"; done
    rm -rf "$out"
}
trap restore EXIT
cargo_test=(cargo test --workspace --locked --quiet --test it)

# measure NAME FILE TEST
measure() {
    local TIMEFORMAT='%0R %0U %0S' wall user system
    cp --parents --no-clobber "$2" "$out"
    edited+=("$2")
    # A new number each time, so that the compiler has not cached the result.
    sed -i -E "0,/^ *(pub[a-z()]* )?fn .*\{$/s//&\nstd::hint::black_box($RANDOM);/" "$2"
    if cmp --silent "$2" "$out/$2"; then echo "$2 has no function to edit" >&2 && exit 1; fi

    if ! { time "${cargo_test[@]}" "$3" >"$out/log" 2>&1; } 2>"$out/time" || ! grep -q ' 1 passed' "$out/log"; then
        cat "$out/log" >&2
        exit 1
    fi
    read -r wall user system <"$out/time"
    printf '%-8s %5d s %5d CPU-s\n' "$1" "$wall" $((user + system))
}

"${cargo_test[@]}" --no-run
for edit in "${edits[@]}"; do
    case $edit in
    audit) measure audit harness/audit/src/server/hang.rs a_search_names_what_it_has_not_tried ;;
    engine) measure engine harness/engine/src/conclude/doubt.rs a_run_that_is_stopped_is_unknown ;;
    raft) measure raft protocols/src/raft/election.rs a_run_that_is_stopped_is_unknown ;;
    *) echo "unknown edit '$edit'" >&2 && exit 64 ;;
    esac
done
