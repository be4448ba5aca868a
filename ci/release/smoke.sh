#!/usr/bin/env bash
# Installs Tribunal in an empty folder, and runs `doctor`, and then a simulation, a check and an audit, each with and
# without a bug. For a wheel, pytest runs the audit.
# usage: ci/release/smoke.sh ARCHIVE|WHEEL|BINARY
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
artifact=$(realpath "$1")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/project"
cd "$folder/project"

python3 -m venv "$folder/venv"
PATH=$folder/venv/bin:/usr/bin:/bin
case $artifact in
*.whl) pip install --quiet --disable-pip-version-check "$artifact" pytest ;;
*.tar.gz) tar xzf "$artifact" -C "$folder/venv/bin" ;;
*) cp "$artifact" "$folder/venv/bin/tribunal" ;;
esac

quietly tribunal doctor
tribunal simulate --seeds 0..20 --quiet
quietly exits 1 tribunal simulate --seeds 0..20 --bugs RD1 --shrink off

tribunal generate --model register --ops 1000 --quiet -o valid.jsonl
tribunal generate --model register --ops 1000 --invalid late --quiet -o invalid.jsonl
tribunal check valid.jsonl --model register --quiet
quietly exits 1 tribunal check invalid.jsonl --model register

quietly tribunal init python
if [ "$(uname -s)" != Linux ]; then
    echo "not tested: audits of servers need Linux"
elif [[ $artifact = *.whl ]]; then
    pytest --quiet
    BUG=stale-reads quietly exits 1 pytest --quiet
    python -c 'import json, sys; assert json.load(sys.stdin)["conclusion"]["answer"] == "invalid"' \
        < <(cat target/tribunal/test*/latest/verdict.json)
else
    audit=(tribunal audit subject.toml --keys 2 --time-limit 6 --shrink off --quiet)
    "${audit[@]}"
    quietly exits 1 "${audit[@]}" --set bug=stale-reads
fi
echo "$(basename "$artifact") works"
