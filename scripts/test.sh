#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs what the tests need, builds everything with warnings as errors, and runs tests.
#
#   sh scripts/test.sh [--all] [CTEST-ARGUMENT]...
#
# By default, it builds the kernels for this processor only, and runs the quick tier, which has tests
# of every component (tests/quick.cmake). With --all, it builds all kernels and runs all tests, except
# for the slow ones of `scripts/check.sh thorough`.

set -eu

case ${1:-} in
-h | --help)
    echo "usage: sh scripts/test.sh [--all] [CTEST-ARGUMENT]..."
    exit
    ;;
esac

cd "$(dirname "$0")/.."
preset=quick group="test"
if [ "${1:-}" = --all ]; then
    preset="test" group=check
    shift
fi
sh scripts/install-deps.sh "$group"
cores=$(nproc)

# The build does not need the Python packages, so they are installed meanwhile.
sh scripts/python-env.sh &
packages=$!
status=0
{ cmake --preset "$preset" && cmake --build --preset "$preset" -j "$cores"; } || status=$?
wait "$packages"
[ "$status" -eq 0 ] || exit "$status"

# Many tests wait for processes or timeouts, so more of them run at once than there are cores.
ctest --preset "$preset" -j "$((cores + 2))" "$@"
