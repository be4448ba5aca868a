#!/bin/sh
# A client that keeps registers in files. It does not read the keys that begin with its argument.

while read -r line; do
    key=${line#*'"key":"'}
    key=${key%%'"'*}
    value=${line#*'"value":'}
    # shellcheck disable=SC2254 # The argument is a pattern.
    case $line in
    *'"read"'*'"key":"'$1*) echo '{"type": "fail", "error": "unsupported"}' ;;
    *'"read"'*)
        value=null
        [ ! -e "/tmp/key-$key" ] || read -r value <"/tmp/key-$key"
        echo "{\"type\": \"ok\", \"value\": $value}"
        ;;
    *'"write"'*)
        echo "${value%\}}" >"/tmp/key-$key"
        echo '{"type": "ok"}'
        ;;
    *) echo '{"type": "fail", "error": "unsupported"}' ;;
    esac
done
