# What brokers.sh does on its workstation. workstation.sh has the helpers.
brokers=(vault1 vault2 vault3)

is_unformatted() { on "$1" 'test ! -e /var/lib/kafka/meta.properties'; }
broker_runs() { for host in "${brokers[@]}"; do on "$host" 'systemctl show -p InvocationID dsv-kafka'; done; }

install_cluster() {
	follow install/README.md '1. Install the packages'
	follow install/README.md '2. Create the cluster'
	on vault2 'mkdir -p /srv/disk/lost+found /var/lib/kafka; echo "/srv/disk /var/lib/kafka none bind" >/etc/fstab'
	refused 'nothing was changed: vault2' dsvctl install --dir prod
	is_unformatted vault1
	on vault2 'mount /var/lib/kafka'

	cp -a prod stale
	interrupt 'vault1: formatted' dsvctl install --dir prod
	interrupt 'waiting for the brokers' dsvctl install --dir prod
	follow install/README.md '3. Start it' | tee installed
	grep -q 'The cluster is HEALTHY' installed
	follow install/README.md '4. Use it'
	install -D -m 0600 -t /media/safe prod/operator-1.key

	local before
	before=$(broker_runs)
	dsvctl install --dir prod >/dev/null
	[ "$(broker_runs)" = "$before" ]
	dsvctl doctor --dir prod --verbose vault1 | grep 'dsv-kafka.service is enabled\|FAILED'
}

upgrade() {
	local version
	mv newer.deb dsv-kafka.deb
	version=$(dpkg-deb --field dsv-kafka.deb Version)
	follow operate/brokers.md Upgrade
	for host in "${brokers[@]}"; do
		on "$host" "journalctl -u dsv-kafka | grep 'Kafka version:' | tail -n 1 | grep -F ${version%%-*}"
	done
	follow operate/brokers.md Upgrade 2 | tee finalized
	grep -q "raised Kafka's metadata.version" finalized
	settle
}

restart() {
	local before
	before=$(broker_runs)
	dsvctl certs renew --dir prod --push >/dev/null
	follow operate/brokers.md Restart
	[ "$(broker_runs | grep -cvxF "$before")" = 3 ]
	settle
}

# The third broker is behind when the second loses its disk, so only the first has the newest writes.
lose_disk() {
	on vault3 'systemctl stop dsv-kafka'
	refused 'broker 3' dsvctl install --dir prod --restart-brokers --timeout 15s
	settle
	follow operate/brokers.md 'Replace a disk' 1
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
	follow operate/brokers.md 'Replace a disk' 2
	refused 'is not the disk' on vault2 "unshare --mount sh -c 'mount --bind /srv/old /var/lib/kafka && dsv-kafka claim'"

	# Writes now need the new disk.
	on vault1 'systemctl stop dsv-kafka'
	settle
	on vault1 'systemctl start dsv-kafka'
}

lose_two_disks() {
	for host in vault2 vault3; do
		on $host 'systemctl kill --kill-whom main --signal KILL dsv-kafka || true; systemctl stop dsv-kafka; find /var/lib/kafka -mindepth 1 -delete'
	done
	refused 'could outvote' dsvctl install --dir prod --format-broker vault2 vault3
	follow operate/brokers.md 'Two or three disks are lost'
	settle
}

move_broker() {
	scp dsv-kafka.deb vault4:
	on vault4 'apt-get install -y ./dsv-kafka.deb'
	follow operate/brokers.md 'Replace a machine'
	# Writes now need the new machine.
	on vault1 'systemctl stop dsv-kafka'
	settle
}
