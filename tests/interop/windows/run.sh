#!/bin/sh
# Prepares Wine in .build/wine, and runs the tests of this folder. Its arguments go to go test.
set -eu
cd "$(dirname "$0")/../../.."
if ! command -v wine >/dev/null || ! command -v x86_64-w64-mingw32-ld >/dev/null; then
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends wine wine64 binutils-mingw-w64-x86-64 >/dev/null
fi

# With these overrides, Wine downloads nothing and adds nothing to the desktop's menus.
export WINEPREFIX="$PWD/.build/wine" WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe=' LC_ALL=C.UTF-8
mkdir -p "$WINEPREFIX"
trap 'wineserver --kill || true' EXIT
# Wine's services start now, since they would keep the pipes of the first test open.
wineserver --persistent >"$WINEPREFIX/server.log" 2>&1
wineboot </dev/null >"$WINEPREFIX/boot.log" 2>&1

# Go's runtime loads this library, which Wine 8 lacks. Its one function is forwarded to an equal one.
library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
if [ ! -e "$library" ]; then
	printf 'LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng=advapi32.SystemFunction036\n' >"$WINEPREFIX/prng.def"
	x86_64-w64-mingw32-as /dev/null -o "$WINEPREFIX/empty.o"
	x86_64-w64-mingw32-ld --shared -e 0 "$WINEPREFIX/empty.o" "$WINEPREFIX/prng.def" -o "$library"
fi

GOOS=windows GOARCH=amd64 go build -o "$WINEPREFIX/drive_c/windows/" ./cmd/dsvctl ./tests/interop/windows/probe
DSV_TEST_WINE=1 go test -vet=off -count=1 "$@" ./tests/interop/windows
