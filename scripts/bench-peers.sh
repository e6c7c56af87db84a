#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Installs what the comparison with other systems needs: Open MPI and Redis from Debian 12, and the
# newest releases of bench/peer/requirements.txt from PyPI into build/bench-env. Then
#
#   build/release/bin/tessera-bench run all --peers
#
# `sh scripts/bench-peers.sh workflows` instead installs the pinned libraries of the suite
# `workflows` into build/workflow-env. With `jobs`, it makes build/job-env. Each environment is made
# anew, by scripts/python-env.sh.
#
# An installed tessera-bench is told of them by TESSERA_BENCH_PYTHON=$PWD/build/bench-env/bin/python.
# The Redis that a bench needs it starts itself, on a socket of its own.

set -eu

cd "$(dirname "$0")/.."
case ${1:-} in
"")
    env=build/bench-env requirements=requirements.txt
    sh scripts/install-deps.sh bench
    ;;
workflows | jobs)
    env=build/${1%s}-env requirements=requirements-$1.txt
    ;;
*)
    echo "usage: sh scripts/bench-peers.sh [workflows | jobs]" >&2
    exit 2
    ;;
esac
rm -rf "$env"
sh scripts/python-env.sh "$env" "bench/peer/$requirements"
"$env/bin/python" bench/peer/versions.py
