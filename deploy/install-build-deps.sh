#!/usr/bin/env bash
# Checks that everything the build needs is installed: Rust, make, a C compiler, and clang with its library for RocksDB.
# Installs only what is missing, and says so first.
#
# Usage: deploy/install-build-deps.sh [--plan] [--browser] [--tests]
#   --plan      only prints the missing packages
#   --browser   also installs Chromium and fonts for the shipped languages, for the tests of the web pages and for screenshots
#   --tests     also installs all that `make test` needs from Debian: those, curl, git, jq, OpenSSL, rsync, ShellCheck and Python's venv
set -euo pipefail

plan_only=false
browser=false
tests=false
for option in "$@"; do
  case "$option" in
    --plan) plan_only=true ;;
    --browser) browser=true ;;
    --tests) browser=true tests=true ;;
    *) echo "usage: $0 [--plan] [--browser] [--tests]" >&2; exit 2 ;;
  esac
done

if ! command -v cargo >/dev/null; then
  echo "quorate: cargo was not found. Install Rust 1.100 or later (https://rustup.rs), open a new shell, and run this again." >&2
  exit 1
fi

# bindgen needs libclang and clang's headers. Debian has both in libclang-dev.
have_libclang() {
  [ -n "${LIBCLANG_PATH:-}" ] && return 0
  if command -v dpkg-query >/dev/null; then
    [ "$(dpkg-query -W -f='${db:Status-Status}' libclang-dev 2>/dev/null)" = installed ] && return 0
  fi
  command -v llvm-config >/dev/null || return 1
  local libraries
  libraries=$(llvm-config --libdir)
  # libclang-cpp.so does not count: it is in LLVM's packages, but bindgen cannot use it.
  compgen -G "$libraries/libclang.so*" >/dev/null || compgen -G "$libraries/libclang-[0-9]*.so*" >/dev/null
}

missing=()
command -v c++ >/dev/null || missing+=(g++)
command -v clang++ >/dev/null || missing+=(clang)
command -v make >/dev/null || missing+=(make)
have_libclang || missing+=(libclang-dev)
if $browser; then
  command -v "${CHROMIUM:-chromium}" >/dev/null || missing+=(chromium fonts-noto-cjk fonts-noto-core)
fi
if $tests; then
  command -v curl >/dev/null || missing+=(curl)
  command -v git >/dev/null || missing+=(git)
  command -v jq >/dev/null || missing+=(jq)
  command -v openssl >/dev/null || missing+=(openssl)
  command -v rsync >/dev/null || missing+=(rsync)
  command -v shellcheck >/dev/null || missing+=(shellcheck)
  python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
fi

if [ ${#missing[@]} -gt 0 ]; then
  if ! command -v apt-get >/dev/null; then
    echo "quorate: apt-get was not found. Install your system's packages for these of Debian, then run this again: ${missing[*]}" >&2
    exit 1
  fi
  echo "quorate: missing Debian packages: ${missing[*]}"
  if ! $plan_only; then
    as_root=()
    if [ "$(id -u)" -ne 0 ]; then
      if ! command -v sudo >/dev/null; then
        echo "quorate: run as root: apt-get install ${missing[*]}" >&2
        exit 1
      fi
      as_root=(sudo)
    fi
    export DEBIAN_FRONTEND=noninteractive
    "${as_root[@]}" apt-get update -qq </dev/null
    # The browser tests are faster with it, but not every distribution has it.
    if [[ " ${missing[*]} " == *" chromium "* ]] && apt-cache show chromium-headless-shell &>/dev/null; then
      missing+=(chromium-headless-shell)
    fi
    "${as_root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" </dev/null
  fi
fi
