#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the Python tests on the package of a build tree. Further arguments go to pytest, which runs
# in this folder:
#
#   run.sh [--isolated] [--bare] [--newest | --free-threaded | --cloud] [--direct]
#          [--collections | --programs] BUILD-DIRECTORY [ARGUMENT]...
#
# The tests run in Dask mode, as under python -m tessera, and those with the mark `direct` are left
# out. With --direct, they run in plain Python, where `import dask` loads the real Dask.
#
# With --bare, the environment lacks Dask, flox and bottleneck. The next two options select an
# environment of scripts/python-releases.sh. If the tree was built with a sanitizer, its runtime is
# loaded into Python. --cloud selects the environment of scripts/cloud-servers.sh. --isolated, which
# must come first, runs the tests in a network namespace that has only loopback. --collections runs
# suites/dask_collections.py instead of pytest, and --programs the package random_programs.

set -eu

if [ "$1" = --isolated ]; then
    shift
    user=$([ "$(id -u)" = 0 ] || echo --map-root-user)
    unshare --net ${user:+"$user"} ip link set lo up 2>/dev/null || exit 77
    exec unshare --net ${user:+"$user"} sh -c 'ip link set lo up && exec sh "$@"' sh "$0" "$@"
fi
bare=
env=python-env
direct=
program=
while :; do
    case $1 in
    --bare) bare=yes ;;
    --newest | --free-threaded | --cloud) env=python-${1#--} ;;
    --direct) direct=$1 ;;
    --collections) program=suites/dask_collections.py ;;
    --programs) program="-m random_programs" ;;
    *) break ;;
    esac
    shift
done
build=$(cd "$1" && pwd)
shift
source=$(cd "$(dirname "$0")/../.." && pwd)
python=$source/build/$env/bin/python
[ -x "$python" ] || exit 77
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

site=$build/site/$env
"$python" "$source/tests/python/unpack.py" "$build" "$site"
if [ -n "$bare" ]; then
    "$python" -m venv --without-pip "$room/env"
    packages=$(echo "$room"/env/lib/python3*/site-packages)
    ln -s "$source/build/$env"/lib/python3*/site-packages/* "$packages"
    (cd "$packages" && rm -f dask* distributed* flox* [Bb]ottleneck*)
    python=$room/env/bin/python
    "$python" -c 'from importlib.util import find_spec
assert not any(map(find_spec, ["dask", "flox", "bottleneck"]))'
fi
export PYTHONPATH="$site" PYTHONDONTWRITEBYTECODE=1 TESSERA_BIN="$build/bin"
# The libraries that give the expected values are quickest so on small arrays. NumPy's threads would
# spin while other tests use the cores. Tessera reads neither variable.
export OPENBLAS_NUM_THREADS=1 NUMBA_OPT=0

# The runtime has to be the first library of the process, and has to find that of C++ for packages
# that throw. Python leaks by design, and its own allocator would hide errors.
runtime=$(ldd "$build"/lib/_core.*so | awk '/libasan/ { print $3 }')
if [ -n "$runtime" ]; then
    export LD_PRELOAD="$runtime libstdc++.so.6" PYTHONMALLOC=malloc TESSERA_SANITIZED=address
    export ASAN_OPTIONS=handle_sigbus=0:detect_leaks=0:allocator_may_return_null=1
    set -- --capture=sys "$@" # so that the report of a crash is seen
fi
cd "$source/tests/python"
if [ -n "$program" ]; then
    # shellcheck disable=SC2086
    "$python" $program "$@"
    exit
fi
"$python" -m pytest -q -m "" ${direct:+"$direct"} "$@"
