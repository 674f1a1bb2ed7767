#!/bin/sh
# Usage: pinned.sh pip|npm|conda NAME...
#
# Prints the exact version of each test tool, as its package manager takes it. The versions are in pins/.
# A tool with two lines there gets the first one, unless its name has a major version, as in mysql-server=8.
set -eu
pins=$(dirname "$0")/pins/$1.txt
shift
for name; do
	grep -m 1 "^${name}[=@.]" "$pins" || { echo "$pins lacks $name" >&2 && exit 1; }
done
