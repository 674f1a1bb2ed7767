#!/bin/sh
# Usage: dist.sh [FOLDER]
#
# Builds a release: for each platform an archive with the programs, the manual and the licence texts, for each Linux
# a Debian package with the same, and SHA256SUMS. They go into FOLDER, or replace dist/ once all are built.
# Windows gets dsvctl alone. PLATFORMS="linux/amd64" builds fewer. The script needs dpkg-deb, GNU tar and zip.
# It builds with the Go that tools/toolchain.sh chooses. KAFKA=1 adds the package dsv-kafka, which needs Maven and unzip.
#
# One commit and one release of Go always give the same programs. With the same versions of the packing tools, they
# also give the same archives and packages.
set -eu
umask 022
out=
if [ $# -gt 0 ]; then
	mkdir -p "$1"
	out=$(CDPATH='' cd "$1" && pwd)
fi
CDPATH='' cd "$(dirname "$0")/../.."

GOTOOLCHAIN=$(tools/toolchain.sh)
export GOTOOLCHAIN
GOFLAGS=$(tools/goflags.sh)
export GOFLAGS GOWORK=off CGO_ENABLED=0
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64}
case $platforms in
*windows*)
	if ! command -v zip >/dev/null; then
		echo "tools/dist/dist.sh: the archive for Windows needs zip. Install it, or leave Windows out of PLATFORMS." >&2
		exit 1
	fi
	;;
esac
version=$(tools/dist/version.sh)
# dpkg-deb and the man pages take their dates from this variable.
SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct)
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/dist" "$work/man"

# package ARCH PROGRAMS DOCS builds a Debian package from a folder with the programs and one with the documents.
package() {
	root=$work/deb-$1
	install -d "$root/usr/share/doc"
	cp -R "$3" "$root/usr/share/doc/dsv"
	install -m 0644 LICENSE "$root/usr/share/doc/dsv/copyright"
	install -D -m 0644 -t "$root/usr/share/man/man1" "$work"/man/*
	tools/dist/deb.sh "$root" "$2" "$1" "$work/dist/dsv_${version}_$1.deb"
}

# archive NAME SUFFIX packs the folder NAME as zip or tar.gz, with fixed dates, owners and order.
archive() (
	cd "$work"
	find "$1" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	find "$1" | sort >members
	if [ "$2" = zip ]; then
		zip -qX -@ "dist/$1.zip" <members
	else
		tar --format=gnu --owner=0 --group=0 --numeric-owner --no-recursion -czf "dist/$1.tar.gz" -T members
	fi
)

if [ "${KAFKA:-0}" != 0 ]; then
	tools/dist/kafka/jars.sh "$work/jars"
	tools/dist/kafka/deb.sh "$work/jars" "$work/dist"
fi
tools/dist/manual.sh "$work/manual"
go test -vet=off -count=1 -run TestManPages ./cmd/dsvctl -man "$work/man"
gzip -9n "$work"/man/*

for platform in $platforms; do
	os=${platform%/*}
	arch=${platform#*/}
	name=dsv_${version}_${os}_$arch
	docs=$work/docs-$os-$arch

	cp -R "$work/manual" "$docs"
	GOOS=$os GOARCH=$arch tools/dist/notices.sh "$docs"
	GOOS=$os GOARCH=$arch tools/dist/build.sh "$work/$name"
	if [ "$os" = windows ]; then
		cp -R "$docs/." "$work/$name/"
		archive "$name" zip
		continue
	fi
	cp -R "$docs/." "$work/man" "$work/$name/"
	archive "$name" tar.gz
	if [ "$os" = linux ]; then
		package "$arch" "$work/$name" "$docs"
	fi
done
(cd "$work/dist" && sha256sum -- * >"$work/SHA256SUMS")

if [ -z "$out" ]; then
	out=dist
	rm -rf dist
	mkdir dist
fi
mv "$work"/dist/* "$work/SHA256SUMS" "$out/"
cat "$out/SHA256SUMS"
