#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Writes docs/reference/operations.md from the headers, the tables, and what the library of a build
# tree does. The tree and the environment are those of scripts/test.sh:
#
#   sh scripts/operations.sh [BUILD-DIRECTORY]

set -eu

cd "$(dirname "$0")/.."
python=build/python-env/bin/python
room=$(mktemp -d)
trap 'rm -rf "$room"' EXIT

"$python" tests/python/unpack.py "${1:-$PWD/build/test}" "$room"
PYTHONPATH=$room "$python" -B scripts/operations/page.py
