#!/usr/bin/env bash
# Shows that the gates can fail. Plants the breaks of breaks.txt in a copy of the sources, builds the copy once, runs the
# gates on it, and checks that they report each break. `make planted-breaks` runs it.
set -euo pipefail
cd "$(dirname "$0")/../../.."
breaks=$PWD/tests/released/gates/breaks.txt

# Builds of both source trees in one target directory would recompile the workspace each time.
product=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
export CARGO_TARGET_DIR=$product/breaks
copy=$CARGO_TARGET_DIR/sources
log=$CARGO_TARGET_DIR/gates.log

rm -rf "$copy"
mkdir -p "$copy"
if [ ! -d "$CARGO_TARGET_DIR/release" ] && [ -d "$product/release" ]; then
  cp -a "$product/release" "$CARGO_TARGET_DIR"
fi
# With new file times, so that nothing of an earlier copy counts as up to date.
tar --exclude=./.git --exclude=./target --exclude=./quorate-demo -cf - . | tar -xmf - -C "$copy"
cd "$copy"

# Replaces a text wherever the product has it, so that a break does not depend on the file that it is in.
replace() {
  local old=$1 new=$2 files file text
  mapfile -t files < <(grep -rlF --include='*.rs' --include='*.proto' --include='*.py' -e "$old" proto node gateway deploy)
  if [ "${#files[@]}" -eq 0 ]; then
    echo "the product no longer has this text; update breaks.txt: $old" >&2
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
  esac
done <"$breaks"

gates() { cargo test --locked --release --workspace "$@"; }
gates --test gates --no-run
{
  gates --test gates || true
  gates --test gates-client --no-run || true
} >"$log" 2>&1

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
done <"$breaks"

echo "$right as expected, $wrong not; the output of the gates is in $log"
[ "$wrong" -eq 0 ]
