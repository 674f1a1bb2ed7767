#!/usr/bin/env bash
# Usage: workstation.sh STEP [ARGUMENT...]
#
# Runs on the workstation of site.sh, and calls a function of this file or of the steps.
set -Eeuo pipefail
trap 'echo "failed in ${BASH_SOURCE[0]}, line $LINENO: $BASH_COMMAND"' ERR
work=/root
cd $work
. ./within.sh
DSV_ADDR=$(echo https://vault{1..5}:8400 | tr ' ' ,)
export DSV_ADDR DSV_CA=prod/ca/ca.crt DSV_TOKEN_FILE=prod/token

# commands PAGE HEADING [N] prints the first block of commands under a heading of the manual, or the Nth. Of a block
# with output, it prints the lines with a prompt. Commands whose question a reader answers at the terminal get --yes.
commands() {
	local block asking='log (move|prune|rebuild|upgrade)|member (remove|replace)|nodes new-key|operator replace|certs (renew|authority remove)'
	block=$(awk -v heading="$2" -v wanted="${3:-1}" '
		/^ *```/ {
			fenced = !fenced
			inside = fenced && here && /(sh|console)$/ && ++n == wanted
			prompted = /console$/
			next
		}
		!fenced && sub(/^#+ /, "") { here = $0 == heading }
		inside && (!prompted || sub(/^ *\$ /, ""))' "docs/$1" | sed -E "s/dsvctl ($asking)/& --yes/")
	echo "${block:?$1 has no such commands under $2}"
}

# follow PAGE HEADING [N] runs these commands. They cannot ask a question.
follow() {
	local block
	block=$(commands "$@")
	bash -exc "$block" </dev/null
}

# on HOST COMMANDS runs commands as root.
on() { ssh "$1" sudo sh -e <<<"$2"; }

# refused TEXT COMMAND... expects the command to fail, and to say the text.
refused() {
	if "${@:2}" >refusal 2>&1; then
		echo "not refused: ${*:2}"
		return 1
	fi
	grep -F -- "$1" refusal || { cat refusal && return 1; }
}

# interrupt TEXT COMMAND... kills the command and all that it has started, when it has printed the text.
interrupt() {
	local output line
	exec {output}< <(
		set -m # The command gets a process group of its own.
		"${@:2}" </dev/null &
		echo $! >interrupted
		wait
	)
	while read -r -u "$output" line; do
		echo "$line"
		if [[ $line == *"$1"* ]]; then
			kill -KILL -- "-$(cat interrupted)"
			return
		fi
	done
	return 1
}

# start_load writes and reads in a new namespace until stop_load. A folder of that name has the files of the program load.
start_load() {
	local name=load$EPOCHSECONDS
	mkdir "$name"
	ln -sfn "$name" running
	(./load "$name" || touch "$name/broken") >"$name/log" 2>&1 </dev/null &
	settle
}

stop_load() {
	touch running/stop
	within 120 test -e running/stopped
}

# abandon_load stops a load whose writes may be lost, and leaves it out of all checks.
abandon_load() {
	touch running/stop
	mv running/log running/abandoned
}

# check_loads reads every version that the loads have written, and compares it with their ledgers. All must have stopped.
check_loads() {
	local log name
	for log in load*/log; do
		name=${log%/log}
		rm -f "$name/held"
		touch "$name/check"
		within 600 test -e "$name/held" -o -e "$name/broken"
		cat "$log"
		[ -e "$name/held" ]
	done
	[ "$(dsvctl secret get -n team/app GREETING)" = hello ]
}

# await_write waits until the load gets a new write through.
await_write() {
	rm -f running/acknowledged
	within 120 test -e running/acknowledged
}

# settle waits until the cluster is healthy, and takes writes.
settle() {
	within 300 dsvctl status
	await_write
}

. ./steps.sh
"$@"
