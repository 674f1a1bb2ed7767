#!/bin/sh
# Checks the types and the format of the console, and drives it in Chromium. Arguments go to node, such as
# --test-name-pattern=audit. "format" alone formats the sources. Screenshots are left in .build/ui/screenshots.
# It needs Node.js 26 with npm, Python 3.15 with pip, and micromamba.
# CHROMIUM names the browser; root on Debian installs a missing one.
set -eu
cd "$(dirname "$0")/../../.."
. tests/interop/ui/tools.sh

format() {
	"$tools/node_modules/.bin/prettier" --log-level warn --print-width 120 --object-wrap collapse "$1" \
		internal/console/static tests/interop/ui
}
if [ "$*" = format ]; then
	format --write
	exit
fi
format --check
"$tools/node_modules/.bin/tsc" --project tests/interop/ui

use_chromium
use_readers
exec go run ./tests/interop/ui node --test-reporter=spec "$@" tests/interop/ui/all.mjs
