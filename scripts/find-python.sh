#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Prints the path of the Python with which the environments of tests and benchmarks are made.
#
# All pins of current libraries have wheels for Python 3.13 and 3.14. The script takes one of these
# from PATH. If there is none, micromamba installs one from conda-forge into build/python-base.
# Without micromamba the result is python3. The requirements name earlier releases for 3.11 and 3.12.

set -eu

cd "$(dirname "$0")/.."
base=$PWD/build/python-base

# Few libraries have wheels for a free-threaded Python, and Debian packages ensurepip separately.
# The link of a virtual environment is resolved, because the caller may replace that environment.
print_if_current()
{
    "$1" -c 'import ensurepip, os, sys, sysconfig
if sys.version_info[:2] not in [(3, 13), (3, 14)] or sysconfig.get_config_var("Py_GIL_DISABLED"):
    sys.exit(1)
print(os.path.realpath(sys.executable))' 2>/dev/null
}

for python in python3.14 python3.13 python3 "$base/bin/python3"; do
    print_if_current "$python" && exit
done
if command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$base" --override-channels -c conda-forge python=3.14 >&2
    print_if_current "$base/bin/python3"
else
    echo "PATH has no Python 3.13 or 3.14, and no micromamba, so $(python3 -V) is used." >&2
    echo python3
fi
