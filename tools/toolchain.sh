#!/bin/sh
# Usage: toolchain.sh [check]
#
# Prints the GOTOOLCHAIN with which releases are built and scanned. That is the caller's own if its Go has the security
# fixes that SECURITY.md asks for. Otherwise it names a release that has them, which the go command downloads and verifies.
# With check, the script prints no value, and fails unless the caller's Go has the fixes.
#
# A toolchain line in go.mod would not do: GOTOOLCHAIN=local ignores it, and a downloaded Go refuses the overlays of make sim.
set -eu

# These are the first releases with the fixes in each series of Go, in ascending order. All later series have them.
patched="1.27.5"
fallback=go${patched%% *}

# is_patched VERSION takes a release candidate or a development build for one without the fixes.
is_patched() {
	number=$(printf '%s\n' "$1" | sed -nE 's/^go1[.]([0-9]+[.][0-9]+).*/\1/p')
	[ -n "$number" ] || return 1
	for first in $patched; do
		first=${first#1.}
		if [ "${number%.*}" -eq "${first%.*}" ]; then
			[ "${number#*.}" -ge "${first#*.}" ]
			return
		fi
	done
	[ "${number%.*}" -gt "${first%.*}" ]
}

fail() {
	echo "tools/toolchain.sh: $*" >&2
	exit 1
}

version=$(go env GOVERSION)
case ${1-} in
'')
	if is_patched "$version"; then
		go env GOTOOLCHAIN
	else
		echo "$fallback"
	fi
	;;
check) is_patched "$version" || fail "$version lacks security fixes that a release needs. Upgrade Go, or set GOTOOLCHAIN=$fallback." ;;
*) fail "unknown argument $1. Give none or check." ;;
esac
