#!/usr/bin/env bash
# Shows that the short storm of `make test` fails on a program without admission control. `make storm-mutant` runs it.
set -euo pipefail
cd "$(dirname "$0")/../../.."

program=$(tests/faults/mutants/build.sh quorate)

storm() {
  QUORATE_STORM_PROGRAM=$program cargo test --locked --release --workspace --test cluster storm:: 2>&1
}

echo "== with admission control"
storm

echo "== without admission control"
if output=$(QUORATE_BUG=no-admission storm); then
  printf '%s\n' "$output" "the storm passes without admission control"
  exit 1
fi
echo "$output"
if ! grep -q "no call was rejected" <<<"$output"; then
  echo "the storm has failed for another reason"
  exit 1
fi
echo "the storm passes with admission control, and fails without it"
