#!/usr/bin/env bash
# What run.sh does inside its container: $1 names the function. The units of the package run n1 and k1, and are set up
# as the manual says. Drop-ins only shorten waits. The other members and the broker get plain units of this test.
set -Eeuo pipefail
trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
work=/root
cd $work
. ./within.sh
export DSV_ADDR=https://127.0.0.1:8400,https://127.0.0.2:8420 DSV_CA=prod/ca/ca.crt
export DSV_TOKEN_FILE=prod/token DSV_ADMIN_TOKEN_FILE=prod/admin.token DSV_NAMESPACE=shop/prod
audit=/var/log/dsv-audit/audit.jsonl

step() { echo "== $SECONDS s: $*"; }
property() { systemctl show --value -p "$2" "$1"; }
is() { [ "$(property "$1" "$2")" = "$3" ]; }
has_restarted() { [ "$(property "$1" NRestarts)" -gt 0 ]; }
has_succeeded() { is "$1" ActiveState inactive && is "$1" Result success; }

# drop_in UNIT LINE...
drop_in() {
	printf '%s\n' "${@:2}" | install -D -m 0644 /dev/stdin "/etc/systemd/system/$1.d/test.conf"
	systemctl daemon-reload
}

# other FOLDER ARGUMENT... runs dsvnode in a folder of the cluster, now and after each boot.
other() {
	local unit=other-${1##*/}.service
	cat >"/etc/systemd/system/$unit" <<-EOF
		[Service]
		WorkingDirectory=$work/prod/$1
		ExecStart=dsvnode ${*:2}
		Restart=always
		RestartSec=5
		[Install]
		WantedBy=multi-user.target
	EOF
	systemctl enable --quiet --now "$unit"
}

install_cluster() {
	step "the package, a node and a keeper"
	dpkg -i dsv.deb
	cat >topology.yaml <<-EOF
		cluster: {name: prod}
		log: {brokers: ["127.0.0.9:9094"]}
		nodes:
		  - {id: n1, host: 127.0.0.1, ports: {api: 8400}}
		  - {id: n2, host: 127.0.0.2, ports: {api: 8420}}
		  - {id: n3, host: 127.0.0.3, ports: {api: 8430}}
		  - {id: n4, host: 127.0.0.4, ports: {api: 8440}}
		keepers:
		  targets:
		    - {id: k1, address: "127.0.0.1:8410"}
		    - {id: k2, address: "127.0.0.2:8412"}
		    - {id: k3, address: "127.0.0.3:8413"}
	EOF
	dsvctl init --dir prod --file topology.yaml --people 2/alice,site-a,site-b --offline >/dev/null
	other broker broker --listen 127.0.0.9:9094 --data-dir log --ca ca.crt --cert tls.crt --key tls.key
	within 60 dsvctl init --dir prod
	for i in 2 3; do other keepers/k$i keeper --listen :841$i; done
	for id in n2 n3 n4; do other nodes/$id serve --config dsv.yaml; done
	dsvctl install prod/bundles/127.0.0.1.tar
	within 120 dsvctl status
	printf s3cret | dsvctl secret create DB_PASSWORD -

	step "both outlast a reload, and come back after a kill"
	for unit in dsvnode dsvkeeper; do
		systemctl reload $unit
		within 120 dsvctl status
		is $unit NRestarts 0
		kill -KILL "$(property $unit MainPID | grep -vx 0)"
		within 60 has_restarted $unit
		within 120 dsvctl status
	done

	step "an apt run restarts neither, although needrestart restarts the other services unasked, as on Ubuntu"
	echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/automatic.conf
	local ours others
	ours=$(property dsvnode InvocationID)$(property dsvkeeper InvocationID)
	others=$(property other-n2 InvocationID)
	echo '$nrconf{override_rc}{qr(^other-(?!n2))} = 0;' >>/etc/needrestart/conf.d/automatic.conf
	DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --reinstall ./dsv.deb >/dev/null
	[ "$(property other-n2 InvocationID)" != "$others" ]
	[ "$(property dsvnode InvocationID)$(property dsvkeeper InvocationID)" = "$ours" ]
	within 120 dsvctl status
}

check_export() {
	step "the audit export"
	dsvctl token create --name audit-export --prefix / --verb audit --out token
	install -d -m 0750 -g dsv-audit /etc/dsv-audit
	install -m 0600 -o dsv-audit token prod/ca/ca.crt /etc/dsv-audit/
	echo "DSV_ADDR=$DSV_ADDR" >/etc/dsv-audit/env
	systemctl enable --quiet --now dsv-audit-export
	within 60 grep DB_PASSWORD $audit
	step "a collector in its group can read the file"
	setpriv --reuid nobody --regid dsv-audit --clear-groups grep -q DB_PASSWORD $audit
}

check_backup() {
	step "the timer makes up for a missed backup, which is tried again until its node is back"
	dsvctl token create --name backup --verb backup --out backup.token
	install -D -o dsv-backup -m 0600 backup.token /etc/dsv-backup/token
	install -m 0644 prod/people/cluster.yaml /etc/dsv-backup/
	drop_in dsv-backup@n1.service '[Service]' RestartSec=5
	systemctl stop dsvnode
	has_succeeded dsvnode
	mkdir -p /var/lib/systemd/timers
	touch -d '2 days ago' /var/lib/systemd/timers/stamp-dsv-backup@n1.timer
	systemctl enable --quiet --now dsv-backup@n1.timer
	within 120 has_restarted dsv-backup@n1
	systemctl start dsvnode
	within 120 has_succeeded dsv-backup@n1
	dsvctl backup verify /var/lib/dsv-backup/*.dsvbackup --cluster prod/people/cluster.yaml

	step "a backup that has written its file is not repeated"
	drop_in dsv-backup@n2.service '[Service]' ExecStart= "ExecStart=sh -c 'exit 6'"
	systemctl start --no-block dsv-backup@n2
	within 60 is dsv-backup@n2 ActiveState failed
}

check_rotation() {
	step "the timer of rotation"
	dsvctl token create --name rotate --prefix shop --prefix rotation/shop --verb read,create,update,history,audit --out rotate.token
	echo 'secrets: {"shop/prod:COOKIE_KEY": {every: 90d, random: {}}}' >rotate.yaml
	install -D -o dsv-rotate -m 0600 rotate.token /etc/dsv-rotate/token
	install -o dsv-rotate -m 0600 rotate.yaml prod/ca/ca.crt /etc/dsv-rotate/
	echo "DSV_ADDR=$DSV_ADDR" >/etc/dsv-rotate/env
	drop_in dsv-rotate.timer '[Timer]' OnActiveSec=1 AccuracySec=1 RandomizedDelaySec=0
	systemctl enable --quiet --now dsv-rotate.timer
	within 120 dsvctl secret get COOKIE_KEY
	within 60 has_succeeded dsv-rotate
	[ -n "$(property dsv-rotate.timer NextElapseUSecRealtime)" ]
}

# The container has no TPM, so the host's key encrypts one credential. cat stands in for the client of a KMS.
install_unseal() {
	step "two unseal services"
	install -d -m 700 /etc/dsv-unseal
	systemd-creds encrypt --with-key=host --name=key - /etc/dsv-unseal/site-a.cred <prod/people/site-a.key
	cp prod/people/site-b.key /etc/dsv-unseal/site-b.jwe
	drop_in dsv-unseal@site-b.service '[Service]' LoadCredentialEncrypted= LoadCredential=jwe:/etc/dsv-unseal/site-b.jwe ExecStart= \
		"ExecStart=/usr/bin/dsvctl unseal --wait --key-command 'cat < \${CREDENTIALS_DIRECTORY}/jwe'"
	for site in site-a site-b; do
		systemctl enable --quiet --now dsv-unseal@$site
		within 60 said dsv-unseal@$site "has its root key"
	done
}

said() { journalctl --boot -u "$1" | grep "$2"; }

first_boot() {
	install_cluster
	check_export
	check_backup
	check_rotation
	install_unseal
}

after_power_cut() {
	step "after a power cut, all comes back without people"
	within 180 dsvctl status
	within 60 said dsv-unseal@site-a "gave it the share"
	within 60 said dsv-unseal@site-b "gave it the share"
	[ "$(dsvctl secret get DB_PASSWORD)" = s3cret ]
	printf later | dsvctl secret create AFTER_POWER_CUT -
	within 60 grep AFTER_POWER_CUT $audit
	[ -z "$(sort $audit | uniq -d)" ]
	is dsv-backup@n1.timer ActiveState active
	is dsv-rotate.timer ActiveState active
}

"$1"
