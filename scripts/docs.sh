#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the documentation site into build/docs/html. A warning or a broken link is an error.
#
#   sh scripts/docs.sh
#
# The Python reference is read from the installed package, so the script installs this checkout and
# docs/requirements.txt into build/docs/env. To skip that, set TESSERA_DOCS_PYTHON to an interpreter
# that already has both.

set -eu

if [ $# -gt 0 ]; then
    echo "usage: sh scripts/docs.sh" >&2
    exit 2
fi

cd "$(dirname "$0")/.."
out=$PWD/build/docs
python=${TESSERA_DOCS_PYTHON:-$out/env/bin/python}

if [ -z "${TESSERA_DOCS_PYTHON:-}" ]; then
    sh scripts/install-deps.sh docs
    [ -x "$python" ] || python3 -m venv "$out/env"
    "$python" -m pip install -q -r docs/requirements.txt .
fi
if ! command -v doxygen >/dev/null; then
    echo "docs.sh: doxygen is not installed; on Debian, run: sh scripts/install-deps.sh docs" >&2
    exit 1
fi

rm -rf "$out/source" "$out/xml" "$out/doctrees" "$out/html"
mkdir -p "$out"
export PYTHONDONTWRITEBYTECODE=1
doxygen docs/site/Doxyfile
"$python" docs/site/stage.py "$out/source"
"$python" -m sphinx -q --fail-on-warning -c docs/site -d "$out/doctrees" "$out/source" "$out/html"
echo "The site is in build/docs/html; open index.html."
