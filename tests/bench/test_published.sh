#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The pages agree with bench/results, and scripts/bench-tables.sh publishes new rows correctly.

command -v python3 >/dev/null || exit 77
exec python3 -B "${TESSERA_SOURCE:?}/tests/bench/published.py"
