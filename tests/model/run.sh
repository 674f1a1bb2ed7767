#!/usr/bin/env bash
# Searches secret.pml with SPIN: the model must hold, and each mistake in its list must be found.
#   run.sh         all sizes
#   run.sh small   the smallest sizes
#   run.sh NAME    one mistake, with the steps that lead to it
#   run.sh "-DWRITES=3 -DJOINS=0"   another size; secret.pml has the names
set -euo pipefail
cd "$(dirname "$0")"
if ! type spin gcc >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends spin gcc libc6-dev >/dev/null
fi

# search DEFINITIONS prints a line, and the steps to a fault that should not be there.
search() {
	local dir want=holds got=unknown breadth= # first: then the steps are few
	[[ $1 != *BUG* ]] || want=found breadth=-DBFS
	dir=$(mktemp -d)
	trap "rm -rf $dir" EXIT
	cp secret.pml "$dir"
	cd "$dir"
	run "$1" $breadth
	grep -q 'errors: 0' log && ! grep -q 'not completed\|too small' log && got=holds
	grep -q 'errors: 1' log && got=found
	printf '%-7s %-45s %9d states\n' $got "${1//-D/}" "$(awk '/states, stored/ { print $1 }' log)"
	[ $got != $want ] || [ "${STEPS-}" ] || return 0
	[ $got != found ] || { run "$1" -DBFS; spin -t -T $1 secret.pml | sed '/^spin: trail ends/,$d; s/^/    /'; }
	[ $got = $want ]
}
run() {
	spin -a $1 secret.pml
	gcc -O1 -w -DSAFETY -DNOREDUCE -DCOLLAPSE -DMEMLIM=4000 ${2-} -o pan pan.c
	./pan -m1000000 -w24 >log
}

small='-DWRITES=1 -DJOINS=1
-DWRITES=1 -DJOINS=1 -DCHEAT=1'
large='-DWRITES=2 -DJOINS=1 -DALL_COMMIT=1
-DN=4 -DK=2 -DW=3 -DJOINS=2 -DALL_COMMIT=1
-DN=5 -DK=3 -DW=4 -DALL_COMMIT=1
-DWRITES=1 -DJOINS=2 -DALL_COMMIT=1'
mistakes=$(sed -n 's/^#define \([A-Z][a-z][A-Za-z]*\) .*/-DBUG=\1/p' secret.pml)

all() { printf '%s\n' "$@" "$mistakes" | xargs -d '\n' -n 1 -P "$(nproc)" "$PWD/run.sh"; }

case ${1-} in
'') all "$large" "$small" ;;
small) all "$small" ;;
-D*) search "$1" ;;
*) STEPS=1 search "-DBUG=$1" ;;
esac
