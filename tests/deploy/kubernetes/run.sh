#!/usr/bin/env bash
# Follows docs/install/kubernetes.md, docs/operate/kubernetes.md and docs/guide/logins.md on a real Kubernetes
# of five machines (control.sh and machine.sh), as root on Debian. DSV's own broker stands in for Kafka.
set -Eeuo pipefail
. "$(dirname "$0")/lib.sh"
. "$repo/tests/deploy/kubernetes/jobs.sh"

show_state() {
	kubectl get nodes,pods -A -o wide
	kubectl get events -A --field-selector type=Warning
	tail -n 20 "$work"/machine-*.log "$work"/machine-*/{kubelet,containerd}.log "$work"/machine-*/var-log/pods/*/*/*.log
}
trap show_state ERR
install_tools
export DSV_ADDR=https://prod.dsv.svc:8400 DSV_CA=prod/ca/ca.crt DSV_TOKEN_FILE=prod/token DSV_NAMESPACE=team-a/app
images
"$repo/tools/dist/chart.sh" example.com/dsv:1 "$work"
power_on 1 2 3 4 5

as_the_page_says() { page "$1" >/dev/null && inside env PATH="$repo/bin:$PATH" bash -euc "$(page "$1")"; }
chart_without_values() { helm upgrade --install prod dsv-*.tgz -f prod/cluster.yaml --set node.resources=null "$@" >/dev/null; }
chart() { chart_without_values -f values.yaml "$@"; }
uninstall() { helm uninstall prod --wait --cascade foreground && as_the_page_says "delete all members"; }
# runs MACHINE ID... succeeds if the machine has exactly these nodes and keepers.
runs() { [ "$(kubectl get pods -l app.kubernetes.io/name=dsv --field-selector "spec.nodeName=$1" -o 'jsonpath={.items[*].metadata.labels.dsv/id}')" = "${*:2}" ]; }
pods() { kubectl get pods -o 'jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[0].restartCount}{"\n"}{end}'; }
ready() { within 180 kubectl wait --for=condition=Ready pod -l app.kubernetes.io/name=dsv --timeout=5s && within 60 dsvctl status; }
evict() { echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" | kubectl create --raw "/api/v1/namespaces/dsv/pods/$1/eviction" -f - 2>&1; }

step "install, in a namespace that allows only restricted pods"
page topology.yaml >topology.yaml
page values.yaml >values.yaml
as_the_page_says "write the files"
kubectl label namespace dsv pod-security.kubernetes.io/enforce=restricted
volumes 1 2 3 4 5 6
broker
within 120 as_the_page_says "create the topics"
as_the_page_says "give Kubernetes the folders"

step "without keeper.beside, a machine gets only the pod of its label"
chart_without_values
kubectl label node machine-2 node-restriction.kubernetes.io/dsv-prod=n2
kubectl label node machine-4 node-restriction.kubernetes.io/dsv-prod=k3
within 60 runs machine-2 n2
within 60 runs machine-4 k3
kubectl label node machine-4 node-restriction.kubernetes.io/dsv-prod-
step "with it, a restarted keeper joins its node"
chart
kubectl delete pod prod-k2-0 prod-k3-0
within 60 runs machine-2 k2 n2
runs machine-4
step "a stolen machine loses both"
as_the_page_says "take a machine away"
within 60 runs machine-2
sleep 5 && runs machine-2
for folder in nodes/n2 keepers/k2; do
	echo new >prod/$folder/new.key
	{ as_the_page_says "give Kubernetes the folders" 2>&1 || true; } | grep "prod-${folder#*/}.*immutable"
	rm prod/$folder/new.key && kubectl delete secret "prod-${folder#*/}"
done
as_the_page_says "give Kubernetes the folders"
uninstall

step "on five machines"
as_the_page_says "give each node a machine"
inside bash -euc "$(page "install the chart" | sed 's/VERSION/*/')"
ready
for i in 1 2 3; do runs machine-$i k$i n$i; done
for i in 4 5; do runs machine-$i n$i; done
step "an upgrade that forgets the values is refused"
{ chart_without_values 2>&1 || true; } | grep "k1 runs beside n1"
printf s3cret | dsvctl secret create DB_PASSWORD -

check_jobs

step "a pod logs in with a projected token"
printf from-dsv | dsvctl secret create shop/prod:GREETING -
dsvctl role create shop --rule shop/prod=reader --admin-token-file prod/admin.token
DSV_ADMIN_TOKEN_FILE=prod/admin.token as_the_page_says "trust the cluster"
as_the_page_says "prepare the namespace"
audience=$(sed -n "s/^audience: //p" prod/cluster.yaml)
page pod.yaml | sed "s/dsv-3f9a2c71b04e/$audience/" | kubectl create -f -
within 90 eval 'kubectl -n shop logs web | grep "the server has from-dsv"'
kubectl -n shop delete pod web --now
step "another service account does not, nor a token for the API server"
refused_for() { { dsvctl login kubernetes/web --jwt-file pod.jwt --explain -o json || true; } | grep "$1"; }
kubectl -n shop create token default --audience "$audience" >pod.jwt
refused_for claim_mismatch
kubectl -n shop create token web >pod.jwt
refused_for wrong_audience

step "helm upgrade restarts nothing"
before=$(pods)
chart --set keeper.resources.requests.memory=65Mi
step "nor do new certificates"
dsvctl certs renew --dir prod >/dev/null
as_the_page_says "give Kubernetes the folders"
shows_new() { inside openssl s_client -connect "prod-$1.dsv.svc:8400" </dev/null | openssl x509 | cmp - <(openssl x509 <"prod/nodes/$1/tls.crt"); }
for n in n1 n2 n3 n4 n5; do within 90 shows_new $n; done
[ "$(pods)" = "$before" ]

step "a drain takes a node and its keeper, writes go on, and no other pod is evicted"
kubectl drain machine-1 --timeout=120s
runs machine-1
within 30 eval 'printf third | dsvctl secret put WHILE_DRAINED -'
stay() { for id in "$@"; do { evict "prod-$id-0" || true; } | grep "disruption budget"; done; }
stay n2 n4 k2
kubectl uncordon machine-1
within 60 runs machine-1 k1 n1
ready
step "nor is a node while another is stopped"
kubectl scale statefulset prod-n1 --replicas=0
kubectl wait pod prod-n1-0 --for=delete && sleep 2
stay n2 n4
kubectl scale statefulset prod-n1 --replicas=1
ready

step "all pods restart, and a client without retries reads on"
touch reading
inside sh -c 'while [ -e reading ]; do curl -sSm 5 -o /dev/null -w "%{http_code}\n" --cacert $DSV_CA -H "Authorization: Bearer $(cat prod/token)" $DSV_ADDR/v1/ns/team-a%2Fapp/secrets/DB_PASSWORD; sleep 0.05; done; true' >answers 2>&1 &
reader=$!
as_the_page_says "restart all pods"
rm reading && wait $reader
sort answers | uniq -c
[ "$(sort -u answers)" = 200 ]
[ -z "$(comm -12 <(sort <<<"$before") <(pods | sort))" ]

step "n6 takes the place of n2, on a new machine, and k2 follows"
start_machines 6
kubectl label node machine-6 node-restriction.kubernetes.io/dsv-prod=n6
dsvctl member replace n2 n6=prod-n6.dsv.svc --yes --dir prod --with prod/operator-1.key >replace.log 2>&1 &
command=$!
within 60 grep 'prod-n6' prod/cluster.yaml
within 60 test -f prod/nodes/n6/dsv.yaml
as_the_page_says "give Kubernetes the folders"
chart
wait $command || { cat replace.log; false; }
{ chart 2>&1 || true; } | grep "has no node n2"
sed -i s/n2/n6/ values.yaml
chart
kubectl get statefulset prod-n2
as_the_page_says "delete a former member"
within 60 eval '! kubectl get pod prod-n2-0'
kubectl delete pod prod-k2-0
within 60 runs machine-6 k2 n6
ready
kubectl delete node machine-2

step "all is lost but three backups"
mkdir backup-n{1,3,4}
for id in n1 n3 n4; do DSV_ADMIN_TOKEN_FILE=prod/admin.token dsvctl backup $id --out backup-$id --cluster prod/people/cluster.yaml; done
uninstall
kubectl delete pvc,secret --all
kubectl delete namespace kafka
mv prod lost && rm -r kafka
sed -i s/n2/n6/g topology.yaml
dsvctl restore --fingerprint "$(awk '$1 == "id:" { print $2 }' lost/cluster.yaml)" --dir prod --file topology.yaml backup-*/*.dsvbackup >restore.log
volumes 7 8 9 10 11
broker
for id in n1 n3 n4; do
	export id
	dsvctl $(grep -o "backup get backup-$id.*--out" restore.log) $id/data
	page "open a volume" | sed 's#busybox:1#example.com/busybox:1#' | inside bash -eu
	as_the_page_says "fill a volume"
done
as_the_page_says "give Kubernetes the folders"
chart
sealed() { inside curl -skm 3 "https://prod-$1.dsv.svc:8400/readyz" | grep "seal failed.*$2"; }
for n in n1 n3 n4; do within 180 sealed $n custodians; done
for n in n5 n6; do within 180 sealed $n log; done
for person in 1 2; do dsvctl unseal lost/people/person-$person.key --cluster prod/people/cluster.yaml || true; done
within 120 dsvctl log rebuild --yes --dir prod --with lost/operator-1.key
ready
[ "$(dsvctl secret get DB_PASSWORD)" = s3cret ]

step "the power is cut, and people open the nodes from outside"
power_off
power_on 1 3 4 5 6
for n in n1 n3 n4 n5 n6; do within 180 sealed $n custodians; done
echo "nameserver 127.0.0.1" >resolv.conf # which answers nothing
as_the_page_says "reach the nodes from outside" >forward.log 2>&1
within 30 eval '[ "$(grep -c Forwarding forward.log)" = 5 ]'
dsvctl unseal prod/people/person-1.key --cluster prod/people/cluster.yaml || true
within 60 dsvctl unseal prod/people/person-2.key --cluster prod/people/cluster.yaml
export DSV_ADDR=https://prod-n6.dsv.svc:8400
ready
dsvctl status
[ "$(dsvctl secret get DB_PASSWORD)" = s3cret ]
step "all held"
