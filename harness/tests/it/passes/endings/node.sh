#!/bin/sh
# A node that evaluates its first argument once after a second, and its second argument when it is told to stop.

# shellcheck disable=SC2317,SC2329 # The arguments call these functions.
{
    segv() { kill -SEGV $$; }
    panic() { echo 'panic: lost my place'; exit 2; }
    overflow() { echo 'SUMMARY: AddressSanitizer: heap-buffer-overflow in flush'; }
    fail() {
        echo '{"antithesis_assert": {"assert_type": "always", "condition": false, "message": "'"$1"'"}}' \
            >> "$ANTITHESIS_SDK_LOCAL_OUTPUT"
    }
    hang() { trap '' TERM; sleep 1000; }
    until_full() { while echo entry >> journal; do sleep 0.05; done; }
}

trap 'eval "$2"; exit 0' TERM
echo started
sleep 1
if mkdir once 2> /dev/null; then eval "$1"; fi
while :; do sleep 1; done
