#!/usr/bin/env bash
# Compiles RocksDB once for all clones of this user, and makes cargo link it.
#
# The 343 source files of RocksDB include mostly the same headers. This script compiles up to 16 files of one top-level folder
# as a single file, which takes a quarter of the time that the crate librocksdb-sys needs. The sources are those that
# cargo fetched with the crate.
#
# Usage: deploy/build-rocksdb.sh [DIR]     DIR keeps one library per version and set of flags
#                                          (default: ~/.cache/quorate/rocksdb)
#
# Writes .cargo/config.toml, so that make, cargo and editors all use the library. If it cannot be built here (another
# system, compiler or RocksDB version), the file is removed, and cargo compiles RocksDB with the crate's own script.
set -euo pipefail

files_per_group=16
# Parts that only unused functions of the C interface refer to. The linker drops those functions.
unused='^(tools|test_util)/|^utilities/(agg_merge|backup|blob_db|cache_dump|cassandra|checkpoint|copy_engine|fault_injection'
unused+='|persistent_cache|secondary_index|simulator_cache|sorted_run_builder|transactions/(lock|optimistic|pessimistic|transaction|write))'
# Parts that are linked, but run only when a database is opened, or serve features that Quorate does not turn on. They are not optimised.
cold='^(options|trace_replay|utilities)/|^db/(blob/blob_(file_(builder|cache|partition|reader)|log|source)|experimental|forward_iterator|repair'
cold+='|import_column|db_info_dumper|wal_manager|transaction_log|db_filesnapshot|db_impl/db_impl_(debug|experimental|follower|readonly|secondary)'
cold+='|db_impl/compacted|compaction/compaction_(picker_(fifo|universal)|service))|^env/(env_(chroot|encryption)|fs_(on_demand|remap)|mock_env'
cold+='|file_system_tracer)|^table/(adaptive|cuckoo|plain|external_table|sst_file_(dumper|reader))|^memtable/(hash_|vectorrep|wbwi)'
cold+='|^cache/(clock_cache|compressed_secondary|secondary_cache|tiered)|^monitoring/(in_memory_stats|persistent_stats|statistics)'
dir=${1:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/rocksdb}
cd "$(dirname "$0")/.."

say() { echo "quorate: $*" >&2; }

fail() {
  say "$*; cargo will compile RocksDB itself, which takes about 25 minutes on two cores"
  rm -f .cargo/config.toml
  exit 0
}

# Makes cargo link the library in this folder.
use() {
  mkdir -p .cargo
  local config
  config=$(printf '%s\n' "# Written by deploy/build-rocksdb.sh." "[env]" "ROCKSDB_LIB_DIR = \"$1\"" 'ROCKSDB_STATIC = "1"')
  [ "$(cat .cargo/config.toml 2>/dev/null)" = "$config" ] || printf '%s\n' "$config" >.cargo/config.toml
  exit 0
}

machine=$(uname -sm)
case "$machine" in
  "Linux x86_64" | "Linux aarch64") ;;
  *) fail "this script cannot build RocksDB on $machine" ;;
esac

# The directory with the sources of a crate. `cargo metadata` lists the path of every manifest.
cargo fetch --locked --quiet
metadata=$(cargo metadata --format-version 1 --locked --offline)
source_of() {
  grep -o "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"/]*/Cargo.toml\"" <<<"$metadata" | head -n 1 |
    sed 's/^"manifest_path":"//; s,/Cargo.toml"$,,'
}
rocksdb=$(source_of librocksdb-sys)
lz4=$(source_of lz4-sys)
[ -f "$rocksdb/rocksdb_lib_sources.txt" ] || fail "the list of RocksDB's source files was not found"
[ -f "$lz4/liblz4/lib/lz4.h" ] || fail "the lz4 headers were not found"

