#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Builds the documentation site from the package of a build tree. It is skipped without Doxygen:
#
#   site.sh BUILD-DIRECTORY

set -eu

source=$(cd "$(dirname "$0")/../.." && pwd)
python=$source/build/python-env/bin/python
[ -x "$python" ] && command -v doxygen >/dev/null || exit 77
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

"$python" "$source/tests/python/unpack.py" "$1" "$room"
PYTHONPATH=$room TESSERA_DOCS_PYTHON=$python sh "$source/scripts/docs.sh"
