#!/usr/bin/env bash
# The machine number $1 of the Kubernetes of control.sh, in whose folder and namespaces it starts. It has its own kubelet,
# containerd, address, disk and mounts. All machines share one network stack, so one kube-proxy serves them.
set -euo pipefail
name=machine-$1 me=10.99.0.1$1 dns=10.99.0.1
mkdir -p "$name"/{cni,var-lib,var-log}
cd "$name"

mount --make-rshared /
mount -t tmpfs tmpfs /run
mount --bind var-lib /var/lib
mount --bind var-log /var/log
ip addr add "$me/24" dev out

cat >containerd.toml <<EOF
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "example.com/busybox:1"
restrict_oom_score_adj = true
cni = {bin_dir = "$CNI", conf_dir = "$PWD/cni"}
EOF
cat >cni/pods.conflist <<EOF
{"cniVersion": "0.4.0", "name": "pods",
 "plugins": [{"type": "ptp", "ipam": {"type": "host-local", "dataDir": "/run/cni", "subnet": "10.98.$1.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
EOF
cat >kubelet.yaml <<EOF
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, address: $me, healthzPort: 0, clusterDNS: [$dns], clusterDomain: cluster.local, resolvConf: "",
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}, syncFrequency: 5s,
 cgroupsPerQOS: false, enforceNodeAllocatable: [], failSwapOn: false, oomScoreAdj: 0, imageGCHighThresholdPercent: 100, evictionHard: {memory.available: 100Mi}}
EOF

# retry does the work of a service manager. Each of these programs exits if it starts before what it needs.
retry() {
	until "$@"; do
		sleep 1
	done
}

retry containerd --config containerd.toml >>containerd.log 2>&1 &
if [ ! -e imported ]; then
	for image in ../*.image; do
		retry ctr -n k8s.io images import "$image"
	done
	touch imported
fi
retry kubelet --kubeconfig ../kubeconfig --config kubelet.yaml --hostname-override "$name" --node-ip "$me" >>kubelet.log 2>&1
