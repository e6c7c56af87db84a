#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Measures the README's figures, and writes bench/results/headlines, the README's table,
# and the tables of docs/. Use an idle machine. The script takes about eleven minutes on two cores.
#
#   sh scripts/bench-headlines.sh [--quick] [BUILD]
#
# It installs the peers if they are missing, and builds Tessera in build/bench. BUILD names an
# existing build with the Python package, such as build/test, which is used as it is. With --quick,
# the rows run once at a tiny size, and nothing is published.

set -eu

options="--repeat 5"
if [ "${1:-}" = --quick ]; then
    options="--quick --repeat 1"
    shift
elif [ -n "${OPENBLAS_CORETYPE:-}" ]; then
    echo "bench-headlines.sh: unset OPENBLAS_CORETYPE, which can slow the peers but not Tessera's kernels" >&2
    exit 2
fi
build=${1:+$(realpath -- "$1")}
if [ $# -gt 1 ] || { [ -n "$build" ] && [ ! -x "$build/bin/tessera-bench" ]; }; then
    echo "usage: sh scripts/bench-headlines.sh [--quick] [BUILD], where BUILD has bin/tessera-bench" >&2
    exit 2
fi

cd "$(dirname "$0")/.."
BENCH_COMMIT=${BENCH_COMMIT:-$(git rev-parse --short HEAD 2>/dev/null || true)}
export BENCH_COMMIT
cmp -s bench/peer/requirements.txt build/bench-env/installed.txt || sh scripts/bench-peers.sh
cmp -s bench/peer/requirements-jobs.txt build/job-env/installed.txt || sh scripts/bench-peers.sh jobs
if [ -z "$build" ]; then
    build=build/bench
    cmake --preset native -B "$build" -DTESSERA_PYTHON=ON -DTESSERA_BENCH=ON
    cmake --build "$build" -j "$(nproc)"
fi

rows=$(python3 -B bench/publish/headlines.py)
out=build/headlines
mkdir -p "$out"

# Takes an environment, a name for the document, and the rows.
measure()
{
    # The rows and the options are lists of words.
    # shellcheck disable=SC2086
    TESSERA_BENCH_PYTHON=$PWD/build/$1/bin/python "$build/bin/tessera-bench" run $3 $options \
        --peers --seconds 3600 --timeout 600 --json "$out/$2.json"
    if grep '"why"' "$out/$2.json" >&2; then
        echo "bench-headlines.sh: a contestant did not finish; see $out/$2.json" >&2
        exit 1
    fi
}

measure bench-env arrays "$(echo "$rows" | grep -v '^job-')"
measure job-env jobs "$(echo "$rows" | grep '^job-')"
case $options in
--quick*) echo "All rows ran. Nothing was published." ;;
*) sh scripts/bench-tables.sh --headlines "$out/arrays.json" "$out/jobs.json" ;;
esac
