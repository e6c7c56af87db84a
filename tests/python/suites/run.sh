#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the tests of other projects on the installed package; further arguments go to pytest. They are
# not in this tree: Dask's come with `pip install dask scipy sparse pytest-mock`, and
# data-apis/array-api-tests is a checkout with its submodule and its requirements.
#
#   run.sh dask
#   run.sh array-api CHECKOUT [--max-examples N]

set -eu

here=$(cd "$(dirname "$0")" && pwd)

case ${1:-} in
dask)
    shift
    cd "$(python3 -c 'import dask; print(dask.__path__[0])')/.."
    for name in array_core array_function atop creation dispatch fft gufunc linalg map_blocks masked \
        overlap percentiles random rechunk reductions reshape routines shuffle slicing sparse stats \
        svg ufunc wrap; do
        set -- "$@" "dask/array/tests/test_$name.py"
    done
    PYTHONPATH=$here${PYTHONPATH:+:$PYTHONPATH} python3 -m tessera -m pytest -q -c /dev/null \
        --rootdir . --noconftest -p dask_kinds -p no:cacheprovider -W ignore --tb=line -rN "$@"
    ;;
array-api)
    cd "${2:?where is the checkout?}"
    shift 2
    ARRAY_API_TESTS_MODULE=tessera.array_api python3 -m pytest -q --disable-deadline \
        --hypothesis-derandomize -W ignore array_api_tests "$@"
    ;;
*)
    echo "usage: run.sh dask | run.sh array-api CHECKOUT" >&2
    exit 2
    ;;
esac
