#!/usr/bin/env bash
# Usage: vulncheck.sh [FLAGS of govulncheck]
#
# Fails if the programs or the client call code with a known vulnerability, unless dsv.openvex.json says why it does
# not apply. govulncheck itself has no way to accept a report. The scan covers the Go with which a release is built.
set -euo pipefail
cd "$(dirname "$0")/.."

GOTOOLCHAIN=$(tools/toolchain.sh)
export GOTOOLCHAIN
# With GOTOOLCHAIN, the scan would otherwise take the language version of the installed Go.
PATH=$(go env GOROOT)/bin:$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# go run would hide the exit code, which is 3 if the scan has worked and found something.
GOBIN=$work go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
status=0
"$work/govulncheck" "$@" ./cmd/... ./client/... | tee "$work/report" || status=$?
mapfile -t found < <(sed -n 's/^Vulnerability #[0-9]*: //p' "$work/report")
if ((status != 3 || ${#found[@]} == 0)); then
	exit "$status"
fi

open=()
for id in "${found[@]}"; do
	grep -qF "\"name\": \"$id\"" dsv.openvex.json || open+=("$id")
done
if ((${#open[@]} > 0)); then
	echo "These apply to DSV: ${open[*]}. Upgrade Go or the module to the version under 'Fixed in'." >&2
	exit 1
fi
echo "None of these applies to DSV: see SECURITY.md."
