#!/usr/bin/env bash
# Follows docs/install/kubernetes.md, docs/operate/kubernetes.md and docs/guide/logins.md on a real Kubernetes
# of one machine (machine.sh), as root on Debian. Kubernetes comes from conda-forge, by micromamba;
# K8S names a folder that has it already. DSV's own broker stands in for Kafka.
set -Eeuo pipefail
repo=$(cd "$(dirname "$0")/../../.." && pwd)
work=$(mktemp -d) machine=
. "$repo/tests/kit/within.sh"
. "$repo/tests/deploy/kubernetes/lib.sh"
. "$repo/tests/deploy/kubernetes/jobs.sh"
trap '[ -z "$machine" ] || power_off; rm -rf "$work"' EXIT
trap 'kubectl get pods -A; tail -n 5 "$work"/var-log/pods/*/*/*.log' ERR
cd "$work"

if [ -z "${K8S:-}" ]; then
	type micromamba >/dev/null || { echo "install micromamba, or set K8S"; exit 1; }
	K8S=$work/k8s
	micromamba create -qy -p "$K8S" -c conda-forge kubernetes-{server,node,client}=1.34 kubernetes-helm=4 etcd coredns rclone
fi
if ! type containerd iptables ip curl /usr/lib/cni/ptp >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends containerd containernetworking-plugins iptables iproute2 curl >/dev/null
fi
export PATH=$K8S/bin:$PATH CNI=/usr/lib/cni KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
export DSV_ADDR=https://prod.dsv.svc:8400 DSV_CA=prod/ca/ca.crt DSV_TOKEN_FILE=prod/token DSV_NAMESPACE=team-a/app
images
power_on

