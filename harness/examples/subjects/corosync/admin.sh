#!/usr/bin/env bash
# Starts, adds and removes nodes as corosync.conf(5) describes. member.py reloads the file when it changes.
# usage: admin.sh start PORT TRANSPORT NODE,... | add NODE FOLDER... | remove NODE FOLDER...
# A NODE is NAME=HOST:PORT. The first FOLDER has the master copy of the file.
set -euo pipefail

stanza() {
    local name=${1%=*} address=${1#*=}
    printf 'node {\nname: %s\nnodeid: %s\nring0_addr: %s\n}\n' "$name" "${name#n}" "${address%:*}"
}

first_configuration() {
    printf '%s\n' 'system {' 'state_dir: .' 'sched_rr: no' 'move_to_root_cgroup: no' 'allow_knet_handle_fallback: yes' '}'
    printf '%s\n' 'logging {' 'to_stderr: yes' 'to_syslog: no' 'blackbox: off' 'timestamp: hires' '}'
    printf '%s\n' 'uidgid {' "uid: $UID" '}'
    printf '%s\n' 'totem {' 'version: 2' 'cluster_name: test' "transport: $1" 'token: 1000' '}'
    printf '%s\n' 'quorum {' 'provider: corosync_votequorum' '}' 'nodelist {'
    for node in ${2//,/ }; do stanza "$node"; done
    echo '}'
}

if [[ $1 == start ]]; then
    [[ -s corosync.conf ]] || first_configuration "$3" "$4" >corosync.conf
    python3 -S "${0%/*}/member.py" "$2" &
    exec corosync -f -c "$PWD/corosync.conf" -l "$PWD/corosync.pid"
fi

address=${2#*=}
if [[ $1 == remove ]]; then
    while printf '%s\r\n' '*1' "\$4" HALT >"/dev/tcp/${address/://}"; do sleep 0.5; done
fi

exec 9>"$3/admin.lock"
flock 9
entry=$(stanza "$2")$'\n'
text=$(<"$3/corosync.conf")
text=${text/"$entry"/}
[[ $1 == remove ]] || text="${text%\}}$entry}"

for folder in "${@:3}"; do
    echo "$text" >"$folder/corosync.new"
    mv "$folder/corosync.new" "$folder/corosync.conf"
done
