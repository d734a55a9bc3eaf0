#!/usr/bin/env bash
# Builds the program `quorate` of a commit, and prints its path. Each commit is built once, and kept in
# ~/.cache/quorate/released.
#
# Usage: tests/released/build.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() {
  echo "quorate: $*" >&2
  exit 1
}

if [ $# -ne 1 ]; then
  echo "usage: $0 COMMIT" >&2
  exit 2
fi

git rev-parse --git-dir &>/dev/null || fail "a release is built from git, and this is no clone of the repository"
if ! commit=$(git rev-parse --quiet --verify --end-of-options "$1^{commit}"); then
  if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
    fail "this clone is shallow and lacks the commit $1: run 'git fetch --unshallow'"
  fi
  fail "this clone has no commit $1"
fi

cache=${XDG_CACHE_HOME:-$HOME/.cache}/quorate
program=$cache/released/$commit/quorate

build() {
  echo "quorate: building $commit, once for all clones" >&2
  local compiled=${CARGO_TARGET_DIR:-$cache/target}/release
  mkdir -p "$cache/released/$commit"
  work=$(mktemp -d "$cache/released/building.XXXXXX")
  trap 'rm -rf -- "$work"' EXIT
  mkdir "$work/target"
  # Only in a clone does the program learn its commit.
  git clone --quiet --shared --no-checkout . "$work/sources"
  git -C "$work/sources" checkout --quiet --detach "$commit"

  # A copy of the target directory has the dependencies, and leaves the original as it is.
  if [ -d "$compiled" ]; then cp -a --reflink=auto "$compiled" "$work/target"; fi
  export CARGO_TARGET_DIR=$work/target
  # Today's script finds the library of today's build, if the commit uses the same RocksDB. The commit's own script may have other
  # compiler flags, and would compile it again.
  local script=deploy/build-rocksdb.sh
  if [ -x "$work/sources/$script" ]; then
    cp "$script" "$work/sources/$script"
    "$work/sources/$script"
    git -C "$work/sources" checkout --quiet -- "$script"
  fi
  cd "$work/sources"
  # Cargo compares only file times, and would take today's crates for those of the commit.
  cargo clean --quiet --locked --release --workspace
  cargo build --locked --release --workspace --bin quorate
  mv "$work/target/release/quorate" "$program"
}

if [ ! -x "$program" ]; then build >&2; fi
echo "$program"
