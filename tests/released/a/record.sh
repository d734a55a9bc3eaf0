#!/usr/bin/env bash
# Wrote this fixture: plays a history on a demo of release 2891c27, packs its files, and records what that cluster answers.
# The questions are asked with a later program as the client, so that the answers have today's JSON. Needs cc, jq and perl.
#
# Usage: tests/released/a/record.sh PROGRAM_2891c27 PROGRAM_990f90e0 NEW_DIRECTORY
set -euo pipefail

old=$(realpath "$1")
client=$(realpath "$2")
mkdir "$3"
fixture=$(realpath "$3")
tests=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
demo=
trap '[ -z "$demo" ] || stop; rm -rf -- "$work"' EXIT
cd "$work"

day=2020-06-03
opens_at=${day}T01:30:00Z

# Invented IDs, named by what happens to their holders.
returning=5001011000003 served=5001021000007 voided=5001031000001 corrected=5001041000004 represented=5001051000008
frequent=5001061000001 on_paper=5001071000005 over_quota=5001081000009 waiting=5001091000002 new=5001101000004

cc -O2 -shared -fPIC -o shim.so "$tests/faults/chaos/c/shim.c" -ldl
export QUORATE_LOG=off

# Sets the clock of the commands that follow.
set_clock() {
  unset LD_PRELOAD
  local offset_ns=$((($(date -d "$1" +%s) - $(date +%s)) * 1000000000))
  perl -e 'print pack("q512", 0, $ARGV[0])' -- "$offset_ns" >"$work/clock"
  export LD_PRELOAD=$work/shim.so QUORATE_CHAOS_CONTROL=$work/clock
}

start() {
  "$old" demo --dir demo --shards 2 --port-base 9400 >demo.log 2>&1 &
  demo=$!
  until grep -q '^Ready' demo.log; do
    kill -0 "$demo" || { cat demo.log; exit 1; }
    sleep 0.2
  done
}

stop() {
  kill -INT "$demo"
  wait "$demo"
  demo=
}

request() { printf '5e1ea5ed-0000-4000-8000-%012d' "$1"; }

# Runs a command of the old program as a terminal, which must end with this exit code.
run() {
  local expected=$1 by=$2 code=0
  shift 2
  "$old" --context "demo/$by.toml" --timeout 60s "$@" >run.log 2>&1 || code=$?
  [ "$code" = "$expected" ] || { echo "$*: exit code $code" && cat run.log && exit 1; }
}

# Adds a terminal: NAME SITE SCHEME.
enroll() {
  mkdir -p "demo/terminals/$1"
  cp demo/terminal/sealing.pub demo/terminals
  cat >"demo/terminals/$1/terminal.toml" <<END
id_scheme = "$3"

[terminal]
site = "$2"
device = "$1"
key = "terminals/$1/device.key"
sealing_key = "terminals/sealing.pub"
END
  {
    sed '/^id_scheme/d; /^\[/,$d' demo/context.toml
    cat "demo/terminals/$1/terminal.toml"
    sed -n '/^\[operator\]/,$p' demo/context.toml
  } >"demo/$1.toml"
  run 0 context admin device enroll --site "$2" --device "$1" --key "demo/terminals/$1/device.key"
}

drain() {
  until "$old" --context demo/context.toml -o json admin status | jq -e '[.shards[].outbox_pending] | add == 0' >/dev/null; do
    sleep 0.2
  done
}

pack() {
  local name=$1
  shift
  tar --create --gzip --sort=name --mtime=2020-01-01Z --owner=0 --group=0 --numeric-owner --exclude=LOG --exclude='LOG.old.*' \
    --file "$fixture/$name.tar.gz" --directory demo "$@"
}

# Nodes first look for each other at the addresses on their disks. The demo is founded again on a host where no test listens.
prepare() {
  start
  stop
  rm -r demo/node-*/{data,founded}
  sed -i 's/127\.0\.0\.1:950/127.0.77.1:950/g' demo/cluster.toml demo/node-*/node.toml demo/gateway-1/gateway.toml
}

in_march() {
  set_clock 2020-03-10T01:00Z
  start
  enroll pharmacy 11000001 KR-RRN
  enroll post 5000000003 KR-RRN
  enroll voucher-desk 11000001 VOUCHER
  mkdir demo/programs
  for program in mask relief water; do
    sed "/^id_schemes:/d; s/^id: mask/id: sizes/" "$tests/released/record/input/$program.yaml" >"demo/programs/$program.yaml"
    run 0 context admin program apply "demo/programs/$program.yaml" --now
  done
  run 0 pharmacy sell $returning --qty 2 --request-id "$(request 1)"
  drain
  stop
}

