#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A peer that is too slow is dropped for one row, and the check of results sees misplaced elements.

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"

cd "$room"
"$bin/tessera-bench" list | grep -q '^expressions:' || exit 77

# In place of Python: Dask never finishes `a + b`, and NumPy lacks it.
cat >python <<'END'
#!/bin/sh
[ $# -eq 4 ] || exit 0
echo ready
while read -r source; do
    case "$2 $source" in
    "dask a + b") echo "slow more than 20 s" && sleep 600 ;;
    "numpy a + b") echo "absent no such function" ;;
    *) echo 0.5 ;;
    esac
done
END
chmod +x python
runs 0 env TESSERA_BENCH_PYTHON="$room/python" "$bin/tessera-bench" run expr-add expr-power \
    --peers --json run.json
says "slow: more than 20 s"
says "absent: no such function"
says "of their targets 2 met, 0 missed"
says "measured with Tessera"
grep -q '"core": true' run.json || fail "core rows are not marked"

# These rows share their processes, so they have no peak memory.
runs 0 "$bin/tessera-bench" report run.json --html run.html --csv run.csv --baseline run.json
says "0 regressions"
grep -q 'expr-power,peer,numpy,measured,.*,0.5,,1' run.csv || fail "$(cat run.csv)"
if grep 'peak 0' run.html; then
    fail "the page shows a peak that was not measured"
fi

# These two rows have different first rivals, so the second must not inherit that process.
runs 0 env TESSERA_BENCH_PYTHON="$room/python" "$bin/tessera-bench" run columns-to-rows gram \
    --quick --peers --json mixed.json
runs 0 "$bin/tessera-bench" report mixed.json --csv mixed.csv
grep -q 'gram,peer,dask-distributed,measured,.*,0.5,,1' mixed.csv || fail "$(cat mixed.csv)"

# A row fails unless Tessera's notes confirm the paths that it requires.
cat >noting <<'END'
#!/bin/sh
[ $# -eq 4 ] || exit 0
echo ready
while read -r source; do echo "0.5 $NOTES"; done
END
chmod +x noting
with_notes()
{
    runs "$1" env TESSERA_BENCH_PYTHON="$room/noting" NOTES="$3" "$bin/tessera-bench" run "$2"
    [ "$1" -eq 0 ] || says "wrong path"
}
with_notes 0 python-chain "translated=5 called=0"
with_notes 1 python-chain "translated=4 called=1"
with_notes 0 expr-blocks-chain-called "translated=0 called=5"
with_notes 1 expr-blocks-chain-called "translated=5 called=0"
with_notes 0 xarray-mean "python-sources=0"
with_notes 1 xarray-mean "python-sources=1"
with_notes 1 xarray-mean "first=1s"

# The workflows and the jobs run only by name, and say which packages they lack.
for rows in 'workflow-*' 'job-*'; do
    runs 2 env TESSERA_BENCH_PYTHON="$room/python" "$bin/tessera-bench" run all --only "$rows"
    says "none of the chosen benches matches"
done
printf '#!/bin/sh\nexec python3 -B -S "$@"\n' >bare
chmod +x bare
runs 0 env TESSERA_BENCH_PYTHON="$room/bare" "$bin/tessera-bench" run workflows
says "requirements-workflows.txt is not installed: anndata, dask,"
says "xskillscore, zarr"
runs 0 env TESSERA_BENCH_PYTHON="$room/bare" "$bin/tessera-bench" run jobs
says "requirements-jobs.txt is not installed: "

# Each job has its program.
for job in $("$bin/tessera-bench" list | sed -n 's/^  job-[^ ]* *\([^ ]*\) on .*/\1/p' | tr - _ |
    sed -E 's,^(bucket|field|loop|script)_,\1/,'); do
    [ -f "$TESSERA_SOURCE/bench/peer/file_programs/$job.py" ] || fail "$job has no program"
done

python=$TESSERA_SOURCE/build/python-env/bin/python
[ -x "$python" ] || python=python3
"$python" -c 'import numpy' 2>/dev/null || exit 77
PYTHONPATH=$TESSERA_SOURCE/bench/peer "$python" -B - <<'END' || fail "assert_same is wrong"
import numpy as np
from peer import assert_same

for dtype in ("f8", "f4", "c16", "i8"):
    x = (1000 * np.random.default_rng(0).random((300, 300))).astype(dtype)
    assert_same(x.copy(), x)
    swapped = x.copy()
    swapped[-1, -2:] = x[-1, :-3:-1]
    for wrong in (swapped, x.T, x[::-1], np.roll(x, 1, 1), x.ravel()):
        try:
            assert_same(wrong, x)
        except ValueError:
            continue
        raise AssertionError(f"a permutation of {dtype} was accepted")
END

if "$python" -c 'from importlib.util import find_spec as f; exit(not (f("netCDF4") and f("zarr")))'; then
    PYTHONPATH=$TESSERA_SOURCE/bench/peer "$python" -B "$TESSERA_SOURCE/tests/bench/outputs.py" ||
        fail "the files of jobs are compared wrongly"
fi
