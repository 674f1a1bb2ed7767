#!/bin/sh
# Checks the types and the format of the console, and drives it in Chromium. Arguments go to node, such as
# --test-name-pattern=audit. "format" alone formats the sources. Screenshots are left in .build/ui/screenshots.
# It needs Node.js 20 with npm. CHROMIUM names the browser; root on Debian installs a missing one.
set -eu
cd "$(dirname "$0")/../.."
tools=$PWD/.build/ui
packages="playwright-core@1.64.1 typescript@5.9.3 prettier@3.10.3 axe-core@4.14.1"

if [ "$(cat "$tools/.installed" 2>/dev/null)" != "$packages" ]; then
	# shellcheck disable=SC2086
	npm install --silent --no-audit --no-fund --prefix "$tools" $packages
	echo "$packages" >"$tools/.installed"
fi

format() {
	"$tools/node_modules/.bin/prettier" --log-level warn --print-width 120 --object-wrap collapse "$1" \
		internal/console/static tests/ui
}
if [ "$*" = format ]; then
	format --write
	exit
fi
format --check
"$tools/node_modules/.bin/tsc" --project tests/ui

if ! command -v "${CHROMIUM:=chromium}" >/dev/null; then
	apt-get update -qq
	apt-get install -qq -y --no-install-recommends chromium fonts-inter fonts-dejavu-core
fi
CHROMIUM=$(command -v "$CHROMIUM") exec go run ./tests/ui node --test-reporter=spec "$@" tests/ui/all.mjs