in_june() {
  set_clock ${day}T01:00Z
  start
  run 0 pharmacy sell $returning --request-id "$(request 2)"
  run 0 pharmacy sell $served --qty 2 --request-id "$(request 3)"
  run 3 post sell $served --request-id "$(request 4)"
  run 0 pharmacy sell $voided --qty 2 --request-id "$(request 5)"
  run 3 post void $voided --sale "$(request 5)" --request-id "$(request 6)"
  run 0 pharmacy void $voided --sale "$(request 5)" --request-id "$(request 7)"
  run 0 post sell $corrected --request-id "$(request 8)"
  run 0 context admin correct $corrected --sale "$(request 8)" --reason mistake --case 17 --request-id "$(request 9)"
  run 0 pharmacy sell $represented --program sizes --product child --qty 2 --proxy family --request-id "$(request 10)"
  run 0 voucher-desk sell Home0001 --program relief --request-id "$(request 11)"

  run 0 pharmacy stock receive 50 --request-id "$(request 20)"
  run 0 pharmacy stock adjust -3 --reason damaged --note wet --request-id "$(request 21)"
  run 0 pharmacy stock hold 10 --request-id "$(request 22)"
  run 0 pharmacy stock notice '13:00부터 판매' --request-id "$(request 23)"
  run 0 post stock stop --request-id "$(request 24)"
  run 0 context admin sites suspend 11000004

  run 0 pharmacy sell $over_quota --qty 2 --request-id "$(request 30)"
  run 0 pharmacy terminal sell $on_paper --on-paper --request-id "$(request 31)"
  run 0 pharmacy terminal sell $over_quota --on-paper --request-id "$(request 32)"
  run 0 pharmacy terminal hand-in
  # More sales than a citizen's record holds in format 2.
  for hour in $(seq 10 22); do
    { echo date,time,id,quantity && printf "2020-06-02,$hour:%s,$frequent,1\n" $(seq 10 19); } >list.csv
    run 0 pharmacy terminal upload list.csv --program water
  done
  run 0 pharmacy terminal sell $waiting --qty 2 --on-paper --request-id "$(request 33)"
  run 0 voucher-desk check Home0002 --program relief
  run 0 voucher-desk terminal sell Home0002 --program relief --on-paper --request-id "$(request 34)"
  drain
  stop
}

# Asks the old cluster, and appends the answer to the transcript: SHOWS BY COMMAND...
ask() {
  local shows=$1 by=$2 context=$2 code=0
  shift 2
  [ "$by" != operator ] || context=context
  drain
  { echo 'purpose = "trial"' && cat "demo/$context.toml"; } >demo/client.toml
  "$client" --context demo/client.toml --timeout 60s -o json "$@" >answer.json 2>&1 || code=$?
  # Later releases list only the last 128 purchases in a verdict.
  jq -c --arg shows "$shows" --arg by "$by" --arg command "$*" --argjson code $code \
    '{$shows, $by, $command, answer: {$code, output: del(objects | .purchases | select(length > 128))}}' answer.json >>"$fixture/stopped.jsonl"
}

questions() {
  jq -nc --arg opens_at $opens_at \
    '{cluster_id: "demo", shards: 2, program: "mask", archives: ["terminals.tar.gz", "stopped.tar.gz"], is_new: false, $opens_at}' \
    >"$fixture/stopped.jsonl"
  ask "counts of a shadow rule" operator admin program shadow-counts sizes
  for person in $returning $served $voided $corrected $on_paper $over_quota; do
    ask "sales, voids and slips" operator admin history "$person"
  done
  ask "product and proxy" operator admin history $represented --program sizes
  ask "counts of days" operator admin report daily --from 2020-03-01 --to $day --program mask
  ask "paper sales over quota" operator admin report over-quota --from $day --to $day
  for by in pharmacy post; do
    ask "stock" $by stock show
    ask "the site's sales" $by stock sales --date $day
  done
  ask "a used ration" post check $served
  ask "a repeated sale" pharmacy sell $served --qty 2 --request-id "$(request 3)"
  ask "a repeated denial" post sell $served --request-id "$(request 4)"
  ask "a request id with other content" pharmacy sell $served --qty 1 --request-id "$(request 3)"
  ask "a repeated refusal of a void" post void $voided --sale "$(request 5)" --request-id "$(request 6)"
  ask "a repeated void" pharmacy void $voided --sale "$(request 5)" --request-id "$(request 7)"
  ask "a repeated delivery" pharmacy stock receive 50 --request-id "$(request 20)"
  ask "an undone sale does not count" pharmacy sell $voided --qty 2 --request-id "$(request 40)"
  ask "a new customer" post sell $new --request-id "$(request 41)"
  ask "130 of 140 units are used" pharmacy check $frequent --program water --qty 10
  ask "a used voucher" voucher-desk sell HOME0001 --program relief --request-id "$(request 43)"
}

prepare
in_march
in_june
pack stopped node-{1,2,3}/data
pack terminals programs secrets terminals
pack demo {demo,cluster,context}.toml program-mask.yaml sites.csv terminal gateway-1/gateway.toml node-{1,2,3}/{node.toml,founded}

set_clock $opens_at
start
questions

# A sale that is acknowledged, and only in the logs.
run 0 pharmacy sell $new --request-id "$(request 50)"
mapfile -t processes < <(jq '.. | numbers' demo/pids.json)
kill -KILL "${processes[@]}"
wait "$demo" || true
demo=
pack crashed node-{1,2,3}/data
