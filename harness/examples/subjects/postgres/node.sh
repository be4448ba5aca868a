#!/usr/bin/env bash
# One PostgreSQL server in the current folder, which it keeps its data in.   usage: node.sh PORT FSYNC
# The server does not run as root. Root is called otherwise in a user namespace, or else becomes `postgres`, the user that
# Debian's package makes.
set -euo pipefail
# Another release than Debian's is found where its programs are first in the search path.
initdb=$(command -v initdb || find /usr/lib/postgresql -name initdb | sort -V | tail -1)
programs=$(dirname "$initdb")
data=$PWD/data
user=()
if [ "$(id -u)" != 0 ]; then
    :
elif unshare --user --map-user=1000 true 2>/dev/null; then
    user=(unshare --user --map-user=1000)
else
    user=(setpriv --reuid postgres --regid postgres --clear-groups)
    mkdir -p "$data" && chown postgres "$data"
fi
cd /
if [ ! -e "$data/PG_VERSION" ]; then
    "${user[@]}" "$programs/initdb" --pgdata "$data" --username tribunal --auth trust >/dev/null
fi
# A crash right after the server has created its lock file leaves it empty, and an operator has to remove it.
grep -qs '^[0-9]' "$data/postmaster.pid" || rm -f "$data/postmaster.pid"
exec "${user[@]}" "$programs/postgres" -D "$data" -p "$1" -h 127.0.0.1 -k '' -B 16MB -c fsync="$2"
