#!/usr/bin/env bash
# Builds the program for a release: stripped, in an archive with its licences, manual and completions, and a checksum beside it.
# usage: ci/release.sh [TARGET [DIRECTORY]]      (default: this machine, target/release-archives)
set -euo pipefail
cd "$(dirname "$0")/.."
host=$(rustc -vV | sed -n 's/^host: //p')
target=${1:-$host} directory=${2:-target/release-archives}
cargo build --quiet --profile dist --locked --bin tribunal --target "$target"
contents=$(mktemp -d)
trap 'rm -rf "$contents"' EXIT
cp "target/$target/dist/tribunal" README.md LICENSE-APACHE LICENSE-MIT "$contents"
if [ "$target" = "$host" ]; then
    "$contents/tribunal" manual "$contents/man"
    for shell in bash fish zsh; do "$contents/tribunal" completions "$shell" >"$contents/tribunal.$shell"; done
fi
mkdir -p "$directory"
cd "$directory"
archive=tribunal-$target.tar.gz
(cd "$contents" && tar czf - -- *) >"$archive"
if command -v sha256sum >/dev/null; then sha256sum "$archive"; else shasum --algorithm 256 "$archive"; fi >"$archive.sha256"
ls -l "$PWD/$archive"
