# SPDX-License-Identifier: Apache-2.0
"""`python -m tessera --report` divides the elapsed time, and names the lines of slow paths."""

import re
import subprocess
import sys
import time

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE
from tessera import _core
from tessera._timing import text
from tessera._timing.ledger import Account, Kind, Ledger, Site
from tessera._timing.stacks import account_of

pytestmark = pytest.mark.usefixtures("untranslated")

PROGRAM = """import dask, dask.array as da, numpy as np
x = da.arange(12, chunks=3)
mapped = x.map_blocks(lambda block: block + 1)
calls = [dask.delayed(lambda i: i)(i) for i in range(3)]
graph = da.Array({("g", i): (np.ones, 2) for i in range(5)}, "g", ((2,) * 5,), float)
objects = da.from_array(np.array(["a", "b"], object), 1) * 2
later = x[x > 4].map_blocks(lambda block: -block)
size = len(x[x > 2])
dask.compute(mapped, calls, graph, objects, later)
print(size, x.compute_chunk_sizes().sum().compute())
"""


def run(folder, *words):
    command = [sys.executable, "-m", "tessera", *words]
    return subprocess.run(
        command, cwd=folder, capture_output=True, text=True, timeout=4 * PATIENCE, check=False
    )


def check_sums(report):
    (total,) = re.findall(r"Tessera report: ([\d.]+) s", report)
    seconds, percents = zip(*re.findall(r"([\d.]+) s +(\d+) %", report), strict=True)
    assert sum(map(float, seconds)) == pytest.approx(float(total))
    assert sum(map(int, percents)) == 100


@pytest.mark.sample(2)
@pytest.mark.parametrize("words", [["job.py"], ["-m", "job"], ["-c", PROGRAM]], ids=lambda w: w[0])
def test_slow_paths_are_listed_with_the_lines_that_made_them(tmp_path, words):
    (tmp_path / "job.py").write_text(PROGRAM)
    done = run(tmp_path, "--report", *words)
    assert (done.returncode, done.stdout) == (0, "9 66\n"), done.stderr
    check_sums(done.stderr)
    slow, forced = done.stderr.split("unknown size")
    for row in (
        ":3: function on chunks (4 runs)",
        ":4: delayed call (3 runs)",
        ":5: graph task (5 runs)",
        ":6: array operation in Python",
        ":7: function on chunks",
    ):
        assert row in slow
    assert re.findall(r":(\d+): compute \(1 run\)", forced) == ["8"] and "Cluster" not in slow


def test_the_size_of_a_selection_of_objects_is_listed_too(tmp_path):
    code = "import dask.array as da; x = da.arange(4); len(x.astype(object)[x > 1])"
    assert ":1: compute (1 run)" in run(tmp_path, "--report", "-c", code).stderr


@pytest.mark.thorough
def test_with_a_client_it_says_that_workers_are_not_measured(tmp_path):
    client = "import distributed; distributed.Client(n_workers=1, dashboard_address=None); "
    done = run(tmp_path, "--report", "-c", client + PROGRAM)
    assert (done.returncode, done.stdout) == (0, "9 66\n"), done.stderr
    check_sums(done.stderr)
    assert "Workers are not measured" in done.stderr
    assert ":3: function on chunks\n" in done.stderr.split("ran on workers")[1]


@pytest.mark.parametrize(
    ("code", "status"),
    [("1 / 0", 1), ("raise SystemExit(7)", 7), ("import os; os.fork() and os.wait()", 0)],
)
def test_it_is_printed_once_however_the_program_ends(tmp_path, code, status):
    done = run(tmp_path, "--report", "-c", code)
    assert done.returncode == status
    check_sums(done.stderr)


def test_nothing_is_loaded_without_the_option(tmp_path):
    code = "import sys, dask.array; print(sys.argv[1], 'tessera._timing' in sys.modules)"
    done = run(tmp_path, "-c", code, "--report")
    assert (done.stdout, done.stderr) == ("--report False\n", "")
    assert run(tmp_path, "--report").returncode == 2


def test_each_moment_is_counted_once():
    ledger = Ledger(iter([0, 1, 3, 7, 15, 31, 63, 127]).__next__, lambda: 0)
    engine, program = Account(Kind.ENGINE), Account(Kind.PROGRAM)
    one, other = (Account(Kind.TASKS, Site("job.py", line)) for line in (1, 2))
    for thread, account in enumerate([engine, one, other]):
        ledger.enter(thread, account)
    for thread in (1, 2, 0):
        ledger.leave(thread)
    ledger.sample(program)
    assert ledger.seconds == {program: 1 + 64, engine: 2 + 32, one: 4 + 4, other: 4 + 16}
    check_sums("\n".join(text.lines(ledger, [])))


def test_busy_threads_of_the_engine_share_the_time_of_python_tasks():
    ledger = Ledger(iter([0, 0, 1, 9, 15, 16]).__next__, iter([0, 0, 4, 28, 31, 31]).__next__)
    engine, task = Account(Kind.ENGINE), Account(Kind.TASKS)
    ledger.enter(0, engine)
    ledger.enter(1, task)
    ledger.sample(Account(Kind.PROGRAM))  # three threads were busy beside the task
    ledger.leave(1)  # one was, for half of the time
    ledger.leave(0)
    assert (ledger.seconds[engine], ledger.seconds[task]) == (1 + 6 + 2 + 1, 2 + 4)


def test_the_engine_is_busy_with_its_own_tasks_but_not_with_python_functions():
    def wait_for_rest(block):
        end = time.monotonic() + PATIENCE
        while (before := _core.busy_seconds(), time.sleep(0.01))[0] != _core.busy_seconds():
            assert time.monotonic() < end
        return np.full(block.shape, before)

    start = _core.busy_seconds()
    x = da.random.random(10**6, chunks=10**5).sum(keepdims=True)
    assert x.map_blocks(wait_for_rest, dtype=float).compute() > start


@pytest.mark.parametrize(
    ("libraries", "kind", "through"),
    [
        (["xclim", "xarray", "dask", "pandas"], Kind.DASK, "xclim"),
        (["xarray", "numpy"], Kind.PROGRAM, ""),
    ],
)
def test_a_sample_belongs_to_dask_if_dask_made_the_call(libraries, kind, through):
    call = sys._getframe
    for name in reversed(libraries):
        code = compile("lambda: inner()", f"/lib/site-packages/{name}/core.py", "eval")
        call = eval(code, {"__name__": f"{name}.core", "inner": call})
    account = account_of(call())
    assert (account.kind, account.site.library) == (kind, through)


@pytest.mark.thorough
def test_the_delayed_functions_of_an_imported_library_are_not_listed(tmp_path):
    program = "from dask.distributed import Client\nimport dask.array.stats\n"
    program += "with Client(n_workers=1):\n    dask.array.ones(3).compute()"
    done = run(tmp_path, "--report", "-c", program)
    assert done.returncode == 0 and "delayed call" not in done.stderr, done.stderr
