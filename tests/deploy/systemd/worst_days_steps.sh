# What the operator does in worst_days.sh. workstation.sh has the helpers.

# put_keys_away takes the keys out of the cluster directory, as the checklist says.
put_keys_away() {
	mkdir -p /media/safe
	find prod/ -maxdepth 1 -name 'operator-*.key' -exec mv -t /media/safe {} +
	mv prod/admin.token prod/people/*.key .
}

install_cluster() {
	follow install/README.md 'Install a production cluster' >/dev/null
	follow install/README.md '1. Create the cluster'
	follow install/README.md '2. Install and start it'
	follow install/README.md '3. Use it'
}

follow_checklist() {
	put_keys_away
	dsvctl token create leaked --prefix team --verb read --out leaked.token --admin-token-file admin.token
}

# await_backups waits until the jobs have taken a set that is newer than a time, by default any set.
await_backups() { within 240 has_backups "${1:-0}"; }

has_backups() {
	local newest
	dsvctl status -o json >status.json
	newest=$(sed -n 's/.*"restorable": "\(.*\)".*/\1/p' status.json)
	! grep backup-old status.json && [ -n "$newest" ] && [ "$(date -d "$newest" +%s)" -ge "$1" ]
}

make_token_to_keep() {
	dsvctl token create kept --prefix team --verb read --out kept.token --admin-token-file admin.token 2>&1 | cut -d ' ' -f 2 >kept.id
}

status_says() {
	dsvctl status >status 2>&1 || true
	cat status
	grep -F -- "$1" status >/dev/null
}

# leave_behind HOST kills a broker under load, and lets the two others take more writes.
leave_behind() {
	on "$1" 'systemctl kill --kill-whom main --signal KILL dsv-kafka; systemctl stop dsv-kafka'
	within 60 status_says 'are down or out of sync'
	await_write
}

# unseal is repeated while a node that runs is still starting. With a machine that is off, the commands exit with 6.
unseal() {
	bash -c "$(commands runbooks/power-cut.md 'Power cut: unseal the nodes' 2)" </dev/null || true
	for host; do
		dsvctl secret get -n team/app GREETING --consistency local --addr "https://$host:8400" --timeout 2s || return
	done
}

# recover_without OFF [BEHIND] takes no step but to unseal.
recover_without() {
	local host running=()
	for host in vault{1..5}; do
		[ "$host" = "$1" ] || running+=("$host")
	done
	within 180 unseal "${running[@]}"
	await_write
	# With a broker that is behind, Kafka cannot have gone on without the watchdogs.
	if [ -n "${2-}" ]; then
		watchdog_said "$2" 'stands aside'
		watchdog_said "vault$((6 - ${1#vault} - ${2#vault}))" 'is elected'
	fi
	for host in "${running[@]}"; do
		within 60 dsvctl secret get -n team/app GREETING --addr "https://$host:8400"
	done
}

watchdog_said() { on "$1" "journalctl --boot --unit dsv-kafka-watchdog | grep -F '$2'"; }
await_watchdog() { within 120 watchdog_said "$@"; }
hold_watchdog() { on "$1" 'systemctl mask --quiet --now dsv-kafka-watchdog; sync'; }
release_watchdog() { on "$1" 'systemctl unmask --quiet dsv-kafka-watchdog; systemctl start dsv-kafka-watchdog'; }

# elect_blindly HOST asks its broker for an unclean election, which must not succeed.
elect_blindly() { refused 'no election' ./leader -unclean "${1#vault}" prod; }

elect_by_hand() {
	on "$1" 'echo another disk >/var/lib/dsv-kafka-watchdog/in-sync'
	release_watchdog "$1"
	within 180 unseal vault{1,2,4,5}
	await_watchdog "$1" 'since its disk was formatted'
	await_watchdog vault1 'restarts, to register again'
	within 120 status_says 'a partition has no leader'
	follow runbooks/power-cut.md 'If one machine stays off' | tee elected
	grep -q 'which has all acknowledged records' elected
	await_write
}

welcome_back() {
	within 180 unseal vault{1..5}
	settle
}

# The disk is lost already, so the page says to skip may-stop. Its last command only shows the progress.
replace_node_disk() {
	on vault2 'systemctl kill --kill-whom main --signal KILL dsvnode'
	bash -exc "$(commands operate/members.md 'Replace a disk' | sed \
		-e '/may-stop/d' \
		-e 's|^# Mount the new, empty disk.*|ssh n2 find /var/lib/dsv -mindepth 1 -delete|' \
		-e 's/^dsvctl status/& || true/')" </dev/null
	settle
}

replace_broker_disk() {
	on vault2 'systemctl kill --kill-whom main --signal KILL dsv-kafka'
	follow operate/brokers.md 'Replace a disk' 1
	on vault2 'find /var/lib/kafka -mindepth 1 -delete'
	follow operate/brokers.md 'Replace a disk' 2
	settle
}

repair_kafka() {
	./meddle prod
	within 120 status_says 'dsvctl install --dir'
	follow runbooks/kafka-down.md 'The topics were changed' | tee repaired
	grep -q 'ACLs let the nodes' repaired
	grep -q 'deleted the ACL DENY' repaired
	grep -q 'corrected retention.ms' repaired
	settle
}

rebuild_log() {
	local began=$EPOCHSECONDS
	follow runbooks/log-lost.md 'Delete the log in use'
	within 120 status_says 'the log is gone'
	follow runbooks/log-lost.md 'Rebuild the log' 1
	settle

	# A second rebuild closes the first one's log, which leaves topics to delete.
	bash -exc "$(commands runbooks/log-lost.md 'Rebuild the log' 1) --close" </dev/null
	follow runbooks/log-lost.md 'Rebuild the log' 2 | tee pruned
	[ "$(grep -c 'deleted the topic' pruned)" = 2 ]
	settle
	await_backups $began # The jobs notice the new log by themselves.
}

