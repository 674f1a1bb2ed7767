#!/bin/sh
# Builds what `make dist` promises into dist/: for each platform an archive with
# both commands, static, a Debian package for each Linux, and SHA256SUMS.
# PLATFORMS="linux/amd64" builds fewer. The packages need dpkg-deb.
set -eu
cd "$(dirname "$0")/../.."
platforms=${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}
# Debian wants a version that begins with a digit and grows with time.
version=$(TZ=UTC git log -1 --date=format-local:%Y%m%d.%H%M%S --format=0.%cd.%h)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf dist
mkdir dist

mkdir "$work/man"
go test -count=1 -run TestManPages ./cmd/dsvctl -man "$work/man"
gzip -9n "$work"/man/*

for platform in $platforms; do
	os=${platform%/*} arch=${platform#*/}
	name=dsv_${version}_${os}_$arch
	mkdir "$work/$name"
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch go build -trimpath -buildvcs=true -ldflags '-s -w' -o "$work/$name/" ./cmd/...
	cp -r LICENSE README.md docs deploy "$work/man" "$work/$name/"
	tar -C "$work" --owner=0 --group=0 --numeric-owner -czf "dist/$name.tar.gz" "$name"
	[ "$os" = linux ] || continue

	root=$work/deb-$arch
	install -d "$root/DEBIAN" "$root/usr/bin" "$root/usr/share/doc/dsv" "$root/lib/systemd/system" "$root/usr/lib/sysusers.d"
	install -m 0755 "$work/$name/dsvnode" "$work/$name/dsvctl" "$root/usr/bin/"
	install -m 0644 LICENSE "$root/usr/share/doc/dsv/copyright"
	install -D -m 0644 -t "$root/usr/share/doc/dsv/docs" docs/*.md
	cp -r deploy "$root/usr/share/doc/dsv/"
	install -D -m 0644 -t "$root/usr/share/man/man1" "$work"/man/*
	install -m 0644 deploy/systemd/*.service "$root/lib/systemd/system/"
	install -m 0644 tools/dist/sysusers.conf "$root/usr/lib/sysusers.d/dsv.conf"
	install -m 0755 tools/dist/postinst "$root/DEBIAN/"
	sed "s/@VERSION@/$version/; s/@ARCH@/$arch/" tools/dist/control >"$root/DEBIAN/control"
	dpkg-deb --root-owner-group --build "$root" "dist/dsv_${version}_$arch.deb"
done
cd dist
sha256sum -- * >SHA256SUMS
cat SHA256SUMS
