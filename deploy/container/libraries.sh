#!/usr/bin/env bash
# Copies the shared libraries of a program and their loader from this machine into the root directory of an image.
#
# Usage: deploy/container/libraries.sh PROGRAM ROOT
set -euo pipefail

ldd "$1" | grep -o '/[^ ]*' | while read -r library; do
  install -D "$library" "$2$library"
done
