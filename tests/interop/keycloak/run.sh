#!/bin/sh
# Follows docs/guide/single-sign-on.md with a real Keycloak, five real nodes and Chromium. It needs JDK 25, Maven and
# Node.js 26 with npm. CHROMIUM names the browser; root on Debian installs a missing one.
set -eu
cd "$(dirname "$0")/../../.."
version=26.4.7
export KEYCLOAK="$PWD/.build/keycloak/keycloak-$version"

if [ ! -f "$KEYCLOAK/.built" ]; then
	mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy \
		-Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz -DoutputDirectory="$PWD/.build/keycloak"
	tar -C .build/keycloak -xf .build/keycloak/keycloak-quarkus-dist-$version.tar.gz
	JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1 "$KEYCLOAK/bin/kc.sh" build --db=dev-mem
	touch "$KEYCLOAK/.built"
fi
. tests/interop/ui/tools.sh
use_chromium
exec go test -vet=off -count=1 -timeout 20m -v ./tests/interop/keycloak "$@"
