#!/usr/bin/env bash
# Uploads the output of ci/release.sh to the GitHub release of a tag, and creates that release if necessary. Needs `gh`.
# usage: ci/release/publish.sh TAG DIRECTORY
set -euo pipefail
gh release view "$1" || gh release create "$1" --verify-tag --generate-notes
gh release upload "$1" "$2"/* --clobber
