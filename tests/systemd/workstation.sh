#!/usr/bin/env bash
# What brokers.sh does on its workstation: $1 names the function.
set -Eeuo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
work=/root
cd $work
. ./within.sh
brokers=(vault1 vault2 vault3)

use_cluster() {
	DSV_ADDR=$(echo https://vault{1..5}:8400 | tr ' ' ,)
	export DSV_ADDR DSV_CA=prod/ca/ca.crt DSV_TOKEN_FILE=prod/token
}

# follow PAGE HEADING [N] runs the first block of commands under a heading, or the Nth.
follow() {
	local block
	block=$(awk -v heading="## $2" -v wanted="${3:-1}" '
		/^## / { here = $0 == heading }
		/^```/ { inside = here && /sh$/ && ++n == wanted; next }
		inside' "$1")
	bash -exc "${block:?$1 has no such commands under $2}"
}

# on HOST COMMANDS runs commands as root.
on() { ssh "$1" sudo sh -e <<<"$2"; }

# refused TEXT COMMAND... expects the command to fail, and to say the text.
refused() {
	if "${@:2}" >refusal 2>&1; then
		echo "not refused: ${*:2}"
		return 1
	fi
	grep -F -- "$1" refusal || { cat refusal && return 1; }
}

# interrupt TEXT COMMAND... kills the command when it has printed the text.
interrupt() {
	local output line
	exec {output}< <(exec "${@:2}")
	while read -r -u "$output" line; do
		echo "$line"
		if [[ $line == *"$1"* ]]; then
			kill -KILL $!
			return
		fi
	done
	return 1
}

is_unformatted() { on "$1" 'test ! -e /var/lib/kafka/meta.properties'; }
broker_runs() { for host in "${brokers[@]}"; do on "$host" 'systemctl show -p InvocationID dsv-kafka'; done; }

# settle waits until the cluster is healthy, and the load gets writes through.
settle() {
	within 300 dsvctl status
	rm -f acknowledged
	within 120 test -e acknowledged
}

prepare() {
	follow README.md '1. Install the packages'
	for host in "${brokers[@]}" vault4; do # Three JVMs share the processors, so they compile less.
		on "$host" 'mkdir /etc/systemd/system/dsv-kafka.service.d
			printf "[Service]\nEnvironment=KAFKA_OPTS=-XX:TieredStopAtLevel=1\n" >/etc/systemd/system/dsv-kafka.service.d/test.conf'
	done
	follow README.md '2. Create the cluster'
}

install_cluster() {
	on vault2 'mkdir -p /srv/disk/lost+found /var/lib/kafka; echo "/srv/disk /var/lib/kafka none bind" >/etc/fstab'
	refused 'nothing was changed: vault2' dsvctl install --dir prod
	is_unformatted vault1
	on vault2 'mount /var/lib/kafka'

	cp -a prod stale
	interrupt 'vault1: formatted' dsvctl install --dir prod
	interrupt 'waiting for the brokers' dsvctl install --dir prod
	follow README.md '3. Start it' | tee installed
	grep -q 'The cluster is HEALTHY' installed
	follow README.md '4. Use it'

	local before
	before=$(broker_runs)
	dsvctl install --dir prod >/dev/null
	[ "$(broker_runs)" = "$before" ]
	dsvctl doctor --dir prod --verbose vault1 | grep 'dsv-kafka.service is enabled\|FAILED'
}

start_load() {
	(./load acknowledged stop && touch held || touch broken) >load.log 2>&1 </dev/null &
	settle
}

check_load() {
	touch stop
	within 600 test -e held -o -e broken
	cat load.log
	[ -e held ]
	[ "$(dsvctl secret get -n team/app GREETING)" = hello ]
}

upgrade() {
	local version
	mv newer.deb dsv-kafka.deb
	version=$(dpkg-deb --field dsv-kafka.deb Version)
	follow brokers.md Upgrade
	for host in "${brokers[@]}"; do
		on "$host" "journalctl -u dsv-kafka | grep 'Kafka version:' | tail -n 1 | grep -F ${version%%-*}"
	done
	settle
}

restart() {
	local before
	before=$(broker_runs)
	dsvctl certs renew --dir prod --push >/dev/null
	follow brokers.md Restart
	[ "$(broker_runs | grep -cvxF "$before")" = 3 ]
	settle
}

# The third broker is behind when the second loses its disk, so only the first has the newest writes.
lose_disk() {
	on vault3 'systemctl stop dsv-kafka'
	refused 'broker 3' dsvctl install --dir prod --restart-brokers --timeout 15s
	settle
	follow brokers.md 'Replace a disk' 1
	on vault2 'umount /var/lib/kafka; : >/etc/fstab; systemctl daemon-reload'
	refused 'dsv-kafka.service failed' on vault2 'systemctl start dsv-kafka'
	refused 'is not mounted' dsvctl install --dir prod --format-broker vault2

	on vault2 'mv /srv/disk /srv/old; mkdir /srv/disk; echo "/srv/disk /var/lib/kafka none bind" >/etc/fstab; mount /var/lib/kafka'
	refused 'is empty' dsvctl install --dir prod --replace none
	refused 'have run before' dsvctl install --dir stale
	refused 'could make Kafka lose records' dsvctl install --dir prod --format-broker vault2 --timeout 20s
	is_unformatted vault2

	on vault3 'systemctl start dsv-kafka'
	interrupt 'vault2: formatted' dsvctl install --dir prod --format-broker vault2
	follow brokers.md 'Replace a disk' 2
	refused 'is not the disk' on vault2 "unshare --mount sh -c 'mount --bind /srv/old /var/lib/kafka && dsv-kafka claim'"

	# Writes now need the new disk.
	on vault1 'systemctl stop dsv-kafka'
	settle
	on vault1 'systemctl start dsv-kafka'
}

unseal() {
	dsvctl unseal prod/people/alice.key --wait >/dev/null 2>&1 &
	local alice=$!
	dsvctl unseal prod/people/bob.key --wait >/dev/null 2>&1 &
	settle
	kill $alice $!
}

lose_two_disks() {
	for host in vault2 vault3; do
		on $host 'systemctl kill --kill-whom main --signal KILL dsv-kafka || true; systemctl stop dsv-kafka; find /var/lib/kafka -mindepth 1 -delete'
	done
	refused 'could outvote' dsvctl install --dir prod --format-broker vault2 vault3
	install -D -m 0600 -t /media/safe prod/operator-1.key
	follow brokers.md 'Two or three disks are lost'
	settle
}

move_broker() {
	scp dsv-kafka.deb vault4:
	on vault4 'apt-get install -y ./dsv-kafka.deb'
	follow brokers.md 'Replace a machine'
	# Writes now need the new machine.
	on vault1 'systemctl stop dsv-kafka'
	settle
}

[[ $1 == prepare || $1 == install_cluster ]] || use_cluster
"$1"
