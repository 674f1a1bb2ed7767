#!/bin/sh
# Usage: build.sh FOLDER
#
# Builds dsvnode, dsvkeeper and dsvctl for release into FOLDER: static, stripped and with the patched Badger.
# GOOS and GOARCH choose the platform; Windows gets dsvctl alone. The script fails if a program links Badger without the patch.
# It refuses a Go that lacks security fixes: tools/toolchain.sh prints a GOTOOLCHAIN that has them.
set -eu
mkdir -p "${1:?usage: build.sh FOLDER}"
out=$(CDPATH='' cd "$1" && pwd)
CDPATH='' cd "$(dirname "$0")/../.."

tools/toolchain.sh check
GOFLAGS=$(tools/goflags.sh)
export GOFLAGS GOWORK=off CGO_ENABLED=0
programs=./cmd/...
[ "$(go env GOOS)" != windows ] || programs=./cmd/dsvctl
# A release has no symbols and no paths, even if the caller's own flags keep them.
ldflags=-s
# The go command's own stamp depends on tags, untracked files and the kind of checkout, so only the commit goes in.
if [ -e .git ] && commit=$(git rev-parse HEAD 2>/dev/null); then
	ldflags="$ldflags -X github.com/dsvault/dsv/internal/base/version.stamp=$commit"
fi
go build -trimpath -buildvcs=false -ldflags "$ldflags" -o "$out/" "$programs"

# Even a stripped program has the names of its functions, and only the patch adds the method BadBlocks.
badger=github.com/dgraph-io/badger/v4
for program in "$out/dsvnode" "$out/dsvctl" "$out/dsvctl.exe"; do
	[ -e "$program" ] || continue
	if grep -aqF "$badger.Open" "$program" && ! grep -aqF "$badger.(*DB).BadBlocks" "$program"; then
		echo "$program has Badger without the patch, and must not be released. See docs/install/requirements.md#programs." >&2
		exit 1
	fi
done
