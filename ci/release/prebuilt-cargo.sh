#!/usr/bin/env bash
# Stands in for cargo in wheel.sh: instead of building, it reports $TRIBUNAL_BINARY as the result.
set -euo pipefail
case $1 in
build | rustc) ;;
*) exec cargo "$@" ;;
esac

cargo metadata --no-deps --format-version 1 | python3 -c '
import json, os, sys

[package] = [package for package in json.load(sys.stdin)["packages"] if package["name"] == "tribunal"]
[target] = [target for target in package["targets"] if target["kind"] == ["bin"]]
binary = os.environ["TRIBUNAL_BINARY"]
print(json.dumps({
    "reason": "compiler-artifact", "package_id": package["id"], "manifest_path": package["manifest_path"],
    "target": target, "features": [], "filenames": [binary], "executable": binary, "fresh": True,
    "profile": {"opt_level": "0", "debug_assertions": False, "overflow_checks": False, "test": False},
}))'
