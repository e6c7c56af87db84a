#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs what the tests need, builds everything with warnings as errors, and runs the tests, except
# for the slow ones of `scripts/check.sh thorough`. Further arguments go to ctest:
#
#   sh scripts/test.sh -R unit

set -eu

case ${1:-} in
-h | --help)
    echo "usage: sh scripts/test.sh [CTEST-ARGUMENT]..."
    exit
    ;;
esac

cd "$(dirname "$0")/.."
. scripts/dependencies.sh
need_dependencies test sh scripts/test.sh "$@"
cores=$(nproc)

# The build does not need the Python packages, so they are installed meanwhile.
sh scripts/python-env.sh &
packages=$!
status=0
{ cmake --preset test && cmake --build --preset test -j "$cores"; } || status=$?
wait "$packages"
[ "$status" -eq 0 ] || exit "$status"

# Many tests wait for processes or timeouts, so more of them run at once than there are cores.
ctest --preset test -j "$((cores + 2))" "$@"
