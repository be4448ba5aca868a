#!/usr/bin/env bash
# Builds the manual into target/book, and checks the links in it and in the Markdown files. Needs no network.
set -euo pipefail
cd "$(dirname "$0")/.."
ci/install.sh book
PATH=$PWD/target/tools/book/bin:$PATH

mdbook build
for page in docs/*.md docs/*/*.md; do
    [ "$page" = docs/SUMMARY.md ] || grep -qF "(${page#docs/})" docs/SUMMARY.md || { echo "$page is not in docs/SUMMARY.md"; exit 1; }
done

# 404.html has links for the root of a web server.
lychee --offline --include-fragments --no-progress --exclude-path 404.html 'target/book/**/*.html'
git ls-files -z '*.md' | xargs -0 lychee --offline --include-fragments --no-progress
