#!/bin/sh
# Prints the TMPDIR of `make test`, `make test-suites` and `make sim`. That is a folder in memory if possible, where a
# sync costs nothing. The go command runs programs from there, so a /dev/shm that is noexec will not do.
# The long forms stay on the disk, and a TMPDIR of the caller is kept.
set -eu

# The name is the same in each run, because go test caches a result only for the same TMPDIR.
dir=/dev/shm/test-$(id -u)
needed_kib=$((4 << 20))

memory_will_do() {
	[ -w /dev/shm ] || return 1
	if grep -q ' /dev/shm .*noexec' /proc/mounts; then
		return 1
	fi
	free_kib=$(df -Pk /dev/shm | awk 'NR == 2 { print $4 }')
	available_kib=$(awk '/^MemAvailable:/ { print $2 }' /proc/meminfo)
	[ "$free_kib" -ge $needed_kib ] || return 1
	[ "$available_kib" -ge $((2 * needed_kib)) ] || return 1
	mkdir -p -m 755 "$dir" || return 1
	# Another user may have taken the name.
	[ ! -L "$dir" ] && [ -O "$dir" ]
}

if [ -z "${TMPDIR-}${DSV_TEST_LONG-}" ] && memory_will_do; then
	echo "$dir"
else
	echo "${TMPDIR:-/tmp}"
fi
