# Functions that the scripts share.
# shellcheck shell=bash

# The exit code of a test that this machine cannot run, as in Automake.
UNAVAILABLE=77

# unavailable REASON
unavailable() {
    echo "cannot run here: $*" >&2
    exit $UNAVAILABLE
}

# exits CODES COMMAND...: succeeds if the command exits with one of the codes, such as 1 or '0|1|2'.
exits() {
    local code=0
    "${@:2}" || code=$?
    [[ $code =~ ^($1)$ ]] && return
    echo "exit code $code instead of $1: ${*:2}" >&2
    return 1
}

# quietly COMMAND...: prints the command's output only if it fails.
quietly() {
    local output
    output=$("$@" 2>&1) && return
    echo "$output" >&2
    return 1
}

# holds FILTER [FILE...]: succeeds if a jq filter is true for some line of JSON.
holds() {
    jq --exit-status --slurp "any($1)" "${@:2}" >/dev/null && return
    echo "no line of JSON has: $1" >&2
    return 1
}
