#!/bin/sh
# Runs a server, and reports one thing during its workload: node.sh WHAT COMMAND...

assertion() {
    printf '{"antithesis_assert": {"assert_type": "%s", "must_hit": %s, "condition": %s, "message": "sound"}}\n' \
        "$@" >>"$ANTITHESIS_SDK_LOCAL_OUTPUT"
}
terms() { printf '{"tribunal": "raft/1", "event": "term", "term": %s}\n' "$@"; }

sleep 0.2 && case $1 in
holds) assertion always true true ;;
fails) assertion always true false ;;
unreachable) assertion reachability false false ;;
forwards) terms 1 2 ;;
backwards) terms 1 2 1 ;;
once) echo 'paid 1' ;;
twice) printf 'paid 1\npaid 1\n' ;;
esac &
shift
exec "$@"
