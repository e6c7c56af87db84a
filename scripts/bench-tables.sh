#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Adds documents of tessera-bench to bench/results, writes the tables of docs/, and prints the summary.
#
#   tessera-bench run solvers expr-matmul --peers --json new.json
#   sh scripts/bench-tables.sh [new.json...] [--headlines FILE...]
#
# A document may hold any suites or rows, and replaces the earlier measurements of just those rows.
# The documents after --headlines also replace the README's figures (see bench-headlines.sh). The
# tables name the commit that was measured, which is BENCH_COMMIT or else the current one.

set -eu

top=$(cd "$(dirname "$0")/.." && pwd)
BENCH_COMMIT=${BENCH_COMMIT:-$(git -C "$top" rev-parse --short HEAD 2>/dev/null || true)}
export BENCH_COMMIT
exec python3 -B "$top/bench/publish/pages.py" "$@"
