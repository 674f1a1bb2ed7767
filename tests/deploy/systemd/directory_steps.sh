# What the operator does in worst_days.sh with an old copy of the cluster directory, and with none. workstation.sh and
# routine_steps.sh have the helpers.

# authority_step N types a block of the change of the authority.
authority_step() { follow operate/certificates.md 'Change the authority' "$1"; }

certificates_of_machines() {
	local host
	for host in vault{1..5}; do
		on "$host" 'cksum /etc/dsv/*.crt; cksum /etc/dsv-keeper/*.crt /etc/kafka-dsv/*.crt 2>/dev/null || true'
	done
}

# harmless TEXT COMMAND... expects the command to be refused, and to leave the machines' certificates and processes alone.
harmless() {
	local certificates
	certificates=$(certificates_of_machines)
	restarts '' refused "$@"
	[ "$(certificates_of_machines)" = "$certificates" ]
}

have_one_authority() {
	local host
	[ "$(grep -c BEGIN prod/ca/ca.crt)" = 1 ]
	for host in vault{1..5}; do
		on "$host" 'cat /etc/dsv/ca.crt' | cmp - prod/operator/ca.crt
	done
}

use_fresh_directory() {
	bash -ec "$(commands install/README.md '1. Create the cluster' | sed 's/--dir prod/--dir again/')" </dev/null >/dev/null
	harmless 'directory of another cluster' dsvctl install --dir again --replace certificates
	harmless 'directory of another cluster' dsvctl install --dir again --package dsv.deb dsv-kafka.deb --replace all vault4
	harmless 'directory of another cluster' dsvctl certs renew --dir again --push
	rm -r again
}

# The copy has missed a renewal and a new operator key. Later copies have missed a part of a change of the authority, or all of it.
use_two_copies() {
	cp -a prod copy
	dsvctl certs renew --dir prod --push >/dev/null
	follow operate/keys.md 'Replace an operator key' >/dev/null
	mv prod/operator-2.key /media/safe/
	settle
	restarts '' dsvctl install --dir copy --package dsv.deb dsv-kafka.deb
	cmp {prod,copy}/log.config
	cmp {prod,copy}/nodes/n1/tls.crt
	cmp {prod,copy}/broker/keystore.pem

	authority_step 1
	harmless 'the new CA has not reached' dsvctl certs renew --dir prod --push
	serving -once=false restarts "$all_brokers" authority_step 2
	harmless 'lacks the key' dsvctl certs renew --dir copy --push
	cp -a prod midway
	harmless 'give --yes' dsvctl certs renew --dir prod --push
	serving -once=false restarts "$all_brokers" follow operate/certificates.md Renew
	serving -once=false restarts "$all_brokers" authority_step 3

	harmless 'lacks the key' dsvctl certs renew --dir copy --push
	harmless 'lacks the key' dsvctl install --dir copy --replace all
	restarts '' dsvctl certs push --dir midway
	cmp {prod,midway}/ca/ca.crt
	have_one_authority
	rm -r copy midway
	settle
}

# The clients have files of their own, and get the new ca.crt only when the page says so.
lose_directory() {
	local began
	stop_load
	mkdir clients
	cp prod/ca/ca.crt prod/token clients/
	export DSV_CA=clients/ca.crt DSV_TOKEN_FILE=clients/token
	start_load
	mv prod lost

	restarts '' follow runbooks/directory-lost.md 'The cluster directory is lost'
	diff -r -x ca.crt {lost,prod}/nodes
	harmless 'the new CA has not reached' dsvctl certs renew --dir prod --push
	serving -once=false restarts "$all_brokers" authority_step 2
	harmless 'the clients would be locked out' dsvctl certs renew --dir prod --push
	harmless 'lacks the key' dsvctl certs push --dir lost

	cp prod/ca/ca.crt clients/next.crt
	mv clients/next.crt clients/ca.crt
	serving -once=false restarts "$all_brokers" follow operate/certificates.md Renew
	serving -once=false restarts "$all_brokers" authority_step 3
	have_one_authority
	settle

	# The directory does all that the lost one did, and the custodians and the backup jobs have followed.
	restarts '' dsvctl install --dir prod --package dsv.deb dsv-kafka.deb
	dsvctl unseal alice.key --check --cluster prod/people/cluster.yaml
	began=$EPOCHSECONDS
	follow operate/keys.md 'Replace an operator key' >/dev/null
	mv prod/operator-2.key /media/safe/
	await_backups $began

	cp clients/token prod/token
	rm -r lost
}
