#!/usr/bin/env bash
# Runs every suite of `make test-deploy`, also after one has failed, and ends with one line for each. A suite that leaves out a
# check prints a line that starts with "not run: ".
#
# Usage: tests/deploy/all.sh PROGRAM
set -euo pipefail
program=$(realpath -e -- "${1:?usage: $0 PROGRAM}")
cd "$(dirname "$0")/../.."

output=$(mktemp)
trap 'rm -f -- "$output"' EXIT
results=()
status=0
for suite in package container helm install shared-machine mounts upgrade-page recovery alerts proxies till-upgrade; do
  printf '\n== make test-%s\n' "$suite"
  SECONDS=0
  result=passed
  make --no-print-directory "test-$suite" "PROGRAM=$program" 2>&1 | tee "$output" || result=FAILED status=1
  left_out=$(sed -n 's/^not run: /; &/p' "$output" | tr -d '\n')
  results+=("$(printf '%-18s %s in %d s%s' "test-$suite" "$result" "$SECONDS" "$left_out")")
done
printf '%s\n' "" "${results[@]}"
exit "$status"
