#!/usr/bin/env bash
# Runs a command as if on a machine of its own: in new namespaces without a route out, and in new cgroups below the caller's.
# When the command ends, or this script gets a signal, all its processes are killed. Their mounts and networks end with them.
#
# Usage: isolate.sh COMMAND...
set -euo pipefail

groups=()
while IFS=: read -r _ controller path; do
  if [ -n "$controller" ]; then groups+=("/sys/fs/cgroup/${controller#name=}${path%/}/quorate-kubernetes-$$"); fi
done </proc/self/cgroup

enter_groups() {
  for group in "${groups[@]}"; do
    mkdir "$group"
    # A new cpuset is empty, and accepts no process.
    for file in cpuset.cpus cpuset.mems; do
      if [ -e "$group/$file" ]; then cat "$group/../$file" >"$group/$file"; fi
    done
    echo "$BASHPID" >"$group/cgroup.procs"
  done
}

# A cgroup can be removed only after its last process has ended.
remove_group() {
  for _ in $(seq 120); do
    if [ ! -d "$1" ] || find "$1" -depth -type d -exec rmdir {} + 2>/dev/null; then return 0; fi
    sleep 1
  done
  echo "cannot remove the cgroup $1" >&2
}

clean_up() {
  trap '' HUP INT TERM
  for job in $(jobs -pr); do kill -KILL "$job" || true; done
  wait 2>/dev/null
  for group in "${groups[@]}"; do remove_group "$group"; done
}

trap clean_up EXIT
trap 'exit 1' HUP INT TERM
{
  enter_groups
  exec setpriv --pdeathsig KILL unshare --net --mount --uts --ipc --cgroup --pid --fork --kill-child --mount-proc \
    "$(dirname "$0")/init.sh" "$@"
} &
wait $!
