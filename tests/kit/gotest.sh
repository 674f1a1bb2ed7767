#!/bin/sh
# Runs the tests of `make test` and `make test-suites`: gotest.sh 'PACKAGES' [FLAGS OF GO TEST]
#
# Everything is compiled before the first test starts, so that no cluster on real time competes with the compiler.
set -eu
packages=$1
shift

TMPDIR=$(tests/kit/tmpdir.sh)
export TMPDIR
# shellcheck disable=SC2086
go list -test -export $packages >/dev/null
# Two packages share each core, since many tests wait. `make lint` runs go vet, so go test need not.
# shellcheck disable=SC2086
exec go test -vet=off -p $((2 * $(getconf _NPROCESSORS_ONLN))) $packages "$@"
