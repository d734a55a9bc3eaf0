#!/usr/bin/env bash
# Writes the files that accompany the binary in every package and image: the licences, and what it needs to run.
#
# Usage: deploy/package/documents.sh BINARY DIR
set -euo pipefail

here=$(dirname "$0")
dir=${2:?usage: $0 BINARY DIR}

install -D -m 644 "$here/../../LICENSE" "$dir/LICENSE"
"$here/requirements.sh" "$1" >"$dir/REQUIREMENTS"
"$here/notices.py" >"$dir/THIRD-PARTY-NOTICES"

# Rust's standard library has dependencies of its own, which Cargo.lock does not list.
rust=$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
if [ -f "$rust" ]; then
  install -m 644 "$rust" "$dir/THIRD-PARTY-NOTICES-rust.html"
else
  echo "quorate: $rust is missing, so the dependencies of Rust's standard library have no notices" >&2
fi
