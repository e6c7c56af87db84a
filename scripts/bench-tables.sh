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
#
# A document with the row `main-core` also renews the profile of the main job, if perf is installed
# and the program is found. TESSERA_BENCH names the program.

set -eu

top=$(cd "$(dirname "$0")/.." && pwd)
program=${TESSERA_BENCH:-$top/build/release/bin/tessera-bench}
[ -x "$program" ] || program=$top/build/test/bin/tessera-bench
BENCH_PROFILE=
if grep -qs '"main-core"' -- /dev/null "$@" && [ -x "$program" ] && command -v perf >/dev/null; then
    BENCH_PROFILE=$(sh "$top/scripts/bench-profile.sh" "$(realpath "$program")")
fi
BENCH_COMMIT=${BENCH_COMMIT:-$(git -C "$top" rev-parse --short HEAD 2>/dev/null || true)}
export BENCH_COMMIT BENCH_PROFILE
exec python3 -B "$top/bench/publish/pages.py" "$@"
