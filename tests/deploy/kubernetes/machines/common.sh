# What control-plane.sh and worker.sh share. kubernetes.py sets their variables, and describes the network.
# shellcheck shell=bash

: "${STATE:?only kubernetes.py may run this script}" "${HUB:?}" "${SERVICES:?}"

# Repeats a command until it succeeds. The last attempt shows its errors.
retry() {
  for _ in $(seq 300); do
    if "$@" &>/dev/null; then return; fi
    sleep 1
  done
  "$@"
}

# start NAME COMMAND...: runs a server in the background, with a log of that name.
start() { "${@:2}" &>>"$STATE/log/$1.log" </dev/null & }
