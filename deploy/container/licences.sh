#!/usr/bin/env bash
# Adds the licences of this machine's files to the root directory of an image that has copies of them, and lists their source
# packages in /usr/share/doc/SOURCES.
#
# Usage: deploy/container/licences.sh ROOT
set -euo pipefail
shopt -s inherit_errexit

root=${1:?usage: $0 ROOT}
if ! command -v dpkg-query >/dev/null; then
  echo "quorate: without dpkg, the image lacks the licences of this machine's libraries: set BASE if you distribute it" >&2
  exit 0
fi

package_of() {
  # A script generates this file, so no package lists it.
  if [[ $1 == */ca-certificates.crt ]]; then echo ca-certificates && return; fi
  # /lib may be a link to /usr/lib, and dpkg knows a file by only one of its paths.
  local path
  path=$(realpath "$1")
  { dpkg-query --search "$path" 2>/dev/null || dpkg-query --search "${path#/usr}"; } | sed -n '$s/: .*//p'
}

packages=$(find "$root" -type f -printf '/%P\n' | while read -r file; do package_of "$file"; done | sort -u)
for package in $packages; do
  copyright=/usr/share/doc/${package%:*}/copyright
  install -D -m 644 "$copyright" "$root$copyright"
  dpkg-query --show --showformat '${Package}: ${source:Package} ${source:Version}\n' "$package" >>"$root/usr/share/doc/SOURCES"
done
# The copyright files refer to these texts.
cp -r /usr/share/common-licenses "$root/usr/share"
