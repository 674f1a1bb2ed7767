# Shared by .ci/run and .ci/long, which source it. Both run as root on Debian, with Go, git and make.
set -euo pipefail
cd "$(dirname "$0")/.."

# Apache Kafka needs a JDK and Maven. Other programs are installed by the targets that need them.
if ! command -v javac >/dev/null || ! command -v mvn >/dev/null; then
	apt-get update -qq
	DEBIAN_FRONTEND=noninteractive apt-get install -y -qq default-jdk-headless maven
fi

# TestPowerCutOfADisk makes its disks here: ext4 on loop devices.
STORE_LOOP_DIR=$(mktemp -d)
export STORE_LOOP_DIR
trap 'rm -rf "$STORE_LOOP_DIR"' EXIT

failed=()

# step runs a command and prints its time. The script goes on after a failure, so that one run shows all of them.
step() {
	printf '\n== %s\n' "$*"
	local from=$SECONDS
	"$@" || failed+=("$*")
	printf '== %s took %d s\n' "$*" $((SECONDS - from))
}

# finish ends the script, with status 1 if a step has failed.
finish() {
	if ((${#failed[@]} > 0)); then
		printf '\n== failed: %s' "${failed[@]}"
		printf '\n'
		exit 1
	fi
	printf '\n== all passed in %d s\n' "$SECONDS"
}
