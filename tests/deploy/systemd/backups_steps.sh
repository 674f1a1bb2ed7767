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
