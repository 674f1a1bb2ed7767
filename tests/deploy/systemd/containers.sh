# Containers with a real systemd, for the scripts in this folder. The container NAME has its files in $work/NAME.
# All containers and $work go when the script ends.

if ! type systemd-nspawn mmdebstrap pgrep ip unzip mkfs.ext4 xfs_io nft >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends --no-upgrade \
		systemd-container mmdebstrap procps iproute2 unzip e2fsprogs xfsprogs nftables >/dev/null
fi
work=$(mktemp -d)
declare -A containers=() # The process of systemd-nspawn, by name.

# unpack_system FOLDER [PACKAGE,...] unpacks the archive that ROOTFS names, or else a new Debian with these packages.
unpack_system() {
	if [ -z "${ROOTFS:-}" ]; then
		ROOTFS=$work/root.tar
		mmdebstrap --quiet --variant=essential "--include=systemd,systemd-sysv,dbus${2:+,$2}" bookworm "$ROOTFS"
	fi
	install -d "$1"
	tar -C "$1" -xf "$ROOTFS"
}

# cgroups NAME prints the container's own groups, below those of this script, in the hierarchies that systemd manages.
cgroups() {
	local mount
	for mount in $(findmnt -nf -t cgroup2 -o TARGET); do
		echo "$mount$(sed -n 's/^0:://p' /proc/$$/cgroup)/dsv-$$-$1"
	done
	for mount in $(findmnt -nf -t cgroup -O name=systemd -o TARGET || true); do
		echo "$mount$(sed -n 's/.*:name=systemd://p' /proc/$$/cgroup)/dsv-$$-$1"
	done
}

init_pid() { pgrep -P "${containers[$1]}" -x systemd; }

# inside NAME COMMAND...
inside() { nsenter --target "$(init_pid "$1")" --all env -i PATH=/usr/sbin:/usr/bin HOME=/root "${@:2}"; }

# power_on NAME FLAG... passes the flags to systemd-nspawn.
power_on() {
	(
		for group in $(cgroups "$1"); do
			mkdir -p "$group"
			echo $BASHPID >"$group/cgroup.procs"
		done
		exec systemd-nspawn --boot --directory "$work/$1" --machine "dsv-$$-$1" --register=no --keep-unit \
			--link-journal=no --resolv-conf=off --console=read-only "${@:2}"
	) >>"$work/$1.log" 2>&1 &
	containers[$1]=$!
	within 120 inside "$1" systemctl is-active multi-user.target
}

power_off() {
	kill -KILL "$(init_pid "$1")" || kill "${containers[$1]}" || true
	wait "${containers[$1]}" || true
	for group in $(cgroups "$1"); do
		find "$group" -depth -type d -delete || true
	done
	unset "containers[$1]"
} 2>/dev/null

# A script may replace this, to undo what would keep the containers from ending.
before_finish() { :; }

finish() {
	local status=$? name
	before_finish
	for name in "${!containers[@]}"; do
		[ $status = 0 ] || inside "$name" journalctl --no-pager -n 40 -u 'dsv*' || tail -n 20 "$work/$name.log"
	done
	for name in "${!containers[@]}"; do
		power_off "$name"
	done
	# A machine's root lies on its disk, so the newest mount goes first.
	for name in $(findmnt -rn -o TARGET | grep "^$work/" | tac); do
		umount "$name"
	done
	rm -rf --one-file-system "$work"
}
trap finish EXIT
