# Installs what harness.mjs and the checks of the console need. Source it from the root of the repository.
. tests/kit/once.sh
tools=$PWD/.build
# shellcheck disable=SC2046
once ui npm install --silent --no-audit --no-fund --prefix "$tools/ui" $(tests/kit/pinned.sh npm playwright-core typescript prettier axe-core dotenv)
tools=$tools/ui

# use_readers installs the programs that read the console's downloads back. Only systemd comes from the machine.
use_readers() {
	tools=$PWD/.build
	# shellcheck disable=SC2046
	once ui-python python3 -m pip install --quiet --no-compile --target "$tools/ui-python" $(tests/kit/pinned.sh pip python-dotenv pyyaml)
	once ui-docker micromamba create --quiet --yes --prefix "$tools/ui-docker" -c conda-forge "$(tests/kit/pinned.sh conda docker-cli)"
	tools=$tools/ui
}

# use_chromium exports the path of the browser as CHROMIUM.
use_chromium() {
	if ! command -v "${CHROMIUM:=chromium}" >/dev/null; then
		apt-get update -qq
		apt-get install -qq -y --no-install-recommends chromium fonts-inter fonts-dejavu-core
	fi
	CHROMIUM=$(command -v "$CHROMIUM")
	export CHROMIUM
}
