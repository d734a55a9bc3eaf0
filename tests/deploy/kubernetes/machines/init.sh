#!/usr/bin/env bash
# The first process in the namespaces of isolate.sh. It hides other cgroups, makes the kernel's settings read-only except for those
# of its own network, and runs the command.
set -euo pipefail

if [ $$ != 1 ]; then
  echo "only isolate.sh may run this script" >&2
  exit 2
fi

umount --lazy /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while IFS=: read -r _ controller _; do
  if [ -z "$controller" ]; then continue; fi
  mkdir "/sys/fs/cgroup/${controller#name=}"
  mount -t cgroup -o "${controller/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controller#name=}"
done </proc/self/cgroup
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
mount -t tmpfs tmpfs /run
ip link set lo up

# The shell stays, because the first process must reap orphans.
"$@" &
wait $!
