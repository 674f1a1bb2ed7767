#!/bin/sh
# Usage: jars.sh FOLDER
#
# Has Maven copy the jars of Apache Kafka into FOLDER, and fails unless they are exactly those of SHA256SUMS.
# The version is the one that the tests run. After a change of it, renew SHA256SUMS and the file copyright.
set -eu
export LC_ALL=C
mkdir -p "${1:?usage: jars.sh FOLDER}"
out=$(CDPATH='' cd "$1" && pwd)
CDPATH='' cd "$(dirname "$0")"

if ! command -v mvn >/dev/null; then
	echo "The package dsv-kafka needs Maven, which fetches the jars. Install it, or build without KAFKA=1." >&2
	exit 1
fi
mvn -q -B -f ../../../tests/kit/kafka/pom.xml dependency:copy-dependencies "-DoutputDirectory=$out"
if ! (cd "$out" && sha256sum -- *) | diff SHA256SUMS - >&2; then
	echo "The jars differ from tools/dist/kafka/SHA256SUMS, and must not be released." >&2
	exit 1
fi
