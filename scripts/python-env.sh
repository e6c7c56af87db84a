#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Makes build/python-env, the environment of the Python tests and checks, with the packages that
# tests/python/requirements.txt and docs/requirements.txt name, and the Python of
# scripts/find-python.sh. Does nothing if it is there already.

set -eu

cd "$(dirname "$0")/.."
env=build/python-env
mkdir -p build
exec 9>"$env.lock"
if command -v flock >/dev/null; then
    flock 9 # the tests and the checks may ask for it at the same time
fi
wanted=$(cat tests/python/requirements.txt docs/requirements.txt)
if [ "$wanted" = "$(cat "$env/installed.txt" 2>/dev/null)" ]; then
    exit 0
fi
sh scripts/install-deps.sh python
python=$(sh scripts/find-python.sh)
rm -rf "$env"
"$python" -m venv "$env"
"$env/bin/python" -m pip install --quiet --disable-pip-version-check \
    -r tests/python/requirements.txt -r docs/requirements.txt
echo "$wanted" >"$env/installed.txt"
