#!/usr/bin/env bash
# Prints the processor and the system libraries that a binary needs, one on each line.
#
# Usage: deploy/package/requirements.sh BINARY
set -euo pipefail

headers=$(LC_ALL=C readelf --file-header --version-info -- "${1:?usage: $0 BINARY}")

# newest PREFIX: the highest version of a library's symbols that the binary uses.
newest() { sed -nE "s/.*Name: $1_([0-9.]+) .*/\1/p" <<<"$headers" | sort -V | tail -n 1; }

# The extensions follow from the flags in deploy/build-rocksdb.sh.
processor=$(sed -n 's/^ *Machine: *//p' <<<"$headers")
case $processor in
  *X86-64) processor="x86-64 with SSE4.2" ;;
  AArch64) processor="64-bit Armv8" ;;
esac

echo "Processor: $processor"
echo "C library: glibc $(newest GLIBC) or later"
echo "C++ library: libstdc++ with GLIBCXX_$(newest GLIBCXX)"
