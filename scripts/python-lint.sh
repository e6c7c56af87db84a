#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# ruff over all Python of the project, its format where that is held to, and mypy over the package.

set -eu

cd "$(dirname "$0")/.."
sh scripts/python-env.sh
bin=build/python-env/bin
"$bin/ruff" check .
"$bin/ruff" format --check python tests/python tests/nfs
"$bin/mypy" --python-executable "$bin/python"
