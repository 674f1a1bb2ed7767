#!/bin/sh
# Usage: version.sh [debian]
#
# Prints the number of the release, as the programs have it, or the version of its Debian package.
set -eu
CDPATH='' cd "$(dirname "$0")/../.."

release=$(sed -n 's/^const Release = "\(.*\)"$/\1/p' internal/base/version/version.go)
: "${release:?internal/base/version/version.go has no constant Release}"
case ${1-} in
'') echo "$release" ;;
debian)
	# The epoch must stay: packages up to 0.3 had versions such as 0.20270101.075323, which sort after every 0.x.
	# A tilde puts a pre-release before its release, and the commit's time orders the builds of one number.
	# Without --abbrev, the length of the commit would depend on the size of the clone.
	build=$(TZ=UTC git log -1 --no-show-signature --abbrev=12 --date=format-local:%Y%m%d.%H%M%S --format=%cd.%h)
	echo "1:$release+$build" | tr - '~'
	;;
*)
	echo "usage: version.sh [debian]" >&2
	exit 2
	;;
esac
