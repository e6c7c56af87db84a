#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Publishes a run of tessera-bench: replaces bench/results/run.json with it, and writes the tables
# and the chart of README.md and docs/.
#
#   tessera-bench run all --peers --repeat 3 --json run.json
#   sh scripts/bench-tables.sh [run.json...]
#
# Several documents must be parts of one run: from one machine and day, with the same versions. If a
# row was repeated, its later measurement counts. Without documents, the published run is used.
#
# The rows of the suites `solvers`, `functions`, `workloads`, `workflows`, `jobs` and `graphs`
# replace bench/results/SUITE.json instead, so each of them can be measured alone. The summary of
# all suites is also printed.
#
# A new run also renews the profile of the main job, if perf is installed and the program is found.
# TESSERA_BENCH names the program. The tables name the commit that was measured, which is
# BENCH_COMMIT or else the current one.

set -eu

top=$(cd "$(dirname "$0")/.." && pwd)
program=${TESSERA_BENCH:-$top/build/release/bin/tessera-bench}
[ -x "$program" ] || program=$top/build/test/bin/tessera-bench
BENCH_PROFILE=
if [ $# -gt 0 ] && [ -x "$program" ] && command -v perf >/dev/null; then
    BENCH_PROFILE=$(sh "$top/scripts/bench-profile.sh" "$(realpath "$program")")
fi
BENCH_COMMIT=${BENCH_COMMIT:-$(git -C "$top" rev-parse --short HEAD 2>/dev/null || true)}
export BENCH_COMMIT BENCH_PROFILE
exec python3 "$top/scripts/bench-tables.py" "$@"
