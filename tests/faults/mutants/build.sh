#!/usr/bin/env bash
# Builds a program with the deliberate bugs of product.patch, and prints its path. `make mutants` and `make chaos-mutants`
# run it. With `--check` instead of a program, it only checks that the patched sources compile.
#
# The patch is applied to a copy of the sources in the target directory. One build has all bugs; which one is active is
# chosen when the program runs.
set -euo pipefail
cd "$(dirname "$0")/../../.."

program=$1
# Builds of both source trees in one target directory would recompile the workspace each time.
product=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
export CARGO_TARGET_DIR=$product/mutants

copy=$CARGO_TARGET_DIR/sources next=$CARGO_TARGET_DIR/next-sources
.ci/mirror . "$next" --exclude /.git
# The ceiling keeps git from taking the copy for a part of a repository around it.
GIT_CEILING_DIRECTORIES=$CARGO_TARGET_DIR git -C "$next" apply "$PWD/tests/faults/mutants/product.patch"
# A patched file keeps its time unless its content has changed.
.ci/mirror "$next" "$copy"

if [ "$program" = --check ]; then
  # Cargo keeps the workspace's crates apart for each wrapper, so this shares only the dependencies with the product's build.
  RUSTC_WORKSPACE_WRAPPER=$copy/tests/faults/mutants/check-only.sh exec cargo build --locked --release --target-dir "$product" \
    --manifest-path "$copy/Cargo.toml" --workspace --bin quorate-sim
fi

# The first build starts from the dependencies that are compiled already.
if [ ! -d "$CARGO_TARGET_DIR/release" ] && [ -d "$product/release" ]; then
  cp -a "$product/release" "$CARGO_TARGET_DIR"
  cargo clean --quiet --locked --release --workspace
fi

cargo build --locked --release --manifest-path "$copy/Cargo.toml" --workspace --bin "$program" >&2
echo "$CARGO_TARGET_DIR/release/$program"
