#!/usr/bin/env bash
# Runs the loads for which optimise.sh optimises the binary, in demos on loopback. Each process writes its counts to DIR/PID.profraw
# when it exits. Loads have a number of calls and not a duration, so that their weights are the same on every machine.
#
# Usage: deploy/package/train.sh BINARY DIR
#   TRAINING_PORT   the first of the 152 ports that a demo may use (default: 17400)
set -euo pipefail
shopt -s inherit_errexit

if [ $# -ne 2 ]; then
  echo "usage: $0 BINARY DIR" >&2
  exit 2
fi
binary=$(realpath -e -- "$1")
mkdir -p -- "$2"
counts=$(realpath -- "$2")
port=${TRAINING_PORT:-17400}
export LLVM_PROFILE_FILE=$counts/%p.profraw

work=$(mktemp -d)
demo=
trap '[ -z "$demo" ] || { kill "$demo" && wait "$demo"; } 2>/dev/null || true; rm -rf -- "$work"' EXIT

# The program ends with `_exit`, which would skip the handler that writes the counts.
cc -shared -fPIC -x c -o "$work/exit.so" - <<<'void exit(int); void _exit(int status) { exit(status); }'
counting=(env "LD_PRELOAD=$work/exit.so" "$binary")

# fail WHAT [LOG]
fail() {
  [ $# -lt 2 ] || tail -n 20 "$2" >&2
  echo "quorate: the training failed: $1" >&2
  exit 1
}

# start PROGRAM
start() {
  mkfifo "$work/ready-$1"
  "${counting[@]}" -o json demo --dir "$work/demo" --fresh --shards 3 --port-base "$port" --program "$1" \
    >"$work/ready-$1" 2>"$work/demo.log" &
  demo=$!
  exec 3<"$work/ready-$1"
  read -r -u 3 || fail "the demo does not start; TRAINING_PORT chooses other ports" "$work/demo.log"
}

# A server that is killed writes no counts, and its code would be optimised as if it never ran.
stop() {
  local servers pid
  servers=$(sed -n 's/^ *"pid": \([0-9]*\).*/\1/p' "$work/demo/pids.json")
  kill "$demo"
  wait "$demo" || fail "the demo has ended with an error" "$work/demo.log"
  demo=
  [ "$(wc -w <<<"$servers")" -eq 4 ] || fail "a server has ended early" "$work/demo.log"
  for pid in $servers; do
    [ -s "$counts/$pid.profraw" ] || fail "a server has written no counts" "$work/demo.log"
  done
}

run() {
  echo "  $*" >&2
  "${counting[@]}" --context "$work/demo/context.toml" --timeout 2m "$@" >"$work/run.log" 2>&1 || fail "quorate $*" "$work/run.log"
}

load() { run load --sites "$work/sites.csv" --site-count 500 --duration 30m "$@"; }

read_public_stock() {
  python3 - "$((port + 50))" <<'PYTHON' || fail "the public API does not answer"
import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=120)
for site in range(500):
    for path in (f"/v1/sites/P{site}", f"/v1/sites?q=Test+Road+{site}", f"/?q=Test+Road+{site}"):
        connection.request("GET", path, headers={"Accept-Encoding": "gzip"})
        answer = connection.getresponse()
        answer.read()
        if answer.status >= 400:
            sys.exit(f"{path}: {answer.status}")
PYTHON
}

{
  echo code,name,addr,type,latitude,longitude
  for site in {0..499}; do
    printf 'P%d,Pharmacy %d,Seoul Test Road %d,01,37.5%03d,127.0\n' "$site" "$site" "$site" "$site"
  done
} >"$work/sites.csv"

start mask
# With few clients, the time goes into log entries and messages between nodes; with many, into each sale.
load --clients 1 --connections 1 --count 2000
load --clients 8 --count 8000
load --clients 64 --count 20000 --checks 0.25
load --clients 512 --count 30000
# Holders who come again and are denied, at terminals with a connection each.
load --clients 256 --connections 256 --citizens 2000 --count 8000 --verify
read_public_stock
stop

# A register, cards and decimals.
start lk-fuel-2026
load --clients 64 --citizens 3000 --count 15000 --checks 0.25 --qty 0.5
stop
