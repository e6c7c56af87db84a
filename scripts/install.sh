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
env=
for word; do
    case $word:$env in
    --portable:*) kernels=all ;;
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
# Without these, the build would take the compilers that Python was built with.
export CC="${CC:-cc}" CXX="${CXX:-c++}"
if [ -x "$python" ]; then
    PYTHON=$python sh scripts/install-deps.sh python
else
    sh scripts/install-deps.sh python
    "${PYTHON:-python3}" -m venv "$env"
fi
"$python" -m pip --version >/dev/null 2>&1 || "$python" -m ensurepip

# Each environment keeps its build, so that the next installation compiles only what has changed.
# That needs build tools in a fixed place, whereas pip would put them into a new one each time.
build=$PWD/build/install/$(echo "$env $("$python" -V) $kernels" | cksum | cut -d ' ' -f 1)
tools=$("$python" -c 'import tomllib
print(*tomllib.load(open("pyproject.toml", "rb"))["build-system"]["requires"], sep="\n")')
if [ "$tools" != "$(cat "$build/tools.txt" 2>/dev/null)" ]; then
    rm -rf "$build"
    mkdir -p "$build"
    echo "$tools" >"$build/wanted.txt"
    "$python" -m pip install --quiet --disable-pip-version-check --target "$build/tools" \
        -r "$build/wanted.txt"
    mv "$build/wanted.txt" "$build/tools.txt"
fi

echo "Compiling Tessera for $env. The first time, this takes a few minutes."
PYTHONPATH=$build/tools "$python" -m pip install --disable-pip-version-check --no-build-isolation \
    --config-settings "build-dir=$build/cmake" \
    --config-settings cmake.define.TESSERA_KERNELS=$kernels .

echo
echo "Tessera is installed. To try it, run:"
echo "    $python $PWD/examples/normal_mean.py"
