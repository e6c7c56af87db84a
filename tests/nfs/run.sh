#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the package of a build tree on three hosts that share NFS 3 and 4.2 (scripts/nfs-hosts.sh).
# It needs root and the baseline kernels, which a native build lacks. It takes all scenarios of this
# folder unless some are named:
#
#   run.sh [-t SECONDS] BUILD-DIRECTORY [SCENARIO]...

set -eu

here=$(cd "$(dirname "$0")" && pwd)
if [ "$1" = --on-host ]; then
    shift
    failed=
    for scenario in "$@"; do
        echo "== $scenario, at $(date +%T)"
        case $scenario in
        *.py) python "$scenario" ;;
        *) sh "$scenario" ;;
        esac || failed="$failed $scenario"
    done
    echo "nfs: ${failed:+FAILED:}${failed:-ok}"
    [ -z "$failed" ]
    exit
fi

seconds=3600
if [ "$1" = -t ]; then
    seconds=$2
    shift 2
fi
build=$(cd "$1" && pwd)
shift
source=$(cd "$here/../.." && pwd)
environment=$(cd "$source/build/python-env" && pwd -P)
python=$environment/bin/python
prefix=$("$python" -c 'import sys; print(sys.base_prefix)')

# The hosts cache what they read, so they get a copy that no build changes meanwhile.
site=$(mktemp -d -p "$build")
trap 'rm -rf "$site"' EXIT
"$python" "$source/tests/python/unpack.py" "$build" "$site"
programs=$(dirname "$(find "$site" -name tessera-worker)")

cd "$here"
if [ $# -eq 0 ]; then
    for file in *.py *.sh; do
        case $file in
        hosts.py | run.sh) ;;
        *) set -- "$@" "$file" ;;
        esac
    done
fi
PATH=$programs:$environment/bin:/usr/bin:/bin:/usr/sbin:/sbin sh "$source/scripts/nfs-hosts.sh" \
    -t "$seconds" -m 1500 -s "$environment" -s "$prefix" -s "$site" -s "$source/tests/python" \
    -e "PYTHONPATH=$site" -e PYTHONDONTWRITEBYTECODE=1 -e OPENBLAS_NUM_THREADS=1 \
    -e "TESSERA_BIN=$programs" -e "TESSERA_PYTHON=$python" sh run.sh --on-host "$@"
