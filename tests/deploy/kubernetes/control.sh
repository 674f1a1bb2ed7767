#!/usr/bin/env bash
# The control plane and the network of a Kubernetes, with its disk in the folder $1. lib.sh starts this in namespaces of its own,
# so that its network, mounts and processes are not the host's. Nothing here is secured: nobody else can reach it.
set -euo pipefail
cd "$1"
me=10.99.0.1
start() { "$@" >>"log/$(basename "$1")" 2>&1 & }

mount -t tmpfs tmpfs /run
mkdir -p log
# A kubelet would change these for the whole host.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
	echo "${setting#*=}" >"/run/$(basename "${setting%=*}")"
	mount --bind "/run/$(basename "${setting%=*}")" "/proc/sys/${setting%=*}"
done
echo "127.0.0.1 localhost" >hosts && mount --bind hosts /etc/hosts
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $me >resolv.conf && mount --bind resolv.conf /etc/resolv.conf
ip link set lo up
ip link add out type veth peer name nowhere && ip addr add $me/24 dev out && ip link set out up && ip link set nowhere up
ip route add default via 10.99.0.254
sysctl -qw net.ipv4.ip_forward=1

[ -f accounts.key ] || openssl genrsa -out accounts.key 2048
echo 'admin,admin,1,system:masters' >tokens
cat >kubeconfig <<EOF
{apiVersion: v1, kind: Config, current-context: it, contexts: [{name: it, context: {cluster: it, user: it, namespace: dsv}}], users: [{name: it, user: {token: admin}}],
 clusters: [{name: it, cluster: {server: "https://$me:6443", insecure-skip-tls-verify: true}}]}
EOF
printf '.:53 {\nbind %s\nkubernetes cluster.local {\nkubeconfig kubeconfig it\n}\ncache 30\n}\n' $me >Corefile

start etcd --data-dir etcd
start kube-apiserver --etcd-servers http://localhost:2379 --cert-dir certs --token-auth-file tokens --advertise-address $me --service-cluster-ip-range 10.97.0.0/24 \
	--service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP
until kubectl --kubeconfig kubeconfig get --raw /readyz >/dev/null 2>&1; do sleep 1; done
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kube-proxy --kubeconfig kubeconfig --hostname-override machine-1 --bind-address $me --conntrack-max-per-core 0 --oom-score-adj 0 \
	--conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
start coredns -conf Corefile
touch started
wait
