#!/bin/sh
# Installs the library outside the checkout, from a wheel and from a git URL, and runs the examples.
# It needs the variables of a cluster, and in DSV_TEST_PYTHON an interpreter with pytest and Django.
set -eu
sdk=$(cd "$(dirname "$0")/.." && pwd)
python=$DSV_TEST_PYTHON
app=$(mktemp -d)
trap 'rm -rf "$app"' EXIT
cd "$app"

# This repository has the files as they are now, committed or not.
mkdir -p repository/sdk
cp -R "$sdk" repository/sdk/python
git -C repository init --quiet
git -C repository add .
git -C repository -c user.name=test -c user.email=test@example.com commit --quiet --message library

"$python" -m pip wheel --quiet --no-deps --wheel-dir wheels "$sdk"
for package in "git+file://$app/repository#subdirectory=sdk/python" wheels/dsvault-*.whl; do
	"$python" -m venv --clear --without-pip venv
	"$python" -m pip --python venv install --quiet --no-compile "$package"
	test -e venv/lib/python*/site-packages/dsv/py.typed
	test "$(venv/bin/python "$sdk/examples/first.py")" = "[secret] hunter2"
done

cp "$sdk/examples/settings.py" "$sdk/tests/installed.py" .
test_tools=$("$python" -c 'import site; print(*site.getsitepackages())')
PYTHONPATH=$test_tools venv/bin/python -m pytest --quiet installed.py
