# What the operator does about backups and their places in worst_days.sh. workstation.sh has the helpers.

# back_up HOST... has the jobs of these machines take a set at once, and waits until status counts it.
back_up() {
	local host began=$EPOCHSECONDS
	await_write
	for host; do
		within 120 on "$host" 'systemctl start dsv-backup-job@now'
	done
	within 120 has_set_since $began
}

# has_set_since TIME also passes while a machine is off, for which status exits with 6.
has_set_since() {
	local newest
	dsvctl status -o json >status.json || true
	newest=$(sed -n 's/.*"restorable": "\(.*\)".*/\1/p' status.json)
	[ -n "$newest" ] && [ "$(date -d "$newest" +%s)" -ge "$1" ]
}

# start_own_backup_job sets up a job on the workstation, for a node that has an installed one too.
start_own_backup_job() {
	dsvctl token create --name backup --verb backup --out backup.token --admin-token-file admin.token
	cp prod/people/cluster.yaml .
	follow operate/backups.md 'Jobs of your own' 2
}

has_spare() { has_backups 0 && ! grep no-spare-backup status.json; }

# add_backups mends a cluster with three places by the command that status names. The operator's own job goes on working.
add_backups() {
	within 240 status_says 'dsvctl install --dir DIR --backups n4=PLACE,n5=PLACE'
	restarts '' follow operate/backups.md 'Schedule backups'
	within 240 has_spare
	systemctl start dsv-backup@n1
	[ "$(find /var/lib/dsv-backup -name '*.dsvbackup' | wc -l)" = 2 ]
}

newest_in() { ls -t "/media/$1"/*.dsvbackup | sed -n 1p; }
has_good_backup() { dsvctl backup verify "$(newest_in "$1")" --cluster prod/people/cluster.yaml; }

# await_good_backup PLACE
await_good_backup() { within 240 has_good_backup "$1"; }

replace_damaged_backup() {
	await_good_backup site-c
	truncate --size -1 "$(newest_in site-c)"
	await_good_backup site-c
	await_backups
}

# lose_share leaves vault5 with the bare mount point, where its job must write nothing. That holds up no restart.
lose_share() {
	on vault5 'umount --lazy /mnt/site-e'
	find /media/site-e -mindepth 1 -delete
	refused 'dsv-backup-job@now.service' on vault5 'systemctl start dsv-backup-job@now'
	restarts 'vault5 dsvnode' refused 'no share is mounted for /mnt/site-e' dsvctl install --dir prod --restart vault5
	[ -z "$(on vault5 'ls -A /mnt/site-e')" ]
}
