#!/usr/bin/env bash
# Shows that the rules of overload control are needed: without each, the test that rules.md names must fail. `make overload-rules` runs it.
#
# Usage: tests/faults/mutants/rules.sh [SWITCH...]     default: all of rules.md
set -euo pipefail
cd "$(dirname "$0")/../../.."

here=$PWD/tests/faults/mutants
product=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
export CARGO_TARGET_DIR=$product/rules

copy=$CARGO_TARGET_DIR/sources next=$CARGO_TARGET_DIR/next-sources
.ci/mirror . "$next" --exclude /.git
# The ceiling keeps git from taking the copy for a part of a repository around it.
GIT_CEILING_DIRECTORIES=$CARGO_TARGET_DIR git -C "$next" apply "$here/rules.patch"
.ci/mirror "$next" "$copy"

# replay SWITCH TEST: runs the tests of the replay whose names contain TEST, without that rule.
replay() {
  QUORATE_RULE_OFF=$1 CARGO_PROFILE_DEV_OPT_LEVEL=1 CARGO_PROFILE_DEV_DEBUG=0 \
    cargo test --quiet --locked --manifest-path "$copy/Cargo.toml" --package quorate-gateway-access --lib "$2"
}

echo "== with all rules"
replay none admission::replay

echo "== without one rule at a time"
status=0
while IFS='`' read -r _ switch _ name _; do
  if [ $# -gt 0 ] && [[ " $* " != *" $switch "* ]]; then continue; fi
  if output=$(replay "$switch" "$name" 2>&1 </dev/null) || [[ $output != *"1 failed"* ]]; then
    printf '%-22s NOT NEEDED by %s\n' "$switch" "$name"
    status=1
  else
    printf '%-22s needed by %s\n' "$switch" "$name"
  fi
done < <(sed '/^## Rules without/,$d' "$here/rules.md" | grep '^| `')
exit "$status"
