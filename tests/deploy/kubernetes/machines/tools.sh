#!/usr/bin/env bash
# Unpacks what the workers need besides Kubernetes itself, once, and prints that directory. It installs nothing on this machine.
set -euo pipefail

debian_packages=(containerd runc containernetworking-plugins)
target=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/quorate/target}
tools=$(realpath -m "$target/kubernetes-tools")

unpack() {
  rm -rf -- "$tools"
  micromamba create --quiet --yes --override-channels -c conda-forge coredns --prefix "$tools"
  cd "$tools"
  apt-get download "${debian_packages[@]}"
  for package in *.deb; do dpkg --extract "$package" .; done
  rm -- *.deb
  echo "${debian_packages[*]}" >unpacked
}

mkdir -p "$target"
exec 9>"$tools.lock"
flock 9
if ! grep -qsxF "${debian_packages[*]}" "$tools/unpacked"; then unpack >&2; fi
echo "$tools"
