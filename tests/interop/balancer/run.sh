#!/bin/sh
# Runs the tests of this folder. Arguments go to go test.
# As root on Debian, it unpacks a missing HAProxy or nginx into .build/balancers. Installing them would start servers.
# With NEW_NGINX=1, it takes a newer nginx from conda-forge, with micromamba, and skips the cases of HAProxy.
set -eu
cd "$(dirname "$0")/../../.."
tools=$PWD/.build/balancers
export PATH="$PATH:/usr/sbin:$tools/usr/sbin"

if ! command -v haproxy >/dev/null || ! command -v nginx >/dev/null; then
	rm -rf "$tools" "$tools.new"
	mkdir -p "$tools.new/partial"
	apt-get update -qq
	apt-get install -qq -y --download-only --no-install-recommends \
		-o APT::Sandbox::User=root -o Dir::Cache::archives="$tools.new" haproxy nginx
	for file in "$tools.new"/*.deb; do
		dpkg -x "$file" "$tools.new"
	done
	mv "$tools.new" "$tools"
fi
for libraries in "$tools"/lib/*-linux-* "$tools"/usr/lib/*-linux-*; do
	export LD_LIBRARY_PATH="${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$libraries"
done
if [ -n "${NEW_NGINX-}" ]; then
	package=$(tests/kit/pinned.sh conda nginx)
	chosen=$PWD/.build/nginx-${package#*=}
	[ -d "$chosen" ] || micromamba create --quiet --yes --prefix "$chosen" -c conda-forge "$package"
	PATH=$chosen/sbin:$PATH
	set -- -skip /haproxy "$@"
fi
DSV_TEST_BALANCERS=1 exec go test -vet=off -count=1 -timeout 30m ./tests/interop/balancer "$@"
