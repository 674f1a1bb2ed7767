# What the operator does in worst_days.sh when a machine dies during an upgrade. workstation.sh has the helpers.

# is_dead NODE passes once gossip has given a node up, a few seconds after it has fallen silent.
is_dead() { status_says "$1 does not answer" >/dev/null && grep -qE "^$1 +dead" status; }

# roll_back_without HOST takes the nodes of all other machines back to the previous release.
roll_back_without() {
	local status=0 host previous
	within 120 is_dead "n${1#vault}"
	refused "nothing was changed: $1" dsvctl install --dir prod --package dsv.deb
	follow operate/upgrade.md 'Roll back' || status=$?
	[ $status = 6 ]
	previous=$(dpkg-deb --field previous/dsv.deb Version | sed 's/.*[.]//')
	for host in vault{1..5}; do
		[ "$host" = "$1" ] && continue
		{ dsvctl status --addr "https://$host:8400" -o json || true; } >status.json
		grep -m 1 '"software"' status.json | grep -q "$previous"
	done
	await_write
}
