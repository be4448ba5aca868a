#!/usr/bin/env bash
# Uses the packages of the workspace as others do, outside the repository. The tests of harness/examples/library must each
# catch their planted bug. The tool that is installed from the packages has no `--cfg madsim`: it must run on the plain loop
# and say so, and must say how to get madsim.
# usage: ci/release/packages.sh [short]      (short: without installing the tool, which takes two minutes)
set -euo pipefail
cd "$(dirname "$0")/../.."
unset RUSTFLAGS
repository=$PWD
export CARGO_TARGET_DIR=$PWD/target
rm -rf target/package
cargo package --workspace --exclude tribunal-test-needs --no-verify --allow-dirty --quiet
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
patches=()
for crate in target/package/*.crate; do
    tar -xzf "$crate" -C "$place"
    name=$(basename "$crate" .crate)
    mv "$place/$name" "$place/${name%-*}"
    patches+=(--config "patch.crates-io.${name%-*}.path='$place/${name%-*}'")
done
cd "$place"
export CARGO_TARGET_DIR=$CARGO_TARGET_DIR/packages

install_tool() {
    cargo install --debug --quiet --path "$place/tribunal" --root "$place" "${patches[@]}"
    bin=$place/bin/tribunal
    out=$("$bin" simulate --seeds 0..5 --quiet 2>&1)
    grep -q 'using the plain runtime' <<<"$out" || { echo "it does not say what it runs on: $out"; exit 1; }
    rc=0; out=$("$bin" simulate --runtime madsim --seeds 0..1 2>&1) || rc=$?
    [ "$rc" = 69 ] || { echo "expected exit code 69 (unavailable), got $rc: $out"; exit 1; }
    grep -q -- '--cfg madsim' <<<"$out" || { echo "the refusal does not say how to get madsim: $out"; exit 1; }
    echo "packages: the tool installed from them runs on the plain loop, and refuses madsim with exit code 69"
}
[ "${1:-}" = short ] || install_tool

cp -r "$repository/harness/examples/library" "$place/library"
cd "$place/library"
sed -i -E "s#^(tribunal = \{ path = )\"[^\"]*\"#\1\"$place/tribunal\"#" Cargo.toml
cargo test --quiet "${patches[@]}"
