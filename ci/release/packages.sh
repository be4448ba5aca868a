#!/usr/bin/env bash
# Uses the packages of the workspace as others do, outside the repository. The tests of harness/examples/library must each
# catch their planted bug. The tool that is installed from the packages has no `--cfg madsim`: it must work, and
# refuse `--runtime madsim`.
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
cd "$(dirname "$0")/../.."
unset RUSTFLAGS
repository=$PWD
export CARGO_TARGET_DIR=$PWD/target
rm -rf target/package
cargo package --workspace --exclude tribunal-test-needs --exclude tribunal-workspace-hack --no-verify --allow-dirty --quiet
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
export CARGO_TARGET_DIR=$CARGO_TARGET_DIR/outside

cargo install --debug --quiet --path "$place/tribunal" --root "$place" "${patches[@]}"
"$repository/ci/release/smoke.sh" bin/tribunal
quietly exits 69 bin/tribunal simulate --runtime madsim --seeds 0..1

cp -r "$repository/harness/examples/library" "$place/library"
cd "$place/library"
sed -i -E "s#^(tribunal = \{ path = )\"[^\"]*\"#\1\"$place/tribunal\"#" Cargo.toml
cargo test --quiet "${patches[@]}"
