#!/bin/sh
# Usage: deb.sh JARS FOLDER
#
# Packs the jars in the folder JARS, their licences and the units as the Debian package dsv-kafka, into FOLDER.
# It fails if a jar has no licence text of its own and is not named in the file copyright. It needs unzip.
set -eu
umask 022
jars=$(CDPATH='' cd "${1:?usage: deb.sh JARS FOLDER}" && pwd)
out=$(CDPATH='' cd "${2:?usage: deb.sh JARS FOLDER}" && pwd)
CDPATH='' cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
docs=$root/usr/share/doc/dsv-kafka

install -D -m 0644 -t "$root/usr/share/dsv-kafka" "$jars"/*.jar
install -D -m 0755 -t "$root/usr/bin" dsv-kafka
install -D -m 0644 -t "$root/lib/systemd/system" dsv-kafka.service dsv-kafka-watchdog.service
install -D -m 0644 sysusers.conf "$root/usr/lib/sysusers.d/dsv-kafka.conf"
install -D -m 0755 -t "$root/DEBIAN" postinst prerm
install -D -m 0644 -t "$docs" copyright ../../../LICENSE

for jar in "$jars"/*.jar; do
	name=$(basename "$jar" .jar)
	unzip -Z1 "$jar" >"$work/entries"
	if ! grep -q LICENSE "$work/entries" && ! grep -qwF "${name%%-[0-9]*}" copyright; then
		echo "$name.jar has no licence text. Add it to tools/dist/kafka/copyright." >&2
		exit 1
	fi
	grep -E '(LICENSE|NOTICE)[^/]*$' "$work/entries" | while read -r text; do
		mkdir -p "$docs/licenses/$name"
		unzip -p "$jar" "$text" >"$docs/licenses/$name/${text##*/}"
	done
done

# Kafka's number comes first, and that of DSV orders the packages of one Kafka.
kafka=$(basename "$jars"/kafka-clients-*.jar .jar)
kafka=${kafka#kafka-clients-}
dsv=$(../version.sh debian)
sed "s/@VERSION@/$kafka-${dsv#*:}/" control >"$root/DEBIAN/control"
# Jars are compressed already.
dpkg-deb --root-owner-group -Znone --build "$root" "$out/dsv-kafka_${kafka}_all.deb"