# The definitions are those of the crate's build.rs for Linux, and two that leave out counters which Quorate does not read.
cxx=${CXX:-$(command -v clang++ || echo c++)}   # clang++ takes a quarter less time than g++
flags=(
  -std=c++20 -fPIC -w -ffunction-sections -fdata-sections -include cstdint
  -DNDEBUG=1 -DLZ4=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION
  -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
  -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT
  -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT
  -DNPERF_CONTEXT -DNIOSTATS_CONTEXT
)
# Without it, RocksDB computes the CRC-32C of every log record in software. x86 processors have had SSE4.2 since 2011.
[ "$machine" != "Linux x86_64" ] || flags+=(-msse4.2)
# The same for Arm, where RocksDB checks at run time whether the processor has these instructions.
[ "$machine" != "Linux aarch64" ] || flags+=(-march=armv8-a+crc+crypto)
key=$({ basename "$rocksdb"; "$cxx" --version; echo "$machine ${flags[*]} $files_per_group $unused $cold"; } | cksum | cut -d' ' -f1)
library=$dir/$(basename "$rocksdb")-$key
[ ! -f "$library/librocksdb.a" ] || use "$library"

mkdir -p "$dir"
work=$(mktemp -d "$dir/building.XXXXXX")
trap 'rm -rf -- "$work"' EXIT

# Each generated file includes the files of one group.
awk -v most="$files_per_group" -v unused="$unused" -v cold="$cold" -v work="$work" '
  $0 ~ unused { next }
  $0 == "util/build_version.cc" { next }   # replaced by the one in the crate, which contains the version
  {
    folder = $0; sub("/.*", "", folder)
    kind = $0 ~ cold ? "cold" : "hot"; folder = kind "/" folder
    if (!(folder in group) || size[folder] == most) { group[folder] = ++groups; size[folder] = 0 }
    size[folder]++
    file = sprintf("%s/%s-%03d.cc", work, kind, group[folder])
    print "#include \"rocksdb/" $0 "\"" >> file
    close(file)
  }' "$rocksdb/rocksdb_lib_sources.txt"
echo '#include "build_version.cc"' >"$work/cold-version.cc"

flags+=(-I "$rocksdb/rocksdb/include" -I "$rocksdb/rocksdb" -I "$rocksdb" -I "$lz4/liblz4/lib")
declare -A level=([hot]=-O2 [cold]=-O0)

# clang parses the common headers once for each level of optimisation. Without the result, each part parses them itself.
for kind in hot cold; do
  "$cxx" "${flags[@]}" "${level[$kind]}" -fpch-instantiate-templates -x c++-header "$rocksdb/rocksdb/db/db_impl/db_impl.h" \
    -o "$work/$kind.pch" 2>/dev/null &
done
wait

compile() {
  local name=${1##*/} headers=()
  local kind=${name%%-*}
  [ ! -f "$work/$kind.pch" ] || headers=(-include-pch "$work/$kind.pch")
  "$cxx" "${flags[@]}" "${level[$kind]}" "${headers[@]}" -c "$1" -o "${1%.cc}.o" 2>"${1%.cc}.err"
}

jobs=$(nproc)
sources=("$work"/*.cc)
say "compiling RocksDB in ${#sources[@]} parts, $jobs at a time: about 4 minutes on two cores, once for all clones"
started=0
for source in "${sources[@]}"; do
  if [ "$started" -ge "$jobs" ]; then
    wait -n || fail "compiling RocksDB failed: $(head -n 1 "$work"/*.err | grep -m 1 error || true)"
  fi
  started=$((started + 1))
  [ -t 2 ] && printf '\r  %d of %d' "$started" "${#sources[@]}" >&2
  compile "$source" &
done
while [ "$(jobs -rp | wc -l)" -gt 0 ]; do
  wait -n || fail "compiling RocksDB failed: $(cat "$work"/*.err | grep -m 1 error || true)"
done
[ -t 2 ] && printf '\r\033[K' >&2

# Of several copies of an inline function, the linker keeps the first. It loads the C interface first, so all optimised parts
# become one object with that.
ld -r -o "$work/optimised.o" "$work"/hot-*.o
ar crs "$work/librocksdb.a" "$work/optimised.o" "$work"/cold-*.o
rm -f "$work"/*.cc "$work"/*.o "$work"/*.err
mkdir -p "$library"
mv "$work/librocksdb.a" "$library/librocksdb.a"
use "$library"
