#!/usr/bin/env bash
# Writes all files of a release: the packages, the image as an archive, the Python package, and SHA256SUMS.
#
# Usage: deploy/package/release.sh PROGRAM DIR [TAG]     DIR must be empty; TAG must be `v` and the program's version
#   ENGINE   podman or docker (default: podman if it is installed)
set -euo pipefail
shopt -s inherit_errexit

fail() {
  echo "quorate: $*" >&2
  exit 1
}

if [ $# -lt 2 ] || [ $# -gt 3 ]; then
  echo "usage: $0 PROGRAM DIR [TAG]" >&2
  exit 2
fi
program=$(realpath -e -- "$1")
mkdir -p -- "$2"
out=$(realpath -- "$2")
cd "$(dirname "$0")/../.."

version=$("$program" --version | cut -d ' ' -f 2)
[ "${3:-v$version}" = "v$version" ] || fail "the tag is $3, but the program has the version $version"
# The checksums would vouch for whatever is there.
[ -z "$(ls -A "$out")" ] || fail "$out is not empty"

export ENGINE=${ENGINE:-$(command -v podman || echo docker)}
deploy/package/build.sh "$program" "$out"
image=$(deploy/container/build.sh "$program")
"$ENGINE" save "$image" | gzip -n >"$out/quorate-$version-image-$(uname -m).tar.gz"
make --no-print-directory wheel PACKAGE_DIR="$out" >&2

cd "$out"
files=(*)
sha256sum -- "${files[@]}" >SHA256SUMS
echo "$out/SHA256SUMS"
