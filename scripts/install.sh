#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the Python package, and installs it together with the libraries that it needs:
#
#   sh scripts/install.sh [--portable] [ENVIRONMENT]
#
# ENVIRONMENT is the directory of a virtual or conda environment, and is created if it does not exist.
# The default is the active environment, or else .venv in the checkout.
#
# The package gets kernels only for the instruction set of this processor. Use --portable if other
# machines share the environment, as the nodes of a cluster often do.

set -eu

kernels=native
portable=
env=
for word; do
    case $word:$env in
    --portable:*) kernels=all portable=$word ;;
    [!-]*:) env=$(realpath -ms "$word") ;;
    *)
        echo "usage: sh scripts/install.sh [--portable] [ENVIRONMENT]" >&2
        exit 2
        ;;
    esac
done

cd "$(dirname "$0")/.."
env=${env:-${VIRTUAL_ENV:-${CONDA_PREFIX:-$PWD/.venv}}}
python=$env/bin/python
if [ -x "$python" ] && ! "$python" -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then
    echo "install.sh: Tessera needs Python 3.11 or later, but $env has $("$python" -V)" >&2
    exit 1
fi

. scripts/dependencies.sh
need_dependencies python sh scripts/install.sh ${portable:+"$portable"} "$env"

[ -x "$python" ] || python3 -m venv "$env"
"$python" -m pip --version >/dev/null 2>&1 || "$python" -m ensurepip
echo "Compiling Tessera for $env. The first time, this takes a few minutes."
"$python" -m pip install --disable-pip-version-check \
    --config-settings "build-dir=build/install/$kernels-{cache_tag}" \
    --config-settings cmake.define.TESSERA_KERNELS=$kernels .

echo
echo "Tessera is installed. To try it, run:"
echo "    $python $PWD/examples/normal_mean.py"
