#!/usr/bin/env bash
# Runs the fuzz targets of the module whose names match FUZZ, for FUZZTIME each, one after the other.
#
# "go test -fuzz" counts the branches of all libraries, and reads all counters after each input. Here only those of
# this module are counted. That is several times faster, but gives no guidance inside a library.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/kit/overlay/goroot.sh
time=${FUZZTIME:-10000x}
bin=$(mktemp -d)
trap 'rm -rf "$bin"' EXIT
faster=$(go run ./tests/kit/overlay/fuzzer "$(go env GOROOT)/src" "$bin")
TMPDIR=$(tests/kit/tmpdir.sh) # some targets write each input to a file
export TMPDIR
grep -r --exclude-dir='.?*' --exclude-dir=dist --include='*_test.go' -o '^func Fuzz[A-Za-z0-9_]*' . | sort | while IFS=': ' read -r file _ name; do
	[[ $name =~ ${FUZZ:-.} ]] || continue
	dir=$(dirname "$file")
	echo "== $dir $name"
	if [ "$dir" != "${built-}" ]; then
		go test "$faster" -vet=off -c -o "$bin/test" -gcflags="$(go list -m)/...=-d=libfuzzer" "$dir"
		built=$dir
	fi
	(cd "$dir" && GOGC=800 "$bin/test" -test.run '^$' -test.fuzz "^$name\$" -test.fuzztime "$time" -test.fuzzminimizetime 1x \
		-test.fuzzcachedir "$(go env GOCACHE)/fuzz/$(go list .)" </dev/null)
done
