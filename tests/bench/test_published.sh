#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# One run is published, and scripts/bench-tables.sh makes the right tables of a run's parts.

command -v python3 >/dev/null || exit 77
exec python3 -B "${TESSERA_SOURCE:?}/tests/bench/published.py"
