#!/bin/sh
# Usage: deb.sh ROOT PROGRAMS ARCH FILE
#
# Adds the programs in the folder PROGRAMS, the units and the users to the tree ROOT, and packs it as the Debian package
# FILE. Run it from the root of the repository.
set -eu
umask 022
root=$1
version=$(tools/dist/version.sh debian)
# By the level, dsvctl install tells whether a cluster can go back to this package.
level=$(sed -n 's/^[[:space:]]*Newest = \([0-9]*\)$/\1/p' internal/format/format.go)
install -d "$root/DEBIAN"
install -D -m 0755 -t "$root/usr/bin" "$2/dsvnode" "$2/dsvkeeper" "$2/dsvctl"
install -D -m 0644 -t "$root/lib/systemd/system" deploy/systemd/*.service deploy/systemd/*.timer
install -D -m 0644 tools/dist/sysusers.conf "$root/usr/lib/sysusers.d/dsv.conf"
install -D -m 0644 tools/dist/needrestart.conf "$root/etc/needrestart/conf.d/dsv.conf"
echo /etc/needrestart/conf.d/dsv.conf >"$root/DEBIAN/conffiles"
install -m 0755 tools/dist/postinst "$root/DEBIAN/"
sed "s/@VERSION@/$version/; s/@ARCH@/$3/; s/@LEVEL@/${level:?}/" tools/dist/control >"$root/DEBIAN/control"
dpkg-deb --root-owner-group --build "$root" "$4"
