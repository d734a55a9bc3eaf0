#!/usr/bin/env bash
# Adds the date, the version and the commit below the title of a page of results that has just been written. It is a script
# because the generators are in two languages.
#
# Usage: tests/load/meter/stamp.sh PAGE
set -euo pipefail
page=$(realpath -e -- "${1:?usage: $0 PAGE}")
cd "$(dirname "$0")/../../.."

version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
grep -qF "## $version (" CHANGELOG.md || version+=" in development"
if commit=$(git --git-dir .git rev-parse --short=8 HEAD 2>/dev/null); then version+=" (commit $commit)"; fi
sed -i "1s/\$/\n\nMeasured on $(date -u +%F) with version $version./" "$page"
