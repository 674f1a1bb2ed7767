#!/bin/sh
# Usage: debian.sh ROOT dpkg|apt-get ARGUMENT...
#
# Runs this machine's dpkg or apt-get on the folder ROOT. dpkg runs a package's scripts in a chroot there.
# The only source of apt is the folder "repository" beside ROOT.
set -eu
root=${1:?}
tool=$2
shift 2
export PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C

# furnish gives ROOT an empty database of packages, and the programs that DSV's postinst runs.
furnish() (
	umask 022
	cd "$root"
	mkdir -p dev etc/apt/apt.conf.d etc/apt/preferences.d var/cache/apt/archives/partial var/lib/apt/lists/partial \
		var/lib/dpkg var/log/apt
	for program in /bin/sh "$(command -v systemd-sysusers)"; do
		for file in "$program" $(ldd "$program" | grep -o '/[^ ]*'); do
			install -D "$file" ".$file"
		done
	done
	echo "deb [trusted=yes] file:$(dirname "$root")/repository ./" >etc/apt/sources.list
	cat >etc/apt/root.conf <<-EOF
		Dir "$root";
		Dir::State::status "$root/var/lib/dpkg/status";
		DPkg::Options { "--root=$root"; "--log=$root/var/log/dpkg.log"; };
		DPkg::Inhibit-Shutdown "false";
		APT::Sandbox::User "root";
	EOF
	touch dev/null var/lib/dpkg/status
)

[ -e "$root/var/lib/dpkg/status" ] || furnish
case $tool in
dpkg) dpkg --root="$root" --log="$root/var/log/dpkg.log" "$@" ;;
apt-get) APT_CONFIG=$root/etc/apt/root.conf apt-get "$@" ;;
*)
	echo "debian.sh: $tool is neither dpkg nor apt-get" >&2
	exit 2
	;;
esac
