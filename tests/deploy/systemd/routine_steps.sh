# The routine work of an operator, for worst_days.sh: upgrades, restarts and renewals. workstation.sh has the helpers.

# run_ids prints one line for each run of each process, so that a restart changes that line.
run_ids() {
	local host
	for host in vault{1..5}; do
		on "$host" 'for unit in dsvnode dsvkeeper dsv-kafka; do echo "$unit $(systemctl show --value -p InvocationID $unit)"; done' |
			sed -n "s/^.* ./$host &/p"
	done
}

# restarts WANTED COMMAND... expects the command to restart exactly these processes, as in "vault2 dsvnode".
restarts() {
	local before restarted
	before=$(run_ids)
	"${@:2}"
	restarted=$(run_ids | { grep -vxF "$before" || true; } | cut -d ' ' -f 1,2 | xargs)
	[ "$restarted" = "$1" ] || { echo "restarted \"$restarted\", and not \"$1\"" && false; }
}

all_brokers=$(echo vault{1..3}' dsv-kafka')
all_processes=$(echo vault{1..3}' '{dsvnode,dsvkeeper,dsv-kafka} vault{4,5}' dsvnode')

# serving FLAG COMMAND... expects that no request of the program requests fails during the command.
serving() {
	local requests
	rm -f requests.stop
	./requests "$1" requests.stop &
	requests=$!
	"${@:2}"
	touch requests.stop
	wait $requests
}

# install_previous_release takes the steps of that release's own manual, which has three places for backups.
install_previous_release() {
	apt-get install -qq -y ./previous/dsv.deb >/dev/null
	bash -exc "$(commands install/README.md '1. Create the cluster' | sed 's|,n4=/mnt/site-d,n5=/mnt/site-e||')" >/dev/null
	dsvctl install --dir prod --package previous/dsv.deb previous/dsv-kafka.deb >/dev/null
	follow install/README.md '3. Use it'
}

# A copy of a backup under an old date stands for an old backup.
delete_old_backups() {
	local files=(/media/site-a/prod-n1-*Z.dsvbackup) old=/media/site-a/prod-n1-2020-01-01T020000.000Z.dsvbackup
	cp -a "${files[0]}" $old
	within 240 test ! -e $old
	ls "${files[@]}"
	# The job's key opens no other node.
	scp -q prod/people/cluster.yaml vault1:
	refused 'counts only on the machine' on vault1 'mkdir out; dsvctl backup n2 --out out --cluster cluster.yaml --job-key /etc/dsv-backup-job/job.key'
}

upgrade() {
	follow operate/upgrade.md '1. Upgrade dsvctl' >/dev/null
	restarts '' dsvctl install --dir prod --package dsv.deb dsv-kafka.deb --dry-run
	serving -once=false restarts "$all_processes" follow operate/upgrade.md '2. Upgrade the machines'
	have_version dsv.deb
	keepers_run /usr/bin/dsvkeeper
	restarts '' follow operate/upgrade.md '2. Upgrade the machines'
}

# keepers_run PROGRAM expects that each keeper is a process of that file, and not of one that was replaced since.
keepers_run() {
	local host
	for host in vault{1..3}; do
		[ "$(on "$host" 'readlink /proc/$(systemctl show --value -p MainPID dsvkeeper)/exe')" = "$1" ]
	done
}

# have_version PACKAGE expects that package on all machines, and nothing left of its upload.
have_version() {
	local host
	for host in vault{1..5}; do
		[ "$(on "$host" 'test ! -e /var/cache/dsv-install; dpkg-query --show --showformat "\${Version}" dsv')" = "$(dpkg-deb --field "$1" Version)" ]
	done
}

# repack FILE COMMAND makes a variant of dsv.deb with another version, whose unpacked files the command has changed.
repack() {
	rm -rf repacked
	dpkg-deb --raw-extract dsv.deb repacked
	sed -i 's/^Version: .*/&.1/' repacked/DEBIAN/control
	(cd repacked && eval "$2")
	dpkg-deb -Znone --build repacked "$1" >/dev/null
}

# A package whose node does not start costs one node, and the good package brings it back.
survive_bad_package() {
	repack bad.deb "sed -i 's|^ExecStart=.*|& --no-such-flag|' lib/systemd/system/dsvnode.service"
	refused 'node n1 on vault1 has exited after its restart' dsvctl install --dir prod --package bad.deb
	cat refusal
	grep -q 'no-such-flag' refusal
	# The doctor may not name the unit, since systemd calls it active for a moment after each start.
	refused 'nothing was changed: the cluster is DEGRADED' dsvctl install --dir prod --package bad.deb --timeout 5s
	restarts 'vault1 dsvnode vault1 dsvkeeper' dsvctl install --dir prod --package dsv.deb
	have_version dsv.deb
}

