#!/usr/bin/env bash
# A replay must stop a C, a Go and a Rust server at a log line, where gdb finds the function that wrote it. Breakpoints
# and more logging must not change the run. Needs `ci/install.sh gdb go tools`.
# The debugging flags of `replay` have no JSON output, so this test also covers their messages.
# usage: ci/tests/debugger.sh path/to/tribunal [c|go|rust]...
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
tribunal=$(realpath "${1:?path to the tribunal binary}")
shift
[ $# -gt 0 ] || set -- c go rust
sources=$(dirname "$(realpath "$0")")/debugger
out=$(mktemp -d)
replay=
trap '[ -z "$replay" ] || kill "$replay" 2>/dev/null; rm -rf "$out"' EXIT
cd "$out"
cp "$sources/subject.toml" .
touch log replay.log

fail() {
    tail -n 60 replay.log log
    echo "DEBUGGER: $*"
    exit 1
}
expect() { # patterns that the last output must have
    for pattern; do grep -qE -- "$pattern" log || fail "no line matches: $pattern"; done
}
audit() {
    "$tribunal" audit subject.toml --virtual-time --faults none --seed 0 --time-limit 2 --shrink off \
        --expect invalid "$@" >log 2>&1 || fail "the audit did not fail"
}
replay() { timeout 60 "$tribunal" replay "$@" >log 2>&1; }
step_of() { "$tribunal" logs --node n2 --grep "$1" | sed -n "${2:-1}s/^ *\([0-9]*\).*/\1/p"; }

# Stops n2 at a moment, and runs the gdb command that the replay prints, with more commands for gdb.
debug() {
    local command='' line commands=()
    for line in "${@:2}"; do commands+=(-ex "$line"); done
    : >replay.log
    timeout 120 "$tribunal" replay --at "$1" --debug n2 >replay.log 2>&1 &
    replay=$!
    until command=$(grep '^  gdb ' replay.log); do
        kill -0 "$replay" 2>/dev/null || fail "the replay did not wait for gdb"
        sleep 0.1
    done
    eval "timeout 100 $command -nx -batch \"\${commands[@]}\"" >log 2>&1 || fail "gdb failed"
    wait "$replay" || fail "the replay failed"
    replay=
}

check() { # a server, its function that logs, and the expression for its count of writes
    audit --set "server=$1"
    debug 'write 2 stored' backtrace 'info threads' "break $2" continue "print $3" next next 'monitor time' delete continue
    expect "^#[0-9]+ .*$2 \(" "^#[0-9]+ .*serve \(" 'waits in (accept|futex|epoll)' "Breakpoint 1, .*$2 \(" '^[$]1 = 2$' \
        'stopped at [0-9.]+s'
    grep -q 'n2 .*write 2 stored' replay.log || fail "the replay did not name the line"
    grep -q 'was identical' replay.log || fail "gdb has changed the run"

    replay --at 'write 2 stored' --node n2 --core || fail "no core file"
    gdb -nx -batch -ex backtrace "server-$1" n2.core >log 2>&1 || fail "gdb cannot read the core file"
    expect "^#[0-9]+ .*$2 \("

    replay target/tribunal/latest --set log=debug --out-dir verbose --expect invalid || fail "the replay with more logging did not fail"
    expect 'identical history'
    grep -q 'request of' verbose/latest/nodes/*/n2.log || fail "the replay did not log more"
    echo "$1: a backtrace with $2 from gdb and from a core file; breakpoints and logging left the run as it was"
}

# A node with a root folder of its own, as from an image: gdb gets its files from the world.
check_own_root() {
    local command library
    mkdir root
    cp server-c root/inside
    for library in $(ldd server-c | grep -o '/[^ ]*'); do install -D "$library" "root$library"; done
    # shellcheck disable=SC2016 # the arguments are those of the script
    printf '#!/bin/sh\nPATH=$PATH:/usr/sbin exec chroot %s/root /inside "$@"\n' "$PWD" >server-confined
    chmod +x server-confined
    audit --set server=confined
    debug 'write 2 stored' backtrace
    expect 'target:/inside' 'apply_write \('

    # shellcheck disable=SC2016 # the variable is that of the command
    replay --at 'n2/write 2 stored/' --node n2 --core --exec 'cat $ROOT/writes' || fail "no core file"
    expect '^[0-9]+$'
    command=$(grep '^  gdb ' log)
    eval "$command -nx -batch -ex backtrace" >log 2>&1 || fail "gdb cannot read the core file"
    expect 'apply_write \('
}

check_more() {
    debug 'write 2 stored' 'print (int) strlen("four")' 'watch writes' continue 'print writes' finish
    expect '^[$]1 = 4$' 'New value = 3' 'serve \('

    # The thread has not got to its file yet. The query runs beside it, so it sees the value that was just logged.
    # shellcheck disable=SC2016 # the variables are those of the command
    replay --at 'n2/write 2 stored/' --exec 'echo "$NODE has $(cat writes)"; tail -n 1 ../n2.log
        bash -c "exec 3<>/dev/tcp/$HOST/$PORT; printf \"*1\r\n\\\$3\r\nGET\r\n\" >&3; head -n 2 <&3"' || fail "--exec failed"
    expect '^n2 has 1$' "^$(sed -n 's/^write 2 stored //p' log)"$'\r$'
    exits 69 replay --at 1s --exec 'exit 3' || fail "a command that failed was not reported"
    expect '1\.000000s' ' 3$'

    exits 64 replay --at 'no such line' --core || fail "a line that was never logged was found"
    exits 64 replay --at 1h --core || fail "a time after the end was reached"
    exits 64 replay --debug n3 || fail "a node that does not exist was accepted"
    expect 'n1, n2'
    exits 64 replay --set colour=red || fail "an unknown parameter was accepted"
    expect colour
    rm n2.core
    replay --core || fail "no core files at the failure"
    expect 'as n[12] calls write'
    [[ -s n1.core && -s n2.core ]] || fail "a core file is missing"

    # The steps are those of the timeline: a log line, and the write to a file after it.
    for step in "$(step_of 'write 2 stored')" "$(step_of 'writes 2 bytes to writes' 2)"; do
        debug "$step" backtrace 'print writes'
        expect 'apply_write \(' '^[$]1 = 2$'
    done

    check_own_root

    audit --set log=crash --nodes 1
    replay --core || fail "no core file at the crash"
    gdb -nx -batch -ex backtrace server-c n1.core >log 2>&1 || fail "gdb cannot read the core file"
    expect SIGABRT 'apply_write \('
    echo "c: watchpoints, calls, commands, a root folder, crashes and errors"
}

for server; do
    case $server in
    c)
        cc -g -pthread -o server-c "$sources/server.c"
        check c apply_write writes
        check_more
        ;;
    go)
        GOCACHE=${GOCACHE:-$out/cache} go build -gcflags='-N -l' -o server-go "$sources/server.go"
        check go main.applyWrite "'main.writes'"
        ;;
    rust)
        rustc --edition 2021 -g -o server-rust "$sources/server.rs"
        check rust server::apply_write register.writes
        ;;
    *) fail "unknown server '$server'" ;;
    esac
done
