#!/usr/bin/env bash
# Boots the emulated arm64 machine of setup.sh, runs a command there as root, and exits with its code. The machine has no
# network device. It shares the working directory, the checkout and the build of cargo.sh, which is on its PATH.
# usage: ci/arm64/run.sh COMMAND...
#   KERNEL  4k (default) or 16k: Linux 6.12 with pages of that size; old: Linux 6.1, which cannot trap the counter
#   CPU     QEMU's processor (default: neoverse-n1); max,pauth-impdef=on has pointer authentication, SVE and rndr
set -euo pipefail
. "$(dirname "$0")/lib.sh"
kernel=$ARM64/kernels/${KERNEL:-4k}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$ARM64/build" "$work/exchange"
cp -r "$kernel/initrd" "$work"

cat >"$work/initrd/init" <<'END'
#!/busybox sh
/busybox mkdir -p /bin /new
/busybox --install -s /bin
for module in $(cat /modules); do insmod "/$module"; done
share() { mkdir -p "/new$2" && mount -t 9p -o trans=virtio,cache=loose,msize=262144 "$1" "/new$2"; }
END

# share FOLDER PATH
devices=()
share() {
    local tag=share${#devices[@]}
    devices+=(-virtfs "local,path=${1//,/,,},mount_tag=$tag,security_model=none")
    echo "share $tag ${2@Q}"
}

{
    share "$ARM64/root" /
    echo 'mount -t proc proc /new/proc; mount -t sysfs sys /new/sys; mount -t devtmpfs dev /new/dev; mkdir /new/dev/shm'
    echo 'mount -t tmpfs shm /new/dev/shm; mount -t tmpfs tmp /new/tmp; mount -t tmpfs links /new/busybox'
    share "$work/exchange" /exchange
    for folder in "$top" "$ARM64/build" "$PWD"; do share "$folder" "$folder"; done
    echo 'exec switch_root /new /bin/bash /exchange/command'
} >>"$work/initrd/init"
chmod +x "$work/initrd/init"
(cd "$work/initrd" && find . | unpacked cpio --quiet --create --format newc) >"$work/initrd.cpio"

cat >"$work/exchange/command" <<END
export HOME=/root PATH=${ARM64@Q}/build/aarch64-unknown-linux-gnu/debug:/usr/bin:/usr/sbin:/busybox
busybox --install -s /busybox
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin; ln -s fd/1 /dev/stdout; ln -s fd/2 /dev/stderr
mkdir /dev/pts && busybox mount -t devpts pts /dev/pts
ip link set lo up
stty -onlcr
cd ${PWD@Q}
${@@Q} </dev/null 2>&1 | cat
echo \${PIPESTATUS[0]} >/exchange/code
sync
poweroff -f
END

unpacked qemu-system-aarch64 -machine virt -accel tcg -cpu "${CPU:-neoverse-n1}" -m 3G -nodefaults -nic none -display none \
    -serial stdio -no-reboot "${devices[@]}" -kernel "$kernel/vmlinuz" -initrd "$work/initrd.cpio" \
    -append 'console=ttyAMA0 loglevel=0 panic=-1 cryptomgr.notests mitigations=off nokaslr init_on_alloc=0' </dev/null

[ -s "$work/exchange/code" ] || { echo "ci/arm64/run.sh: the machine stopped before the command ended" >&2 && exit 70; }
exit "$(cat "$work/exchange/code")"