# Prints the code block of these pages that begins with the comment $1.
page() { awk -v name="# $1" '/^```/ { on = 0 } $0 == name { on = 1 } on' "$repo"/docs/{install/kubernetes,operate/kubernetes,guide/logins}.md | grep .; }
as_the_page_says() { page "$1" >/dev/null && inside env PATH="$repo/bin:$PATH" bash -euc "$(page "$1")"; }
chart() { helm upgrade --install prod "$repo/deploy/helm/dsv" -f prod/cluster.yaml --set image=example.com/dsv:1,node.resources=null "$@" >/dev/null; }
pods() { kubectl get pods -o 'jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[0].restartCount}{"\n"}{end}'; }
ready() { within 180 kubectl wait --for=condition=Ready pod -l app.kubernetes.io/name=dsv --timeout=5s && within 60 dsvctl status; }
evict() { echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" | kubectl create --raw "/api/v1/namespaces/dsv/pods/$1/eviction" -f - 2>&1; }
step() { echo "== $SECONDS s: $*"; }

step "install, in a namespace that allows only restricted pods"
page topology.yaml >topology.yaml
as_the_page_says "write the files"
kubectl label namespace dsv pod-security.kubernetes.io/enforce=restricted
volumes 1 2 3 4 5 6
broker
within 120 as_the_page_says "create the topics"
as_the_page_says "give Kubernetes the folders"

step "a machine gets only the pod of its label, and loses it when it is stolen"
chart
placed() { [ "$(kubectl get pods -o name | wc -l) $(kubectl get pods -o name --field-selector spec.nodeName=machine)" = "8 $1" ]; }
page "give each a machine" | grep n2 | sed 's/machine-2/machine/' | inside bash -e
within 60 placed pod/prod-n2-0
page "take a machine away" | sed 's/machine-2/machine/' | inside bash -e
within 60 placed ""
sleep 5 && placed ""
echo new >prod/nodes/n2/new.key
{ as_the_page_says "give Kubernetes the folders" 2>&1 || true; } | grep "prod-n2.*immutable"
rm prod/nodes/n2/new.key && kubectl delete secret prod-n2
as_the_page_says "give Kubernetes the folders"

step "on one machine"
helm uninstall prod --wait --cascade foreground
chart --set insecureOneMachine=true
ready
printf s3cret | dsvctl secret create DB_PASSWORD -

check_jobs

step "a pod logs in with a projected token"
printf from-dsv | dsvctl secret create shop/prod:GREETING -
dsvctl role create shop --rule shop/prod=reader --admin-token-file prod/admin.token
DSV_ADMIN_TOKEN_FILE=prod/admin.token as_the_page_says "trust the cluster"
as_the_page_says "prepare the namespace"
page pod.yaml | kubectl create -f -
within 90 eval 'kubectl -n shop logs web | grep "the server has from-dsv"'
kubectl -n shop delete pod web --now
step "another service account does not, nor a token for the API server"
refused_for() { { dsvctl login kubernetes/web --jwt-file pod.jwt --explain -o json || true; } | grep "$1"; }
kubectl -n shop create token default --audience dsv >pod.jwt
refused_for claim_mismatch
kubectl -n shop create token web >pod.jwt
refused_for wrong_audience

step "helm upgrade restarts nothing"
before=$(pods)
chart --set insecureOneMachine=true,keeper.resources.requests.memory=65Mi
step "nor do new certificates"
dsvctl certs renew --dir prod >/dev/null
as_the_page_says "give Kubernetes the folders"
shows_new() { inside openssl s_client -connect "prod-$1.dsv.svc:8400" </dev/null | openssl x509 | cmp - <(openssl x509 <"prod/nodes/$1/tls.crt"); }
for n in n1 n2 n3 n4 n5; do within 90 shows_new $n; done
[ "$(pods)" = "$before" ]

step "while a node is off, no other node and no keeper is evicted"
kubectl cordon machine
evict prod-n1-0 | grep -q Success
stay() { for pod in prod-n2-0 prod-k1-0; do { evict $pod || true; } | grep "disruption budget"; done; }
stay
kubectl uncordon machine
ready
step "nor while it is stopped"
kubectl scale statefulset prod-n1 --replicas=0
kubectl wait pod prod-n1-0 --for=delete && sleep 2
stay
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

step "n6 takes the place of n2"
dsvctl member replace n2 n6=prod-n6.dsv.svc --dir prod --with prod/operator-1.key >replace.log 2>&1 &
command=$!
within 60 grep 'prod-n6' prod/cluster.yaml
within 60 test -f prod/nodes/n6/dsv.yaml
as_the_page_says "give Kubernetes the folders"
chart --set insecureOneMachine=true
wait $command || { cat replace.log; false; }
chart --set insecureOneMachine=true
within 60 eval '! kubectl get pod prod-n2-0'
ready

step "all is lost but three backups"
for id in n1 n3 n4; do DSV_ADMIN_TOKEN_FILE=prod/admin.token dsvctl backup $id --out backup-$id --cluster prod/people/cluster.yaml; done
helm uninstall prod --wait --cascade foreground
kubectl delete pvc,secret --all
kubectl delete namespace kafka
mv prod lost && rm -r kafka
sed -i s/n2/n6/g topology.yaml
dsvctl restore --fingerprint "$(awk '$1 == "id:" { print $2 }' lost/cluster.yaml)" --dir prod --file topology.yaml backup-*/*.dsvbackup >restore.log
volumes 7 8 9 10 11
broker
for id in n1 n3 n4; do
	export id
	kubectl label --overwrite node machine node-restriction.kubernetes.io/dsv-prod=$id
	dsvctl $(grep -o "backup get backup-$id.*--out" restore.log) $id/data
	page "open a volume" | sed 's#busybox:1#example.com/busybox:1#' | inside bash -eu
	as_the_page_says "fill a volume"
done
as_the_page_says "give Kubernetes the folders"
chart --set insecureOneMachine=true
sealed() { inside curl -skm 3 "https://prod-$1.dsv.svc:8400/readyz" | grep "seal failed.*$2"; }
for n in n1 n3 n4; do within 180 sealed $n custodians; done
for n in n5 n6; do within 180 sealed $n log; done
for person in 1 2; do dsvctl unseal lost/people/person-$person.key --cluster prod/people/cluster.yaml || true; done
within 120 dsvctl log rebuild --dir prod --with lost/operator-1.key
ready
[ "$(dsvctl secret get DB_PASSWORD)" = s3cret ]

step "the power is cut, and people open the nodes from outside"
power_off
power_on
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
