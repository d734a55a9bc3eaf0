#!/usr/bin/env bash
# Shows that the baseline can fail. Plants the breaks of planted.txt in a copy of the sources, builds the copy once, runs the
# baseline on it, and checks that it reports each break. `make planted-breaks` runs it.
set -euo pipefail
cd "$(dirname "$0")/../../.."
planted=$PWD/tests/released/baseline/planted.txt

product=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
export CARGO_TARGET_DIR=$product/breaks
copy=$CARGO_TARGET_DIR/sources
log=$product/planted-breaks.log

# Both copies keep their file times, so Cargo compiles only the crates with a break, and those that depend on them.
rm -rf "$CARGO_TARGET_DIR"
trap 'rm -rf "$CARGO_TARGET_DIR"' EXIT
mkdir -p "$copy"
if [ -d "$product/release" ]; then
  cp -a --reflink=auto "$product/release" "$CARGO_TARGET_DIR"
fi
tar --format=posix --exclude=./.git --exclude=./target --exclude=./quorate-demo -cf - . | tar -xf - -C "$copy"
cd "$copy"

# Replaces a text wherever the product has it, so that a break does not depend on the file that it is in.
replace() {
  local old=$1 new=$2 files file text
  mapfile -t files < <(grep -rlF --include='*.rs' --include='*.py' --exclude-dir=tests -e "$old" gateway deploy)
  if [ "${#files[@]}" -eq 0 ]; then
    echo "the product no longer has this text; update planted.txt: $old" >&2
    exit 1
  fi
  for file in "${files[@]}"; do
    text=$(<"$file")
    printf '%s\n' "${text//"$old"/"$new"}" >"$file"
  done
}

while read -r verb text; do
  case $verb in
    replace) old=$text ;;
    with) replace "$old" "$text" ;;
    record) echo "${text#*: }" >>"tests/released/baseline/record/${text%%: *}.txt" ;;
    accept) echo "$text" >>tests/released/baseline/accepted.txt ;;
    step) echo "  $text" >>tests/released/baseline/accepted.txt ;;
    announce) sed -i "/^## Unreleased/a $text" CHANGELOG.md ;;
  esac
done <"$planted"

run_tests() { RUSTC_WRAPPER=$copy/.ci/rustc cargo test --locked --release --workspace "$@"; }
run_tests --bin quorate --test cluster --no-run
# The baseline reads commands, keys and metrics from the reference.
WRITE_REFERENCE=1 run_tests --bin quorate --test cluster -- reference::the_ >"$log" 2>&1
run_tests --bin quorate --test cluster -- baseline:: >>"$log" 2>&1 || true

right=0 wrong=0
while read -r verb text; do
  found=no
  if grep -qF -e "$text" "$log"; then found=yes; fi
  case $verb:$found in
    fails:yes) right=$((right + 1)) verdict=caught ;;
    passes:no) right=$((right + 1)) verdict=allowed ;;
    fails:no) wrong=$((wrong + 1)) verdict=MISSED ;;
    passes:yes) wrong=$((wrong + 1)) verdict=REFUSED ;;
    *) continue ;;
  esac
  printf '%-8s%s\n' "$verdict" "$text"
done <"$planted"

echo "$right as expected, $wrong not; the output of the tests is in $log"
[ "$wrong" -eq 0 ]
