# Shared by the suites in shell. $work is the suite's folder.

# within SECONDS COMMAND... repeats a command until it succeeds.
within() {
	local end=$((SECONDS + $1))
	shift
	[ -e "$work/last" ] || install -m 0600 /dev/null "$work/last" # dsvctl writes no secret where others can read it.
	until "$@" >"$work/last" 2>&1; do
		[ $SECONDS -lt $end ] || { echo "failed: $*"; cat "$work/last"; return 1; }
		sleep 1
	done
}
