#!/usr/bin/env bash
# Writes the packages of a program, and prints their paths: a .deb, and a .tar.gz with the same files for /usr/local. They run on
# systems whose C library is not older than this machine's. Without Debian's dpkg-dev, only the .tar.gz is written.
#
# Usage: deploy/package/build.sh PROGRAM DIR
#   PACKAGE_REVISION     what follows the program's version in that of the .deb (default: 1)
#   PACKAGE_MAINTAINER   the maintainer of the .deb, as `Name <address>`
#   SOURCE_DATE_EPOCH    the time of all files (default: that of the last commit)
set -euo pipefail
shopt -s inherit_errexit
umask 022

if [ $# -ne 2 ]; then
  echo "usage: $0 PROGRAM DIR" >&2
  exit 2
fi
program=$(realpath -e -- "$1")
mkdir -p -- "$2"
out=$(realpath -- "$2")
cd "$(dirname "$0")/../.."

version=$("$program" --version | cut -d ' ' -f 2)
revision=${PACKAGE_REVISION:-1}
maintainer=${PACKAGE_MAINTAINER:-Quorate maintainers <maintainers@quorate.invalid>}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH
units=(quorate-node.service quorate-gateway.service quorate-public-gateway.service quorate-archiver.service
  quorate-console.service)

work=$(mktemp -d)
trap 'rm -rf -- "$work"' EXIT

# put FILE: writes the standard input to a new file.
put() { install -D -m 644 /dev/stdin "$1"; }

# stage DIR PREFIX: fills DIR with the files that are installed below PREFIX.
stage() {
  local dir=$1 prefix=$2 unit
  install -D --strip "$program" "$dir/bin/quorate"
  for unit in "${units[@]}" quorate-state@.service; do
    sed "s|=/usr/local/bin/|=$prefix/bin/|" "deploy/config/$unit" | put "$dir/lib/systemd/system/$unit"
  done
  put "$dir/lib/sysusers.d/quorate.conf" <deploy/package/sysusers.conf
  put "$dir/lib/tmpfiles.d/quorate.conf" <deploy/package/tmpfiles.conf

  mkdir -p "$dir"/share/{man/man1,quorate,doc/quorate}
  "$program" man "$dir/share/man/man1" >/dev/null
  gzip -9n "$dir"/share/man/man1/*
  "$program" completions bash | put "$dir/share/bash-completion/completions/quorate"
  "$program" completions fish | put "$dir/share/fish/vendor_completions.d/quorate.fish"
  "$program" completions zsh | put "$dir/share/zsh/site-functions/_quorate"

  cp -r deploy/{programs,config,monitoring,proxies} "$dir/share/quorate"
  rm "$dir"/share/quorate/config/*.service
  cp -r README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md docs "$work"/documents/* "$dir/share/doc/quorate"
  chmod -R u=rwX,go=rX "$dir"
}

write_tar() {
  local name
  name=quorate-$version-linux-$(uname -m)
  stage "$work/$name" /usr/local
  tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$name" |
    gzip -n >"$work/$name.tar.gz"
  publish "$name.tar.gz"
}

write_deb() {
  local root=$work/debian/quorate architecture name
  architecture=$(dpkg --print-architecture)
  name=quorate_$version-${revision}_$architecture.deb
  stage "$root/usr" /usr
  follow_debian_policy "$root/usr/share"

  local size libraries template text
  size=$(du -sk --apparent-size "$root" | cut -f 1)
  mkdir "$root/DEBIAN"
  libraries=$(packages_of_libraries "$root/usr/bin/quorate")
  for template in control postinst prerm postrm; do
    text=$(<"deploy/package/debian/$template")
    text=${text//@VERSION@/"$version-$revision"}
    text=${text//@ARCHITECTURE@/"$architecture"}
    text=${text//@MAINTAINER@/"$maintainer"}
    text=${text//@SIZE@/"$size"}
    text=${text//@LIBRARIES@/"$libraries"}
    text=${text//@REQUIREMENTS@/"$(sed 's/^/  /' "$work/documents/REQUIREMENTS")"}
    text=${text//@UNITS@/"${units[*]}"}
    put "$root/DEBIAN/$template" <<<"$text"
  done
  chmod 755 "$root"/DEBIAN/{postinst,prerm,postrm}
  (cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$work/$name" >/dev/null
  publish "$name"
}

# follow_debian_policy SHARE: Debian has its own places for zsh's completions, the licence and the changes.
follow_debian_policy() {
  local doc=$1/doc/quorate
  mv "$1"/zsh/{site-functions,vendor-completions}
  rm "$doc/LICENSE"
  put "$doc/copyright" <deploy/package/debian/copyright
  gzip -9n <CHANGELOG.md >"$doc/changelog.gz"
  printf '%s\n' "quorate ($version-$revision) unstable; urgency=medium" "" "  * See changelog.gz." "" \
    " -- $maintainer  $(date -uRd "@$SOURCE_DATE_EPOCH")" | gzip -9n >"$doc/changelog.Debian.gz"
}

# packages_of_libraries PROGRAM: the packages that have its shared libraries, with their versions.
packages_of_libraries() {
  # dpkg-shlibdeps runs only in a source package.
  put "$work/debian/control" </dev/null
  (cd "$work" && dpkg-shlibdeps --warnings=0 -O "$1") | sed 's/^shlibs:Depends=//'
}

publish() {
  mv "$work/$1" "$out/$1"
  echo "$out/$1"
}

deploy/package/documents.sh "$program" "$work/documents"
write_tar
if command -v dpkg-shlibdeps >/dev/null; then
  write_deb
else
  echo "quorate: wrote no .deb, because dpkg-dev is not installed" >&2
fi
