#!/bin/sh
# Checks sdk/python, and runs the tests of this folder, which include the checks of sdk/node. Arguments go to go test.
# It needs Python 3.15 with pip, Node.js 26 with npm, git and openssl.
set -eu
cd "$(dirname "$0")/../../.."
tools=$PWD/.build/sdk
python=$tools/python/bin/python
mkdir -p "$tools"
unset PYTHONDONTWRITEBYTECODE # The scenarios start many interpreters.

. tests/kit/once.sh

make_venv() {
	python3 -m venv "$tools/python"
	"$python" -m pip install --quiet --no-compile $(tests/kit/pinned.sh pip ruff mypy pytest django httpx2)
}

# The checksum tells once of a change.
once python make_venv "$(cksum <tests/kit/pins/pip.txt)"
(
	cd sdk/python
	linted='. ../../tests/bench/peer/readers'
	"$python" -m ruff check --config pyproject.toml $linted
	"$python" -m ruff format --check --config pyproject.toml $linted
	"$python" -m mypy
	"$python" -m pytest --quiet
) &
checks=$!
trap wait EXIT

# Most scenarios wait for a client's retries.
DSV_TEST_PYTHON=$python go test -vet=off -count=1 -parallel 12 -timeout 10m ./tests/interop/sdk "$@"
wait "$checks"
