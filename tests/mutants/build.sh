#!/usr/bin/env bash
# Builds a program with the deliberate bugs of product.patch, and prints its path. `make mutants` and `make chaos-mutants`
# run it.
#
# The patch is applied to a copy of the sources in the target directory. One build has all bugs; which one is active is
# chosen when the program runs.
set -euo pipefail
cd "$(dirname "$0")/../.."

program=$1
# Builds of both source trees in one target directory would recompile the workspace each time.
product=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
export CARGO_TARGET_DIR=$product/mutants

# The first build starts from what is compiled already.
if [ ! -d "$CARGO_TARGET_DIR" ] && [ -d "$product/release" ]; then
  mkdir "$CARGO_TARGET_DIR"
  cp -a "$product/release" "$CARGO_TARGET_DIR"
fi

copy=$CARGO_TARGET_DIR/sources next=$CARGO_TARGET_DIR/next-sources
rm -rf "$next"
mkdir -p "$next"
tar --exclude=./.git --exclude=./target --exclude=./quorate-demo -cf - . | tar -xmf - -C "$next"
# The ceiling keeps git from taking the copy for a part of a repository around it.
GIT_CEILING_DIRECTORIES=$CARGO_TARGET_DIR git -C "$next" apply "$PWD/tests/mutants/product.patch"

# Cargo compares file times, so a copy that has not changed is kept. Pages of results are not compiled.
if diff --recursive --brief --exclude=results "$next" "$copy" &>/dev/null; then
  rm -rf "$next"
else
  rm -rf "$copy"
  mv "$next" "$copy"
fi

cargo build --locked --release --manifest-path "$copy/Cargo.toml" --workspace --bin "$program" >&2
echo "$CARGO_TARGET_DIR/release/$program"