# set_broker_clocks OFFSET restarts the brokers with clocks that are off by so much.
set_broker_clocks() {
	for host in vault{1..3}; do
		on "$host" "printf '[Service]\nEnvironment=LD_PRELOAD=%s FAKETIME=$1 %s\n' /usr/lib/*/faketime/libfaketime.so.1 \\
			'FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0' >/etc/systemd/system/dsv-kafka.service.d/clock.conf
			[ $1 != +0 ] || rm /etc/systemd/system/dsv-kafka.service.d/clock.conf
			systemctl daemon-reload"
	done
	follow operate/brokers.md Restart >/dev/null
	await_write
}

has_expired() { refused expired dsvctl secret get "$1"; }

correct_clock_jump() {
	local before
	set_broker_clocks +200d
	printf good | dsvctl secret put app:K -
	set_broker_clocks +0
	before=$(date -u +%FT%T.%NZ)
	printf oops | dsvctl secret put app:K -
	status_says 'dsvctl log rebuild --close' >/dev/null
	refused "a broker's clock" dsvctl secret rollback app: --at "$before" --yes
	refused "a broker's clock" dsvctl secret put short:K - --expires 5s <<<value

	follow runbooks/clock-skew.md 'The log is ahead'
	settle
	dsvctl secret rollback app: --at "$before" --yes
	[ "$(dsvctl secret get app:K)" = good ]
	dsvctl secret put short:K - --expires 5s <<<value
	within 30 has_expired short:K
}

# write_and_revoke makes the changes that the snapshots lack.
write_and_revoke() {
	await_write
	dsvctl token revoke leaked --yes --admin-token-file admin.token
	await_write
	stop_load
	within 60 dsvctl status
}

keep_newest_records() {
	export DSV_ADDR=https://vault1:8400,https://vault2:8400
	within 180 unseal vault{1..3}
	within 120 status_says 'the nodes disagree about the log'
	cat status
	sed -n 2p status | grep -q 'ALARM the nodes disagree'
	on vault3 'systemctl stop dsvnode; mv /var/lib/dsv /var/lib/dsv.older; mv /var/lib/dsv.newer /var/lib/dsv; systemctl start dsvnode'
	follow runbooks/node-diverged.md 'Keep the newest records'
	within 300 dsvctl status
	refused 'HTTP 401' dsvctl secret get team/app:GREETING --token-file leaked.token
}

restore_by_the_page() {
	FINGERPRINT=$(grep -m 1 -oE '[0-9a-f]{64}' alice.key) \
		bash -ec "$(commands operate/restore.md Restore) --keep-token $(cat kept.id) --trust n1,n2,n3,n4" </dev/null
}

has_root_key() { { dsvctl unseal new/people/alice.key --check || true; } | grep "$1:8400 *has its root key"; }

unseal_with_old_keys() {
	for key in alice.key bob.key; do
		KEY_FILE=$key follow operate/restore.md 'Unseal the nodes' || return
	done
}

# The cluster directory is lost too. The backups, the keys and two tokens are left, of which the restore keeps one.
begin_restore() {
	mv prod/token old.token
	rm -r prod

	on vault4 'mkdir -p /var/lib/dsv; echo precious >/var/lib/dsv/other'
	refused 'vault4: the node' restore_by_the_page
	on vault4 'grep -q precious /var/lib/dsv/other; rm /var/lib/dsv/other'
	on vault1 'test ! -e /etc/dsv/dsv.yaml'

	interrupt 'vault1: formatted' restore_by_the_page
	interrupt 'dsvctl unseal' restore_by_the_page
	within 60 has_root_key vault5
}

interrupt_rebuild() {
	within 180 unseal_with_old_keys
	interrupt 'Anything that was deleted' restore_by_the_page
}

unseal_with_new_keys() {
	for key in new/people/{alice,bob}.key; do
		dsvctl unseal "$key" --cluster new/people/cluster.yaml || return
	done
}

# One run ends the restore, with one visit of the custodians.
end_restore() {
	local restore began=$EPOCHSECONDS
	restore_by_the_page >restored 2>&1 &
	restore=$!
	within 180 grep 'their NEW key' restored
	within 120 unseal_with_new_keys
	wait $restore || { cat restored && false; }
	cat restored
	grep -q 'The cluster is HEALTHY' restored
	[[ $(<restored) != *restored.yaml* ]]
	grep -q 'has left the topics' restored
	dsvctl log prune --dir new --with /media/safe/operator-1.key --yes | grep 'deleted the topic'
	# The command can be repeated, even when the newest backups in its places are those of the restored cluster.
	DSV_CA=new/ca/ca.crt DSV_TOKEN_FILE=new/token await_backups $began
	restore_by_the_page | grep 'The cluster is HEALTHY'

	refused 'HTTP 401' dsvctl secret get team/app:GREETING --ca new/ca/ca.crt --token-file old.token
	mv new prod
	put_keys_away
	[ "$(dsvctl secret get team/app:GREETING --token-file kept.token)" = hello ]
	# The installed jobs have brought the audit log along, with the reads of that secret from before the disaster.
	dsvctl audit verify
	{ dsvctl audit list team/app:GREETING --until "$(date -u -d "@$began" +%FT%TZ)" || [ $? = 6 ]; } | grep ' read '
}
