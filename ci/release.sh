#!/usr/bin/env bash
# Builds the archive, its checksum and the Python wheel from one binary, and tests both outside the checkout.
# usage: ci/release.sh [TARGET [DIRECTORY]]      (default: this machine, target/release-archives)
#   TARGET    a target of Rust, or `linux` for both x86-64 and arm64; Linux also gets the files of the container image
#   TRIBUNAL  a binary to pack, instead of `cargo build --release`
# For another machine's TARGET, the archive has no man pages or completions, and nothing is tested.
set -euo pipefail
binary=${TRIBUNAL:+$(realpath "$TRIBUNAL")}
cd "$(dirname "$0")/.."
host=$(rustc --print host-tuple)
target=${1:-$host} directory=${2:-target/release-archives}
if [ "$target" = linux ]; then
    [ -z "$binary" ] || { echo "ci/release.sh: TRIBUNAL is for one target; name that instead of linux" >&2 && exit 64; }
    for processor in x86_64 aarch64; do ci/release.sh $processor-unknown-linux-gnu "$directory"; done
    exit
fi

archive=tribunal-$target.tar.gz
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

if [ -z "$binary" ] && [ "$target" = "$host" ]; then
    cargo build --release --locked --package tribunal
    binary=${CARGO_TARGET_DIR:-target}/release/tribunal
elif [ -z "$binary" ] && [ "$target" = aarch64-unknown-linux-gnu ] && [ -z "${CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER:-}" ] &&
    ci/arm64/setup.sh; then
    ci/arm64/cargo.sh build --profile dist --locked --package tribunal
    binary=${ARM64:-target/arm64}/build/$target/dist/tribunal
elif [ -z "$binary" ]; then
    # The host's `strip` may not know the target, so the profile strips instead.
    cargo build --profile dist --locked --target "$target"
    binary=${CARGO_TARGET_DIR:-target}/$target/dist/tribunal
fi

# RHEL 9 and Amazon Linux 2023 have this version. pip installs the wheel only where its tag says that it runs.
glibc=2.34
wheel_flags=(--target "$target")
if [[ $target = *linux-gnu ]]; then
    ci/release/glibc.sh "$binary" $glibc
    wheel_flags+=(--compatibility "manylinux_${glibc/./_}")
fi

contents=$stage/contents
mkdir "$contents"
cp "$binary" "$contents/tribunal"
cp README.md LICENSE-APACHE LICENSE-MIT "$contents"
[[ $target != *linux* ]] || cp ci/seccomp.json "$contents"
if [ "$target" = "$host" ]; then
    strip "$contents/tribunal"
    "$contents/tribunal" manual "$contents/man"
    for shell in bash fish zsh; do "$contents/tribunal" completions "$shell" >"$contents/tribunal.$shell"; done
fi

checksum() { if command -v sha256sum >/dev/null; then sha256sum "$1"; else shasum --algorithm 256 "$1"; fi; }
(cd "$contents" && tar czf "../$archive" -- *)
(cd "$stage" && checksum "$archive" >"$archive.sha256")
ci/release/wheel.sh "$stage" "$contents/tribunal" "${wheel_flags[@]}"

if [ "$target" = "$host" ]; then
    ci/release/smoke.sh "$stage/$archive"
    ci/release/smoke.sh "$stage"/*.whl
else
    echo "not tested: this machine cannot run $target"
fi

mkdir -p "$directory"
mv "$stage/$archive"{,.sha256} "$stage"/*.whl "$directory"
[[ $target != *linux* ]] || cp ci/Containerfile ci/seccomp.json "$directory"
ls -l "$directory"
