# The days of worst_days.sh on which one machine is half broken. Each fault hits the machine of Kafka's leader, that of
# another broker, and one without a broker. half_broken_steps.sh has the checks.

deaf_ports() { on_each_kind deafen; }
partial_partitions() { on_each_kind separate; }
slow_disks() { on_each_kind slow_down; }
full_disks() { on_each_kind fill_disk; }

on_each_kind() {
	local kind
	for kind in leader follower plain; do
		half_break "$1" $kind
	done
}

# half_break FAULT KIND
half_break() {
	local leader victim
	leader=$(inside workstation /root/leader /root/prod)
	case $2 in
	leader) victim=vault$leader ;;
	follower) victim=vault$((leader % 3 + 1)) ;;
	plain) victim=vault4 ;;
	esac
	echo "== $SECONDS s: $1 $victim ($2)"
	play note_brokers "$victim"
	"$1" "$victim"
	play expect_writes
	play expect_blame "$victim"
	play check_brokers "$victim"
	mend "$victim"
	play settle_brokers
}

# drop NAME MATCH has the machine's firewall drop the packets that arrive and match.
drop() {
	ip netns exec "$1" nft -f - <<-EOF
		table ip fault { chain input { type filter hook input priority 0; $2 drop; }; }
	EOF
}

deafen() {
	case $1 in
	vault[123]) drop "$1" 'tcp dport 9094' ;;
	*) drop "$1" 'tcp dport { 8400, 8401 }' ;;
	esac
}

separate() {
	case $1 in
	vault[123]) drop "$1" 'ip saddr { 10.83.0.4, 10.83.0.5 }' ;;
	*) drop "$1" 'ip saddr { 10.83.0.1, 10.83.0.2 }' ;;
	esac
}

# limit_writes NAME [NUMBER] limits the writes a second to the machine's loop device, for all that this script has
# started. Without a number it lifts the limit.
limit_writes() {
	local device mount
	device=$(findmnt -rn -o MAJ:MIN --mountpoint "$work/$1.disk")
	if mount=$(findmnt -nf -t cgroup -O blkio -o TARGET); then
		echo "$device ${2:-0}" >"$mount$(sed -n 's/.*:blkio://p' /proc/$$/cgroup)/blkio.throttle.write_iops_device"
	else
		echo "$device wiops=${2:-max}" >"$(findmnt -nf -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/$$/cgroup)/io.max"
	fi
}

slow_down() {
	slowed=$1
	limit_writes "$1" 1
}

# A limit would outlast the script, and meet the next user of the loop device.
lift_limit() {
	[ -z "${slowed-}" ] || limit_writes "$slowed"
	slowed=
}
before_finish() { lift_limit; }

# fill_disk NAME also takes the blocks that are reserved for root. The file keeps what it has got when they run out.
fill_disk() {
	fallocate --length "$(stat --format %s "$work/$1.img")" "$work/$1.disk/filler" 2>/dev/null || true
	[ "$(stat --file-system --format %a "$work/$1.disk")" = 0 ]
}

mend() {
	rm -f "$work/$1.disk/filler"
	ip netns exec "$1" nft flush ruleset
	lift_limit
}
