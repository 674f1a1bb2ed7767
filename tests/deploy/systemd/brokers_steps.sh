# What brokers.sh does on its workstation. workstation.sh has the helpers.
brokers=(vault1 vault2 vault3)

is_unformatted() { on "$1" 'test ! -e /var/lib/kafka/meta.properties'; }
broker_runs() { for host in "${brokers[@]}"; do on "$host" 'systemctl show -p InvocationID dsv-kafka'; done; }

install_cluster() {
	follow install/README.md 'Install a production cluster' >/dev/null
	follow install/README.md '1. Create the cluster'

	# The doctor's checks come before any change.
	on vault4 'cp /etc/hosts hosts; sed -i "s/^.* vault4$/127.0.1.1 vault4/" /etc/hosts'
	on vault3 'systemd-run --quiet --unit squatter systemd-socket-activate --accept --listen 9094 true'
	refused 'vault4 resolves to' follow install/README.md '2. Install and start it'
	grep 'another program listens on port 9094' refusal
	on vault1 'test ! -e /usr/bin/dsvctl -a ! -e /etc/dsv -a ! -e /var/cache/dsv-install'
	on vault4 'cp hosts /etc/hosts'
	on vault3 'systemctl stop squatter'

	on vault2 'mkdir -p /srv/disk/lost+found /var/lib/kafka; echo "/srv/disk /var/lib/kafka none bind" >/etc/fstab'
	refused 'vault2: /var/lib/kafka is in /etc/fstab' follow install/README.md '2. Install and start it'
	is_unformatted vault1
	on vault2 'mount /var/lib/kafka'

	cp -a prod stale
	interrupt 'vault1: formatted' dsvctl install --dir prod
	interrupt 'waiting for the brokers' dsvctl install --dir prod
	follow install/README.md '2. Install and start it' | tee installed
	grep -q 'The cluster is HEALTHY' installed
	grep -q 'into a safe of its own' installed
	follow install/README.md '3. Use it'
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
	follow operate/brokers.md 'Replace a machine'
	# Writes now need the new machine.
	on vault1 'systemctl stop dsv-kafka'
	settle
}
