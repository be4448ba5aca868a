#!/usr/bin/env bash
# Prepares an x86-64 machine with Debian 12 to build and run arm64 programs. Only the C cross-compiler is installed.
# Rust, QEMU, three kernels and a root file system are unpacked into $ARM64 (default: target/arm64).
# usage: ci/arm64/setup.sh
set -euo pipefail
. "$(dirname "$0")/lib.sh"
. "$top/ci/lib.sh"
GUEST_PACKAGES=(bash busybox-static coreutils dash etcd-server gcc gdb grep jq libc-bin libc6-dev libseccomp2 python3 sed util-linux)
MODULES=(virtio_pci 9pnet_virtio 9p overlay fuse veth bridge tun)

if [ "$(uname -m)" != x86_64 ] || ! grep -qs bookworm /etc/os-release; then
    unavailable "the arm64 machine needs Debian 12 on x86-64"
fi
"$top/ci/install.sh" cross-arm64
cmp --silent "$0" "$ARM64/made-by" && exit
script=$(realpath "$0")
mkdir -p "$ARM64"
cd "$ARM64"
rm -rf apt host root kernels

# apt_for ARCHITECTURE get|cache ARGUMENT...: runs apt with lists of its own.
apt_for() {
    "apt-$2" -o APT::Architecture="$1" -o APT::Architectures="$1" -o APT::Sandbox::User="$(id -un)" \
        -o Dir::State::Lists="$ARM64/apt/$1" -o Dir::State::status="$ARM64/apt/$1.status" -o Dir::Cache="$ARM64/apt/$1.cache" \
        -o Dir::Etc::SourceParts=- -o Dir::Etc::SourceList=/etc/apt/sources.list.d/debian.sources "${@:3}"
}

# unpack ARCHITECTURE FOLDER PACKAGE...
unpack() {
    local name
    for name in bin lib sbin; do
        mkdir -p "$2/usr/$name"
        ln -sfn "usr/$name" "$2/$name"
    done

    (cd apt && apt_for "$1" get -qq download "${@:3}")
    for name in apt/*.deb; do
        dpkg-deb --fsys-tarfile "$name" | tar --extract --keep-directory-symlink --directory "$2"
        rm "$name"
    done
}

# The same, with the dependencies that are not installed.
unpack_with_dependencies() {
    local needed
    mapfile -t needed < <(apt_for "$1" get --simulate --no-install-recommends install "${@:3}" | awk '/^Inst/ { print $2 }')
    unpack "$1" "$2" "${@:3}" "${needed[@]}"
}

# add_module FOLDER NAME: copies a module of the unpacked kernel after those that it needs, unless it is built in.
add_module() {
    local file other
    file=$(find apt/linux/usr/lib/modules -name "${2//[-_]/[-_]}.ko*")
    [ -n "$file" ] && [ ! -e "$1/$2.ko" ] || return 0
    xz --decompress --force --stdout "$file" >"$1/$2.ko"
    for other in $(tr '\0,' '\n ' <"$1/$2.ko" | sed -n 's/^depends=//p'); do add_module "$1" "$other"; done
    echo "$2.ko" >>"$1/modules"
}

# add_kernel NAME PATTERN: takes the newest kernel whose package matches.
add_kernel() {
    local package module
    package=$(apt_for arm64 cache pkgnames linux-image- | grep -xE "linux-image-$2" | sort --version-sort | tail -n 1)
    unpack arm64 apt/linux "$package"

    mkdir -p "kernels/$1/initrd"
    mv apt/linux/boot/vmlinuz-* "kernels/$1/vmlinuz"
    cp root/bin/busybox "kernels/$1/initrd"
    for module in "${MODULES[@]}"; do add_module "kernels/$1/initrd" "$module"; done
    rm -r apt/linux
}

mkdir -p apt/{amd64,arm64}{,.cache/archives}/partial
cp /var/lib/dpkg/status apt/amd64.status
touch apt/arm64.status
apt_for amd64 get -qq update
apt_for arm64 get -qq update

unpack_with_dependencies amd64 host cpio qemu-system-arm rustc-web rust-web-clippy
unpack arm64 host libstd-rust-web-dev

unpack_with_dependencies arm64 root "${GUEST_PACKAGES[@]}"
mkdir -p root/{busybox,dev,proc,root,sys,tmp}
ln -s gcc root/usr/bin/cc
echo '127.0.0.1 localhost' >root/etc/hosts
echo 'root:x:0:0::/root:/bin/bash' >root/etc/passwd
/usr/bin/python3 -m compileall -q -s root -p / root/usr/lib/python3.11

add_kernel 4k '6\.12\.[0-9]+\+deb12-arm64'
add_kernel 16k '6\.12\.[0-9]+\+deb12-arm64-16k'
add_kernel old '6\.1\.0-[0-9]+-arm64'

rm -r apt
cp "$script" made-by
