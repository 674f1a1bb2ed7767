# Installs what harness.mjs and the checks of the console need. Source it from the root of the repository.
tools=$PWD/.build/ui
packages="playwright-core@1.66.1 typescript@7.1.2 prettier@3.10.3 axe-core@4.14.2"

if [ "$(cat "$tools/.installed" 2>/dev/null)" != "$packages" ]; then
	# shellcheck disable=SC2086
	npm install --silent --no-audit --no-fund --prefix "$tools" $packages
	echo "$packages" >"$tools/.installed"
fi

# use_chromium exports the path of the browser as CHROMIUM.
use_chromium() {
	if ! command -v "${CHROMIUM:=chromium}" >/dev/null; then
		apt-get update -qq
		apt-get install -qq -y --no-install-recommends chromium fonts-inter fonts-dejavu-core
	fi
	CHROMIUM=$(command -v "$CHROMIUM")
	export CHROMIUM
}
