#!/usr/bin/env bash
# Runs every unit and timer of the Debian package under a real systemd, in a container without a network, as root on
# Debian. guest.sh has what happens inside. ROOTFS names an archive of the container's system, which saves making one.
set -Eeuo pipefail
cd "$(dirname "$0")/../../.."
. tests/kit/within.sh
. tests/deploy/systemd/containers.sh

unpack_system "$work/root" apt,needrestart
DPKG_DEB_COMPRESSOR_TYPE=none tools/dist/deb.sh "$work/deb" bin "$(dpkg --print-architecture)" "$work/root/root/dsv.deb"
cp tests/deploy/systemd/guest.sh tests/kit/within.sh "$work/root/root"

power_on root --private-network
inside root /root/guest.sh first_boot
power_off root
power_on root --private-network
inside root /root/guest.sh after_power_cut
echo "== all held"
