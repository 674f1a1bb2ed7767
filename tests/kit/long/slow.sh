#!/bin/sh
# Lists the tests that call long.Slow, for `make test-suites`.
#
#   slow.sh packages   prints the packages that have such tests
#   slow.sh pattern    prints a pattern for go test -run that selects them
set -eu
cd "$(dirname "$0")/../../.."

files=$(grep -rl --exclude-dir='.?*' --exclude-dir=dist --include='*.go' '^[^/]*long\.Slow(' . | sort)
# shellcheck disable=SC2086
case ${1:-} in
packages) dirname $files | sort -u | xargs ;;
pattern)
	awk -F '[ (]' '
		/^func / { name = $2 }
		/^[^\/]*long\.Slow\(/ {
			if (name !~ /^Test/) { print FILENAME ": only a Test function may call long.Slow" >"/dev/stderr"; exit 1 }
			names = names separator name
			separator = "|"
		}
		END { print "^(" names ")$" }' $files
	;;
*) echo "usage: slow.sh packages | pattern" >&2 && exit 2 ;;
esac
