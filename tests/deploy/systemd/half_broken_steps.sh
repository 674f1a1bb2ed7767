# The checks of half_broken.sh. Nobody does anything about these faults.

fault_seconds=30
longest_pause_ms=30000 # The aim is 20 s, but five machines share the processors here.

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }

# expect_writes times one write of the load after the other, for as long as a fault lasts.
expect_writes() {
	local end=$((SECONDS + fault_seconds)) began pause longest=0 writes=0
	while [ $SECONDS -lt $end ]; do
		began=$(now_ms)
		rm -f running/acknowledged
		until [ -e running/acknowledged ]; do
			sleep 0.1
			pause=$(($(now_ms) - began))
			[ $pause -lt $longest_pause_ms ] || { echo "no write for $pause ms" && return 1; }
			[ $pause -le $longest ] || longest=$pause
		done
		writes=$((writes + 1))
	done
	echo "the longest of $writes waits for a write took $longest ms"
}

# expect_blame VICTIM makes sure that the first finding begins with that machine, or with its node.
expect_blame() { within 20 blames "$1"; }

blames() {
	local named
	dsvctl status >status || true
	sed -n 1,2p status
	named=$(sed -n 2p status | grep -woE '(vault|n)[1-5]' | sed -n 1p)
	[ "$named" = "$1" ] || [ "$named" = "n${1#vault}" ]
}

# settle_brokers also waits for a broker that was restarted, about which status only warns. Otherwise the next fault
# would be the second at a time.
settle_brokers() {
	within 300 brokers_in_sync
	settle
}

brokers_in_sync() { dsvctl status >status && ! grep -E 'broker-(down|slow)|out of sync' status; }

# sound_brokers VICTIM prints which runs of the broker the other machines have.
sound_brokers() {
	local host
	for host in vault{1..3}; do
		[ "$host" = "$1" ] || on "$host" 'systemctl show --property InvocationID dsv-kafka'
	done
}

note_brokers() {
	sound_brokers "$1" >brokers.before
	echo $EPOCHSECONDS >fault.began
}

# check_brokers VICTIM makes sure that no other broker was restarted, and that the lead has not gone back and forth.
check_brokers() {
	local host
	sound_brokers "$1" | diff brokers.before -
	for host in vault{1..3}; do
		[ "$host" != "$1" ] || continue
		on "$host" "journalctl --quiet --output cat --unit dsv-kafka-watchdog --since @$(cat fault.began)" >watchdog.log
		cat watchdog.log
		[ "$(grep -c 'leads in place of' watchdog.log || true)" -le 1 ]
	done
	[ "vault$(./leader prod)" != "$1" ]
}
