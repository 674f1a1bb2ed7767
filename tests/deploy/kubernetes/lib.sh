# What run.sh and strimzi.sh share. It changes into $work, a folder that lasts as long as the script. $repo is the repository.
repo=$(cd "$(dirname "$0")/../../.." && pwd)
work=$(mktemp -d) control=
. "$repo/tests/kit/within.sh"
trap '[ -z "$control" ] || power_off; rm -rf "$work"' EXIT
cd "$work"

# install_tools takes Kubernetes from conda-forge, unless K8S names a folder that has it already.
install_tools() {
	if [ -z "${K8S:-}" ]; then
		type micromamba >/dev/null || { echo "install micromamba, or set K8S"; exit 1; }
		K8S=$work/k8s
		micromamba create -qy -p "$K8S" -c conda-forge \
			$("$repo/tests/kit/pinned.sh" conda kubernetes-{server,node,client,helm} etcd coredns rclone)
	fi
	if ! type containerd iptables ip curl /usr/lib/cni/ptp >/dev/null 2>&1; then
		apt-get -qq update
		DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends containerd containernetworking-plugins iptables iproute2 curl >/dev/null
	fi
	export PATH=$K8S/bin:$PATH CNI=/usr/lib/cni KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
}

# page prints the code block of the manual that begins with the comment $1.
page() { awk -v name="# $1" '/^```/ { on = 0 } $0 == name { on = 1 } on' "$repo"/docs/{install/kubernetes,install/strimzi,operate/kubernetes,guide/logins}.md | grep .; }
step() { echo "== $SECONDS s: $*"; }

# inside runs a command in the namespaces of Kubernetes.
inside() { nsenter --net="/proc/$control/ns/net" --mount="/proc/$control/ns/mnt" --pid="/proc/$control/ns/pid_for_children" --wd="$work" "$@"; }
kubectl() { inside kubectl "$@"; }
helm() { inside helm "$@"; }
dsvctl() { inside "$repo/bin/dsvctl" "$@"; }

# power_on starts the control plane, and the machines with these numbers.
power_on() {
	unshare --mount --net --pid --fork --kill-child --mount-proc "$repo/tests/deploy/kubernetes/control.sh" "$work" >>"$work/control.log" 2>&1 &
	control=$!
	within 120 rm "$work/started"
	start_machines "$@"
}

start_machines() {
	local i
	for i in "$@"; do
		inside unshare --mount "$repo/tests/deploy/kubernetes/machine.sh" "$i" >>"$work/machine-$i.log" 2>&1 &
	done
	for i in "$@"; do within 180 kubectl wait --for=condition=Ready "node/machine-$i"; done
}

power_off() {
	pkill -KILL -P "$control" || true
	wait "$control" || true
	find /sys/fs/cgroup -depth -type d -path '*/k8s.io*' -delete || true
} 2>/dev/null

# image NAME ENTRYPOINT FOLDER makes an image of a folder, in the form of `docker save`.
image() {
	local dir=$work/image-$1
	mkdir "$dir" && tar -C "$3" -cf "$dir/layer.tar" .
	printf '{"architecture": "%s", "os": "linux", "config": {"Entrypoint": %s, "Env": ["PATH=/usr/local/bin"], "User": "1000:1000"}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
		"$(go env GOARCH)" "$2" "$(sha256sum <"$dir/layer.tar" | cut -d' ' -f1)" >"$dir/config.json"
	printf '[{"Config": "config.json", "RepoTags": ["example.com/%s:1"], "Layers": ["layer.tar"]}]' "$1" >"$dir/manifest.json"
	tar -C "$dir" -cf "$work/$1.image" manifest.json config.json layer.tar
}

# images makes that of DSV by the last lines of the Dockerfile, one with a shell, which also holds each pod open,
# and that of an application.
images() {
	install -D -t "$work/out/usr/local/bin" "$repo"/bin/dsv{node,keeper,ctl}
	sed ':a; /\\$/ { N; s/\\\n//; ta }' "$repo/Dockerfile" | sed -n "s#/out#$work/out#g; s/^RUN install/install/p" | sh -e
	# No public server can be reached from here. So an authority of this test joins those that the Dockerfile has installed.
	grep -q "BEGIN CERTIFICATE" "$work/out/etc/ssl/certs/ca-certificates.crt"
	authority public
	cat public-ca.crt >>"$work/out/etc/ssl/certs/ca-certificates.crt"
	image dsv '["dsvnode"]' "$work/out"
	(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download busybox-static && dpkg -x busybox-static*.deb deb)
	for program in sh sleep tar; do install -D "$(find "$work/deb" -type f -path '*bin/busybox')" "$work/busybox/usr/local/bin/$program"; done
	image busybox '["sleep", "86400"]' "$work/busybox"
	cp -r "$work/busybox" "$work/shop"
	install "$repo/bin/dsvctl" "$work/shop/usr/local/bin"
	printf '#!/usr/local/bin/sh\necho "the server has $GREETING"\nexec sleep 86400\n' | install -D /dev/stdin "$work/shop/app/server"
	image shop '["/app/server"]' "$work/shop"
}

# volumes makes some empty disks, which any machine can mount.
volumes() {
	for i in "$@"; do
		mkdir "$work/volume$i"
		kubectl create -f - <<-EOF
			---
			{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume$i}, spec: {capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce], local: {path: $work/volume$i},
			 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
		EOF
	done
}

# broker starts DSV's own broker in the place of Kafka, on a machine that is never drained.
broker() {
	kubectl create namespace kafka
	kubectl -n kafka create secret generic kafka --from-file=prod/broker
	mkdir -m 777 "$work/kafka"
	within 60 kubectl -n kafka get serviceaccount default
	kubectl -n kafka create -f - <<-EOF
		---
		{apiVersion: v1, kind: Pod, metadata: {name: kafka, labels: {app: kafka}}, spec: {nodeName: machine-5, securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}, automountServiceAccountToken: false,
		 volumes: [{name: folder, secret: {secretName: kafka, defaultMode: 288}}, {name: data, hostPath: {path: $work/kafka}}],
		 containers: [{name: it, image: "example.com/dsv:1", args: [broker, --listen, ":9094", --advertise, "kafka.kafka.svc:9094", --data-dir, /var/lib/dsv/log],
		  volumeMounts: [{name: folder, mountPath: /etc/dsv}, {name: data, mountPath: /var/lib/dsv}]}]}}
	EOF
	kubectl -n kafka expose pod kafka --port 9094
}
