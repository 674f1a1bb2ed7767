#!/usr/bin/env bash
# Searches the models with SPIN: each must hold and reach its witnesses, and each mistake in its list must be found.
#   run.sh         all sizes
#   run.sh small   the smallest sizes
#   run.sh NAME    one mistake, with the steps that lead to it
#   run.sh "secret -DWRITES=3 -DJOINS=0"   another size; each model has the names at its top
set -euo pipefail
cd "$(dirname "$0")"
if ! type spin gcc >/dev/null 2>&1; then
	apt-get -qq update
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends spin gcc libc6-dev >/dev/null
fi

small='secret
secret -DCHEAT=1
members -DJOINS=1
members
members -DN=4 -DK=3 -DW=3 -DLIAR=3
liar
outcome
group
checks
update
forks
forks -DSPARES=1
pulls
unseen -DLIAR=2
e2e_read -DJOINS=1 -DHEIRS=1
e2e_read -DN=4 -DK=2 -DW=3 -DJOINS=1 -DHEIRS=1 -DLIAR=0
e2e_write'
large='secret -DWRITES=2 -DJOINS=1 -DALL_COMMIT=1
secret -DN=4 -DK=2 -DW=3 -DJOINS=2 -DALL_COMMIT=1
secret -DN=5 -DK=3 -DW=4 -DALL_COMMIT=1
secret -DWRITES=1 -DJOINS=2 -DALL_COMMIT=1
members -DHEIRS=2
members -DJOINS=2 -DNAMED=1
members -DN=4 -DK=2 -DW=3 -DJOINS=1
members -DN=4 -DK=2 -DW=3 -DJOINS=1 -DNAMED=1 -DLIAR=4 -DSTAY=1
members -DN=5 -DK=3 -DW=4
members -DN=5 -DK=3 -DW=4 -DJOINS=1 -DNAMED=1
members -DN=5 -DK=3 -DW=4 -DHEIRS=2 -DNAMED=1
members -DN=5 -DK=3 -DW=4 -DJOINS=1 -DNAMED=1 -DLIAR=0
members -DN=5 -DK=3 -DW=4 -DJOINS=1 -DNAMED=1 -DLIAR=4
members -DN=5 -DK=3 -DW=4 -DJOINS=1 -DNAMED=1 -DLIAR=5
liar -DN=5 -DK=3 -DW=4
outcome -DRECORDS=6
group -DN=4 -DW=3
checks -DOTHERS=6
update -DCOPIES=5
forks -DN=4 -DK=2 -DW=3
forks -DN=5 -DK=3 -DW=4 -DSPARES=1 -DDISKS=3
forks -DN=5 -DK=2 -DW=4
pulls -DN=4 -DK=2 -DRECORDS=2
pulls -DN=5 -DK=3 -DRECORDS=2
unseen -DSUCCESSOR=1
unseen -DN=4 -DK=2 -DLIAR=2
e2e_read -DN=4 -DK=2 -DW=3 -DJOINS=1 -DHEIRS=1 -DLIAR=4
e2e_read -DN=5 -DK=3 -DW=4 -DJOINS=1 -DHEIRS=1
e2e_read -DN=5 -DK=3 -DW=4 -DJOINS=1 -DHEIRS=1 -DLIAR=2
e2e_read -DN=7 -DK=3 -DW=5 -DLIAR=2
e2e_write -DN=5 -DK=3 -DW=4'

# search MODEL DEFINITIONS... prints a line, and the steps to a fault that should not be there.
search() {
	local dir want=holds got=unknown flags=-O0 # most searches take less time than the compiler
	[[ $* != *BUG* ]] || want=found flags='-O0 -DBFS'
	[[ $want = found ]] || grep -qxF -e "$*" <<<"$small" || flags=-O2
	dir=$(mktemp -d)
	trap "rm -rf $dir" EXIT
	cp model.h "$1.pml" "$dir"
	cd "$dir"
	run "$flags" "$@"
	# A search that met the limit of depth or memory proves nothing, and an index out of range is a fault of the model.
	if grep -q 'errors: 0' log && ! grep -q 'not completed\|too small\|MEMLIM\|out of memory' log; then
		got=holds
	elif grep -q '^pan:1: \(assertion violated\|invalid end state\)' log && ! grep -q 'invalid array index' log; then
		got=found
	fi
	local missed=
	[ $got != holds ] || missed=$(comm -23 <(sed -n 's/.*"witness %d.n", *\([0-9]*\).*/\1/p' pan.m | sort -u) <(sed -n 's/^witness //p' log | sort -u))
	[ -z "$missed" ] || got=vacuous
	local name=$*
	printf '%-7s %-60s %9d states\n' $got "${name//-D/}" "$(awk '/states, stored/ { print $1 }' log)"
	[ $got != $want ] || [ "${STEPS-}" ] || return 0
	case $got in
	vacuous) for line in $missed; do echo "    the witness in $1.pml:$line is never reached"; done ;;
	unknown) sed 's/^/    /' log ;;
	found) # breadth first: then the steps are few
		run '-O1 -DBFS' "$@" -DSTEPS
		spin -t -T "${@:2}" -DSTEPS "$1.pml" | sed '/^spin: trail ends/,$d; s/^/    /'
		;;
	esac
	[ $got = $want ]
}
run() {
	spin -a "${@:3}" "$2.pml"
	sed -i '/#error cannot use BFS on .* hidden/d' pan.h # here no hidden variable outlives its step
	gcc $1 -w -DSAFETY -DNOREDUCE -DMEMLIM=4000 -o pan pan.c
	./pan -m10000 -w$([ "$1" = -O2 ] && echo 24 || echo 20) >log
}

mistakes=$(grep '^#define [A-Z][a-z][A-Za-z]* ' -- *.pml | sed 's/.pml:#define \([A-Za-z]*\) .*/ -DBUG=\1/')
all() { printf '%s\n' "$@" "$mistakes" | xargs -d '\n' -n 1 -P "$(nproc)" "$PWD/run.sh"; }

case ${1-} in
'') all "$large" "$small" ;;
small) all "$small" ;;
[a-z]*) search $1 ;;
*)
	one=$(grep "=$1\$" <<<"$mistakes") || { echo "no model has the mistake $1" >&2 && exit 2; }
	STEPS=1 search $one
	;;
esac
