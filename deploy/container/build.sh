#!/usr/bin/env bash
# Builds the image of a program.
#
# Usage: deploy/container/build.sh PROGRAM
#   IMAGE    its name (default: localhost/quorate:VERSION)
#   BASE     the base image (default: scratch, which gets this machine's libraries and needs no registry). Another one must
#            have libstdc++, and a C library that is not older than this machine's.
#   ENGINE   podman or docker (default: podman if it is installed)
set -euo pipefail
umask 022

if [ $# -ne 1 ]; then
  echo "usage: $0 PROGRAM" >&2
  exit 2
fi
program=$(realpath -e -- "$1")
here=$(dirname "$0")
version=$("$program" --version | cut -d ' ' -f 2)
image=${IMAGE:-localhost/quorate:$version}
base=${BASE:-scratch}
engine=${ENGINE:-$(command -v podman || echo docker)}

context=$(mktemp -d)
trap 'rm -rf -- "$context"' EXIT

install -d -m 770 "$context/state/quorate"
if [ "$base" = scratch ]; then
  "$here/libraries.sh" "$program" "$context/files"
  # For backups to an object store.
  authorities=/etc/ssl/certs/ca-certificates.crt
  if [ -f $authorities ]; then install -D -m 644 $authorities "$context/files$authorities"; fi
  "$here/licences.sh" "$context/files"
fi
install -D --strip "$program" "$context/files/usr/bin/quorate"
"$here/../package/documents.sh" "$program" "$context/files/usr/share/doc/quorate"
processor=$(sed -n 's/^Processor: //p' "$context/files/usr/share/doc/quorate/REQUIREMENTS")

"$engine" build --file "$here/Containerfile" --build-arg "BASE=$base" --label "org.opencontainers.image.version=$version" \
  --label "quorate.processor=$processor" --tag "$image" "$context" >&2
echo "$image"
