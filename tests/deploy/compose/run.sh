#!/usr/bin/env bash
# Starts docker-compose.yml for real, cuts the power of its machine, and switches
# it on again: all nodes must open by themselves and have the secret.
#
# The machine is a Docker engine in namespaces of its own: its network is not the
# host's, and no process of it is left when its first one is killed. What cannot be
# had without a registry of images is replaced: Kafka (broker.yml), and the stage of
# the Dockerfile that compiles. `docker compose` comes from source.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/kit/within.sh
compose=github.com/docker/compose/v5/cmd@v5.6.0

if ! type docker dockerd iptables ip >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends docker.io iptables iproute2 >/dev/null
fi

work=$(mktemp -d)
export DOCKER_HOST=unix://$work/docker.sock DOCKER_CONFIG=$work
export COMPOSE_FILE=docker-compose.yml:tests/deploy/compose/broker.yml COMPOSE_PROGRESS=quiet
machine=

power_on() {
	rm -f "$work/docker.sock"
	unshare --mount --net --pid --fork --kill-child --mount-proc sh -c '
		mount -t tmpfs tmpfs /run && ip link set lo up &&
		dockerd --cgroup-parent /dsv-compose --data-root "$1/disk" --host "unix://$1/docker.sock"
		exit' sh "$work" >>"$work/dockerd.log" 2>&1 &
	machine=$!
	within 60 docker info || { tail "$work/dockerd.log"; return 1; }
}

power_off() {
	pkill -KILL -P "$machine" || true
	wait "$machine" || true
	find /sys/fs/cgroup -depth -type d -path '*/dsv-compose*' -delete || true
} 2>/dev/null

dsvctl() { nsenter --net="/proc/$machine/ns/net" bin/dsvctl "$@"; }

trap '[ -z "$machine" ] || power_off; rm -rf "$work"' EXIT

echo "== docker compose"
mkdir -p "$work/module" "$work/cli-plugins"
(
	GOFLAGS=$(third_party/badger.sh plain) &&
		export GOFLAGS CGO_ENABLED=0 &&
		cd "$work/module" &&
		go mod init compose &&
		go get "$compose" &&
		go build -o ../cli-plugins/docker-compose "${compose%@*}"
) 2>"$work/last" || { cat "$work/last"; exit 1; }
power_on

echo "== the image"
install -D -t "$work/out/usr/local/bin" bin/dsv{node,keeper,ctl}
tools/dist/notices.sh "$work/out/usr/share/doc/dsv"
sed ':a; /\\$/ { N; s/\\\n//; ta }' Dockerfile | sed -n "s#/out#$work/out#g; s/^RUN install/install/p" | sh -e
changes=()
while IFS= read -r line; do changes+=(--change "$line"); done < <(sed '1,/^COPY --from=build/d' Dockerfile)
tar -C "$work/out" -c . | docker import "${changes[@]}" - dsv:local
docker run --rm --network none dsv:local version | grep -w patched

echo "== docker compose up"
docker compose up -d
docker compose cp init:/cluster/ca/ca.crt "$work" && docker compose cp init:/cluster/token "$work"
export DSV_ADDR=https://localhost:8441 DSV_CA=$work/ca.crt DSV_TOKEN_FILE=$work/token DSV_NAMESPACE=team-a/app
within 120 dsvctl status
docker compose logs k1 | grep INSECURE
printf s3cret | dsvctl secret create DB_PASSWORD -

echo "== the power is cut, and comes back"
power_off
power_on
within 120 dsvctl status
dsvctl status
for port in 8441 8442 8443 8444 8445; do
	[ "$(dsvctl secret get DB_PASSWORD --addr "https://localhost:$port")" = s3cret ]
done
echo "== every node opened by itself and has the secret"
