#!/usr/bin/env bash
# Runs the tests of this folder, with the tools that they need. Those that are missing are installed for this run only.
set -euo pipefail
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PATH=$PATH:$work/usr/bin:$work/python/bin:$work/helm/bin PYTHONPATH=$work/python

if ! type prometheus promtool systemd-analyze >/dev/null 2>&1 || ! python3 -m pip --version >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends --no-upgrade systemd python3-pip >/dev/null
	(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download prometheus && dpkg -x prometheus*.deb .) # to install it would start it
fi
if ! type prometheus-alertmanager amtool >/dev/null 2>&1; then
	apt-get -qq update
	(cd "$work" && apt-get -qq -o APT::Sandbox::User=root download prometheus-alertmanager && dpkg -x prometheus-alertmanager_*.deb .)
	# Debian's build does not start without these templates at their installed place, so they stay.
	install -D -m 0644 -t /usr/share/prometheus/alertmanager "$work"/usr/share/prometheus/alertmanager/*.tmpl
fi
type kubernetes-validate >/dev/null 2>&1 || python3 -m pip install --quiet --target "$work/python" "$(../kit/pinned.sh pip kubernetes-validate)"
type helm >/dev/null 2>&1 || micromamba create -qy -p "$work/helm" -c conda-forge "$(../kit/pinned.sh conda kubernetes-helm)"

go test -vet=off -count=1 -timeout 20m -v . -tools "$@"
