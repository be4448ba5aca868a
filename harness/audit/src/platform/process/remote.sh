# shellcheck shell=sh
# Prints the live processes of a node: those in process group $1, those with the mark $2, and their descendants.
# Zombies are left out, because the first process of a container may never reap them.
node_processes() {
    [ $# = 2 ] || return 0
    group=$1 before=
    found=" $(grep -lsxzF "TRIBUNAL_MARK=$2" /proc/[0-9]*/environ | cut -d/ -f3 | tr '\n' ' ')"
    while [ "$found" != "$before" ]; do
        before=$found live=
        for file in /proc/[0-9]*/stat; do
            { read -r line <"$file"; } 2>/dev/null || continue
            process=${line%% *}
            # shellcheck disable=SC2086 # the state, the parent and the group
            set -- ${line##*) }
            case $found in
            *" $process "*) ;;
            *" $2 "*) found="$found$process " ;;
            *) if [ "$3" = "$group" ]; then found="$found$process "; else continue; fi ;;
            esac
            [ "$1" = Z ] || live="$live $process"
        done
    done
    echo "$live"
}

# Sends signal $1 to the node with process group $2 and mark $3.
signal_node() {
    [ $# = 3 ] || return 0
    # A process that has exited in the meantime needs no signal.
    # shellcheck disable=SC2046
    kill "-$1" "-$2" $(node_processes "$2" "$3") 2>/dev/null || return 0
}
