#!/usr/bin/env bash
# A Python user's first minutes, in a new virtual environment without Rust: install the wheel, write the scaffold, see its
# test pass, plant the bug, and see the test fail. Then runs the tests of the package against the installed wheel.
# usage: ci/tests/python.sh TRIBUNAL
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$root/ci/release/wheel.sh" "$folder" "$1"

python3 -m venv "$folder/venv"
mkdir "$folder/project" "$folder/bin"
cd "$folder/project"
# The system's programs, without a Rust toolchain that may be among them.
find /usr/bin -mindepth 1 -maxdepth 1 ! -name 'cargo*' ! -name 'rust*' -exec ln -s -t "$folder/bin" {} +
PATH=$folder/venv/bin:$folder/bin

began=$SECONDS
pip install --quiet --disable-pip-version-check "$folder"/*.whl pytest
tribunal init python
pytest --quiet
status=0
BUG=stale-reads pytest --quiet | tee failure.txt || status=$?
echo "from the wheel to the failing test: $((SECONDS - began)) s"

[ "$status" = 1 ]
grep -q 'INVALID  .*read' failure.txt
[ -s "$(sed -n 's|^E  *Open file://||p' failure.txt)" ]

pytest --quiet -p no:cacheprovider --rootdir "$folder" "$root/python/tests"
