#!/usr/bin/env bash
# The projects of `tribunal init`: the test of each passes, and fails with the planted bug. python.sh covers Python's.
# usage: ci/tests/scaffolds.sh TRIBUNAL [LANGUAGE...]      (default: go java rust)
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
root=$(cd "$(dirname "$0")/../.." && pwd)
tribunal=$(realpath "$1")
shift
[ $# -gt 0 ] || set -- go java rust
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
unset CARGO_TARGET_DIR
ln -s "$tribunal" "$folder/tribunal"
PATH=$folder:$PATH

for language; do
    tribunal init "$language" "$folder/$language"
    cd "$folder/$language"
    case $language in
    go)
        "$root/ci/install.sh" go
        test=(go test -count=1)
        ;;
    java)
        # Maven takes its plugins and JUnit from Debian's packages.
        "$root/ci/install.sh" java
        cp -rL /usr/share/maven-repo "$folder/maven" 2>/dev/null || [ -d "$folder/maven" ]
        surefire=$(find "$folder/maven" -path "*/maven-surefire-plugin/*.jar" | sort -V | tail -1 | xargs dirname | xargs basename)
        test=(mvn -q test --offline "-Dmaven.repo.local=$folder/maven" "-Dsurefire.version=$surefire")
        ;;
    rust) test=(cargo test --quiet) ;;
    esac

    began=$SECONDS
    "${test[@]}"
    if BUG=stale-reads "${test[@]}" >failure.txt 2>&1 ||
        ! holds '.conclusion.answer == "invalid"' target/tribunal/latest/verdict.json; then
        cat failure.txt
        echo "$language: the planted bug was not found"
        exit 1
    fi
    echo "$language: passes, and fails with the bug, in $((SECONDS - began)) s"
done
