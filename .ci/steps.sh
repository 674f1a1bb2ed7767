# Shared by .ci/run and .ci/long, which source it, declare their steps, and call main.
#
#   .ci/run                all steps, in order
#   .ci/run --list         the name and the command of each step
#   .ci/run lint 'drill-*' the steps with these names; * matches any text
#
# Both run as root on Debian, with Go, git, make and micromamba. They install the other programs that they need.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/kit/once.sh

names=()
declare -A commands in_background
# Debian's packages by a program of theirs. A suite that has a script of its own installs the rest there.
declare -A packages=(
	[curl]=curl
	[gcc]='gcc libc6-dev' # for the race detector
	[mkfs.ext4]=e2fsprogs
	[mvn]=maven
	[ssh]=openssh-client
	[systemd-sysusers]=systemd
	[vim]=vim
	[zsh]=zsh
)

# step NAME COMMAND declares a step. The command is one line for bash.
step() {
	names+=("$1")
	commands[$1]=$2
}

# background_step declares a step that only computes. It runs beside the later steps at the lowest priority, and so
# uses the time in which they wait for servers. Its output comes at the end.
background_step() {
	step "$@"
	in_background[$1]=1
}

has() { command -v "$1" >/dev/null; }

install_programs() {
	local program missing=() unpacked=$PWD/.build/prometheus
	export PATH=$PATH:/usr/sbin:$unpacked/usr/bin
	for program in "${!packages[@]}"; do
		# shellcheck disable=SC2206
		has "$program" || missing+=(${packages[$program]})
	done
	if ((${#missing[@]} == 0)) && has promtool; then
		return
	fi
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-upgrade "${missing[@]}" >/dev/null
	has promtool || unpack_prometheus "$unpacked"
}

# is_at_least PROGRAM VERSION reports whether a program is installed, in that version or a later one.
is_at_least() {
	local found
	has "$1" || return 1
	found=$("$1" --version | grep -m 1 -oE '[0-9]+([.][0-9]+)*')
	printf '%s\n' "$2" "$found" | sort --check=quiet --version-sort
}

# install_language PROGRAM VERSION PACKAGE takes a language from conda-forge if the machine has only an older one.
install_language() {
	local tools=$PWD/.build/languages
	is_at_least "$1" "$2" && return
	once "$3" micromamba create --quiet --yes --prefix "$tools/$3" -c conda-forge "$(tests/kit/pinned.sh conda "$3")"
	export PATH=$tools/$3/bin:$PATH
}

install_languages() {
	local jdk_authorities=.build/languages/openjdk/lib/jvm/lib/security/cacerts system_authorities=/etc/ssl/certs/java/cacerts
	install_language javac 25 openjdk
	install_language node 26 nodejs
	install_language python3 3.15 python
	# That JDK must trust what the machine trusts, or Maven could not reach a private mirror.
	if [ -e "$jdk_authorities" ] && [ -e "$system_authorities" ]; then
		ln -sf "$system_authorities" "$jdk_authorities"
	fi
}

# unpack_prometheus does not install the package, because that would start a server.
unpack_prometheus() (
	mkdir -p "$1"
	cd "$1"
	wanted=(prometheus)
	if apt-cache show promtool 2>/dev/null | grep '^Package:' >/dev/null; then # Newer releases of Debian have split it off.
		wanted+=(promtool)
	fi
	apt-get -qq -o APT::Sandbox::User=root download "${wanted[@]}"
	for file in *.deb; do
		dpkg -x "$file" .
		rm "$file"
	done
)

# matching prints the steps whose names match a pattern, and fails if there is none.
matching() {
	local name found=
	for name in "${names[@]}"; do
		# shellcheck disable=SC2053
		if [[ $name == $1 ]]; then
			echo "$name"
			found=1
		fi
	done
	if [ -z "$found" ]; then
		echo "$0: there is no step $1. $0 --list shows all steps." >&2
		return 2
	fi
}

# run_step NAME NICENESS runs a step, prints its time, and returns its status.
run_step() {
	local from=$SECONDS status=0
	printf '\n== %s: %s\n' "$1" "${commands[$1]}"
	nice -n "$2" bash -c "${commands[$1]}" || status=$?
	printf '== %s took %d s\n' "$1" $((SECONDS - from))
	return "$status"
}

# run_steps goes on after a failure, so that one run shows all of them. It keeps output in the folder $scratch.
run_steps() {
	local name failed=()
	local -A pids=()
	for name in "$@"; do
		if [ -n "${in_background[$name]-}" ]; then
			run_step "$name" 19 >"$scratch/$name.log" 2>&1 &
			pids[$name]=$!
		else
			run_step "$name" 0 || failed+=("$name")
		fi
	done
	for name in "${!pids[@]}"; do
		wait "${pids[$name]}" || failed+=("$name")
		cat "$scratch/$name.log"
	done
	if ((${#failed[@]} > 0)); then
		printf '\n== failed: %s\n' "${failed[*]}"
		return 1
	fi
	printf '\n== all passed in %d s\n' "$SECONDS"
}

main() {
	local name pattern chosen=
	if [ "$*" = --list ]; then
		for name in "${names[@]}"; do
			printf '%-20s %s\n' "$name" "${commands[$name]}"
		done
		return
	fi
	for pattern in "${@:-*}"; do
		chosen+=" $(matching "$pattern")"
	done
	install_programs
	install_languages

	export DSV_TEST_STRICT=1 # A test that lacks a program fails: see tests/kit/need.
	export AWS_EC2_METADATA_DISABLED=true
	# TestPowerCutOfADisk makes its disks here: ext4 on loop devices.
	STORE_LOOP_DIR=$(mktemp -d)
	export STORE_LOOP_DIR
	scratch=$(mktemp -d)
	trap 'rm -rf "$STORE_LOOP_DIR" "$scratch"' EXIT
	# Steps that start together would each patch Badger, in one folder.
	third_party/badger.sh >/dev/null
	# shellcheck disable=SC2086
	run_steps $chosen
}