roll_back() {
	repack low.deb "sed -i 's/^DSV-Level: .*/DSV-Level: 6/' DEBIAN/control"
	refused 'understand only level 6' dsvctl install --dir prod --package low.deb
	interrupt '] vault3: install dsv' dsvctl install --dir prod --package previous/dsv.deb >/dev/null
	follow operate/upgrade.md 'Roll back'
	have_version previous/dsv.deb
	keepers_run /usr/bin/dsvnode
	restarts '' follow operate/upgrade.md 'Roll back' >/dev/null
	follow operate/upgrade.md '2. Upgrade the machines' >/dev/null
	follow operate/upgrade.md 'Raise the format level'
}

change_settings() {
	echo '# edited in the directory' >>prod/nodes/n2/dsv.yaml
	restarts 'vault2 dsvnode' dsvctl install --dir prod --package dsv.deb dsv-kafka.deb
	on vault4 "echo '# edited on the machine' >>/etc/dsv/dsv.yaml"
	refused 'vault4:/etc/dsv/dsv.yaml' dsvctl install --dir prod --restart
	cp prod/nodes/n4/dsv.yaml good.yaml
	echo 'no_such_key: 1' >>prod/nodes/n4/dsv.yaml
	restarts '' refused 'no_such_key' dsvctl install --dir prod --restart --replace dsv.yaml
	cp good.yaml prod/nodes/n4/dsv.yaml
	restarts 'vault4 dsvnode' dsvctl install --dir prod --restart --replace dsv.yaml vault4

	# A copy of the directory can restart nothing while another run does.
	cp -a prod copy
	dsvctl install --dir prod --restart vault4 >restarting &
	within 60 grep 'run the doctor' restarting
	refused 'another dsvctl is restarting' dsvctl install --dir copy --restart-brokers vault2
	wait $!
	rm -r copy

	on vault5 'systemctl stop dsvnode'
	restarts '' refused 'dsvnode.service is inactive' dsvctl install --dir prod --restart --timeout 5s
	on vault5 'systemctl start dsvnode'
	serving -once=false restarts "$all_processes" follow operate/restart.md 'Restart without downtime'
}

renew() { serving -once restarts "$all_brokers" follow operate/certificates.md Renew; }

# seconds_left prints for how long the certificate of n1 is still valid.
seconds_left() { echo $(($(date -d "$(dsvctl certs --dir prod | awk '$2 == "n1" { print $4 }')" +%s) - EPOCHSECONDS)); }

# An installation renews certificates that are past half their life. Their successors then expire.
let_certificates_expire() {
	dsvctl certs renew --dir prod --push --certificate-life 160s >/dev/null
	within 120 eval '[ "$(seconds_left)" -lt 78 ]'
	restarts "$all_brokers" dsvctl install --dir prod --package dsv.deb dsv-kafka.deb
	within 200 eval '[ "$(seconds_left)" -lt -15 ]'
	refused expired dsvctl status
	follow operate/certificates.md Renew
	settle
}

# install_old_release installs release 0.5, whose dsvctl brings no packages to the machines.
install_old_release() {
	local host
	apt-get install -qq -y ./previous/dsv.deb >/dev/null
	for host in vault{1..5}; do
		scp -q previous/dsv.deb "$host:"
		on "$host" 'apt-get install -qq -y ./dsv.deb' >/dev/null
	done
	for host in vault{1..3}; do
		scp -q previous/dsv-kafka.deb "$host:"
		on "$host" 'apt-get install -qq -y ./dsv-kafka.deb' >/dev/null
	done
	bash -exc "$(commands install/README.md '1. Create the cluster' | sed '/--backups/d' | sed '$s/\\$//')" >/dev/null
	dsvctl install --dir prod >/dev/null
	follow install/README.md '3. Use it'
}

upgrade_while_stopped() {
	local host
	follow operate/upgrade.md '1. Upgrade dsvctl' >/dev/null
	restarts '' refused 'too old to be upgraded while it runs' follow operate/upgrade-older.md 'With packages' 2
	for host in vault{1..5}; do
		ssh "$host" "$(commands operate/upgrade-older.md 'With packages')"
	done
	follow operate/upgrade-older.md 'With packages' 2
	have_version dsv.deb
	keepers_run /usr/bin/dsvkeeper
	follow operate/upgrade-older.md 'Stop once'
	settle
	within 60 status_says ' level 9'
}
