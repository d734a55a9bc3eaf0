#!/usr/bin/env bash
# Builds the binary with profile-guided and link-time optimisation, as DIR/quorate. It compiles everything twice: a binary that counts
# its branches runs the loads of train.sh, and the second build is optimised for those counts.
#
# Usage: deploy/package/optimise.sh DIR     DIR is Cargo's target directory for both builds
#        deploy/package/optimise.sh --check only checks that LLVM is installed
#   LLVM_PROFDATA   the llvm-profdata to use (default: one that is installed, with the compiler's version of LLVM)
set -euo pipefail
shopt -s inherit_errexit

if [ $# -ne 1 ]; then
  echo "usage: $0 DIR" >&2
  exit 2
fi
dir=$(realpath -m -- "$1")
cd "$(dirname "$0")/../.."

host=$(rustc -vV | sed -n 's/^host: //p')
llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')

say() { echo "quorate: $*" >&2; }

# The format of profiles changes with the major version of LLVM.
find_profdata() {
  local candidate candidates=("$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata" "llvm-profdata-$llvm" llvm-profdata)
  [ -z "${LLVM_PROFDATA:-}" ] || candidates=("$LLVM_PROFDATA")
  for candidate in "${candidates[@]}"; do
    if [[ $("$candidate" --version 2>/dev/null) == *"LLVM version $llvm."* ]]; then
      echo "$candidate"
      return
    fi
  done
  say "the optimised build needs llvm-profdata of LLVM $llvm, the compiler's version; tried: ${candidates[*]}"
  say "run \`apt-get install llvm-$llvm\` or \`rustup component add llvm-tools\`; without it, a package has the slower binary"
  return 1
}

# build NAME FLAG...: writes DIR/NAME. The counts are found by the names of functions, and these depend on Cargo's profile, so the two
# builds may differ only in these flags. With --target, build scripts do not get them.
build() {
  local name=$1 flags
  shift
  read -ra flags <<<"${RUSTFLAGS:-}"
  flags+=("$@")
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}") \
    cargo build --locked --profile dist --target "$host" --target-dir "$dir" --workspace --bin quorate
  install "$dir/$host/dist/quorate" "$dir/$name"
}

profdata=$(find_profdata)
[ "$1" != --check ] || exit 0
rm -rf -- "$dir/quorate" "$dir/counts"

say "1 of 3: building a binary that counts its branches"
# The counters are added before link-time optimisation, so this build can do without it. The compiler then keeps unused
# functions, and those of RocksDB's C interface refer to parts that deploy/build-rocksdb.sh leaves out.
build quorate-counting -Cprofile-generate -Clto=off -Clinker-plugin-lto=no -Cembed-bitcode=no -Clink-arg=-Wl,--gc-sections

say "2 of 3: training it"
deploy/package/train.sh "$dir/quorate-counting" "$dir/counts"
"$profdata" merge --output "$dir/quorate.profdata" "$dir"/counts/*.profraw
rm -r -- "$dir/counts"

say "3 of 3: building the optimised binary"
build quorate "-Cprofile-use=$dir/quorate.profdata"
