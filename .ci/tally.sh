# shellcheck shell=bash
# Counts the checks and tests that passed, failed or could not run. Source it from the root of the repository.
#
# The first script that sources it owns the tally, and the scripts that it starts add to it. When the owner exits, it lists
# what failed or was skipped, and prints "N passed, N failed, N skipped". Its exit code is 0 only if something passed and
# nothing failed. It also removes the directory $scratch, which is for temporary files.

# Every target of the workspace. Cargo's --all-targets would leave out the tests of the root package: see Cargo.toml.
# shellcheck disable=SC2034 # for the caller
all_targets=(--lib --bins --examples --benches --test '*')

# step NAME: begins a step, and ends the one before it. Steps that run beside the others set QUORATE_LANE. .ci/times reads the record.
step() {
  printf '\n== %s\n' "$*"
  printf '%s\t%s\t%s\n' "${QUORATE_LANE:-}" "$EPOCHSECONDS" "$*" >>"$scratch/steps"
}

# record passed|failed|skipped COUNT NAME
record() {
  [ "$2" -eq 0 ] || printf '%s\t%s\t%s\n' "$1" "$2" "$3" >>"$tally"
}

# total passed|failed|skipped
total() {
  awk -F '\t' -v outcome="$1" '$1 == outcome { sum += $2 } END { print sum + 0 }' "$tally"
}

# check NAME COMMAND...: runs the command and counts it as one check.
check() {
  local name=$1
  shift
  if "$@"; then record passed 1 "$name"; else record failed 1 "$name"; fi
}

# provide NEED: sets `provided` to the path that .ci/need prints. Fails and sets `reason` if there is none.
provide() {
  local errors=$scratch/errors-$$ status=0
  # shellcheck disable=SC2034 # for the caller
  { provided=$({ .ci/need "$1" 2>&1 >&3 | tee "$errors" >&2; } 3>&1); } || status=$?
  reason=$(tail -n 1 "$errors")
  return "$status"
}

# cannot_run NAME: counts a check for which `provide` has failed. It is skipped, except in CI, where it fails.
cannot_run() {
  if [ "${CI:-}" = true ]; then
    record failed 1 "$1: cannot run, and CI=true allows no skipping: $reason"
  else
    record skipped 1 "$1: $reason"
  fi
}

# The owner may define it again, to print something above the summary.
before_summary() { :; }

close_tally() {
  local status=$?
  before_summary || true
  if [ "$(total failed)" -eq 0 ]; then
    if [ "$status" -ne 0 ]; then
      record failed 1 "$0 ended early, with exit code $status"
    elif [ "$(total passed)" -eq 0 ]; then
      record failed 1 "nothing has run"
    fi
  fi
  echo
  awk -F '\t' '$1 != "passed" { print toupper($1), $3 ($2 > 1 ? " (" $2 ")" : "") }' "$tally"
  echo "$(total passed) passed, $(total failed) failed, $(total skipped) skipped"
  status=$(($(total failed) > 0))
  rm -rf "$scratch"
  exit "$status"
}

set -o pipefail
if [ -z "${QUORATE_TALLY:-}" ]; then
  QUORATE_TALLY=$(mktemp -d)
  export QUORATE_TALLY
  trap close_tally EXIT
fi
scratch=$QUORATE_TALLY
tally=$scratch/tally
touch "$tally"
