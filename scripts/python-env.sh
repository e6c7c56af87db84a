#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Makes a virtual environment with the Python of .python-version, unless it is there already and its
# requirements are unchanged:
#
#   sh scripts/python-env.sh [DIRECTORY REQUIREMENTS...]
#
# The default is build/python-env, the environment of the Python tests and checks. uv installs the
# packages. It does not read pip's settings, so name another index in UV_DEFAULT_INDEX.

set -eu

cd "$(dirname "$0")/.."
[ $# -gt 0 ] || set -- build/python-env tests/python/requirements.txt docs/requirements.txt
env=$1
shift
mkdir -p "$(dirname "$env")"
exec 9>"$env.lock"
flock 9 # the tests and the checks may ask for it at the same time
if cat "$@" | cmp -s - "$env/installed.txt"; then
    exit 0
fi

# The link is resolved, because the Python on PATH may be that of the old environment.
python=$("python$(cat .python-version)" -c 'import os, sys; print(os.path.realpath(sys.executable))')
rm -rf "$env"
"$python" -m venv "$env"
"$env/bin/python" -m pip install --quiet --disable-pip-version-check uv
cat "$@" | "$env/bin/uv" pip install --quiet --system-certs --compile-bytecode \
    --python "$env/bin/python" -r -
cat "$@" >"$env/installed.txt"
