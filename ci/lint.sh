#!/usr/bin/env bash
# The linters that compile nothing. They check all files of their kind, except those in ci/lint-exceptions.txt.
set -euo pipefail
cd "$(dirname "$0")/.."
ci/install.sh linters actionlint
PATH=$PWD/target/linters/bin:$PWD/target/tools/actionlint/bin:$PATH

# files LINTER PATTERN...
files() {
    git ls-files --cached --others --exclude-standard "${@:2}" |
        grep --invert-match --line-regexp --fixed-strings --file <(sed -n "s/^$1  *//p" ci/lint-exceptions.txt)
}

files shellcheck '*.sh' .ci/run | xargs shellcheck
files ruff '*.py' | xargs ruff check --no-cache

# Scripts import their neighbours, and many have the same name. So mypy checks one folder at a time.
typed=$(files mypy '*.py')
for folder in $(xargs dirname <<<"$typed" | sort -u); do
    grep "^$folder/[^/]*$" <<<"$typed" |
        MYPYPATH=python xargs mypy --strict --follow-imports silent --no-error-summary --cache-dir target/mypy
done

actionlint
cargo fmt --all --check
git ls-files '*/Cargo.lock' | while read -r lock; do (cd "$(dirname "$lock")" && cargo fmt --check); done
ci/locks.sh --locked || { echo "run ci/locks.sh"; exit 1; }
