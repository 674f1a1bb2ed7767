#!/usr/bin/env bash
# Runs the tests of dsvctl scan with a current git from conda-forge. The other targets use Debian's.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tests/kit/once.sh
tools=$PWD/.build

once git micromamba create --quiet --yes --prefix "$tools/git" -c conda-forge "$(tests/kit/pinned.sh conda git)"
export PATH=$tools/git/bin:$PATH
git --version
make test PKG=./cmd/dsvctl TESTFLAGS='-count=1 -run TestScriptsOnACluster/^scan'
