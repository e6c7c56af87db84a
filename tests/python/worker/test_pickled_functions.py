# SPDX-License-Identifier: Apache-2.0
"""Python functions on chunks travel to workers that allow it, and to no others."""

import os
import signal
import subprocess
import sys
import threading
import time

import chunk_functions as mine
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from daemons import PATIENCE, Daemons, until
from grids import check
from tessera._serialize import pickling
from tessera.array._functions import shipping
from tessera.array._functions.execution import FunctionHandle
from tessera.distributed import Client, LocalCluster

pytestmark = pytest.mark.usefixtures("untranslated")

DATA = np.arange(24.0).reshape(6, 4)
REFUSAL = r"--allow-pickle.*--python-module"


def processes(x, pause=0.0):
    """The ids of the processes that run a lambda on the chunks of `x`."""
    ids = x.map_blocks(lambda b: time.sleep(pause) or np.full(b.shape, os.getpid()), dtype=int)
    return set(ids.compute().flat)


@pytest.fixture(scope="class")
def client():
    with Client(n_workers=2, timeout=PATIENCE, dashboard_address=None) as made:
        yield made


@pytest.mark.usefixtures("client")
class TestLocalCluster:
    @pytest.mark.parametrize(
        "dtype", ["bool", "int8", "uint64", "float16", "float32", "complex128"]
    )
    def test_closures_run_on_all_dtypes(self, dtype):
        data, table = DATA.astype(dtype), np.arange(10**4)
        x = da.from_array(data, ((1, 5), (3, 0, 1)))
        y = x.map_blocks(lambda block: np.where(table[5] == 5, block, ~table[0]).astype(dtype))
        check(da.map_blocks(lambda a, b: np.where(a == b, a, b), y, x), data)

    def test_they_run_in_the_workers(self, client):
        workers = {worker["pid"] for worker in client.scheduler_info()["workers"]}
        assert set() < processes(da.ones(4, chunks=1)) <= workers

    def test_routines_that_compute_send_functions_too(self):
        x = da.from_array(DATA, 3).map_blocks(lambda block: block % 3)
        check(da.unique(x), np.arange(3.0))
        assert x[x > 1].shape == (8,)
        check(x.persist() + x, DATA % 3 * 2)

    def test_a_function_is_pickled_at_each_compute(self):
        state = {"factor": 2, "ballast": np.zeros(2**18)}
        x = da.from_array(DATA, 3).map_blocks(lambda block: block * state["factor"])
        check(x, DATA * 2)
        state["factor"] = 3
        check(x, DATA * 3)

    def test_an_argument_may_be_larger_than_a_plan(self):
        table = np.arange(9 * 2**20)
        got = da.arange(6, chunks=2).map_blocks(lambda i, table: table[-1 - i], table=table)
        check(got, table[:-7:-1])

    def test_more_large_arguments_than_a_task_has_inputs(self):
        tables = {f"t{i}": np.full(1000, i) for i in range(80)}
        got = da.ones(4, chunks=2).map_blocks(lambda b, **t: b * sum(t.values())[0], **tables)
        check(got, np.full(4, 79 * 40.0))

    @pytest.mark.parametrize("scheduler", [None, "threads"])
    def test_thread_local_variables_outlive_a_task(self, scheduler):
        def count_calls(block):
            local = vars(sys).setdefault("test_local", threading.local())
            local.calls = getattr(local, "calls", 0) + 1
            return block * local.calls

        calls = da.ones(2000, chunks=1).map_blocks(count_calls, dtype=float)
        assert calls.max().compute(scheduler=scheduler) > 1

    def test_an_exception_keeps_its_class(self):
        def broken(block):
            raise np.linalg.LinAlgError("no inverse")

        with pytest.raises(np.linalg.LinAlgError, match="no inverse"):
            da.ones(2).map_blocks(broken, dtype=float).compute()

    def test_what_cannot_be_pickled_says_so(self):
        lock = threading.Lock()
        x = da.ones(2).map_blocks(lambda block: lock and block)
        with pytest.raises(TypeError, match=r"cannot be pickled.*_thread\.lock"):
            x.compute()
        check(x.compute(scheduler="threads") + da.ones(2), np.full(2, 2.0))

    def test_a_file_of_xarray_is_read_and_can_be_written_again(self, tmp_path):
        for step in range(3):
            xr.DataArray(DATA + step, name="v").to_netcdf(tmp_path / "a.nc")
            options = {"chunks": {"dim_0": 4}, "chunked_array_type": "tessera"}
            with xr.open_dataset(tmp_path / "a.nc", **options) as ds:
                np.testing.assert_array_equal(ds.v.sum("dim_0"), (DATA + step).sum(0))

    def test_a_persisted_result_survives_its_workers(self, client):
        table = np.arange(10**5)
        kept = da.arange(8, chunks=2).map_blocks(lambda i: table[i * 2]).persist()
        table[:] = 0
        for worker in client.scheduler_info()["workers"]:
            os.kill(worker["pid"], signal.SIGKILL)
        check(kept + 0, np.arange(0, 16, 2))


def test_calls_share_a_large_function():
    table = np.arange(10**5)

    def look_up(i):
        return table[i]

    with Client(n_workers=1, timeout=PATIENCE, dashboard_address=None) as client:
        packer = shipping.Packer(client.session, str)
        packed = [packer.pack(FunctionHandle((look_up, i), 1, True), 8) for i in range(3)]
    assert all(len(argument) < 200 for argument, _ in packed)
    assert len({id(part) for _, parts in packed for part in parts}) == 1


class Compiled:
    """As in Numba, the name of a ufunc belongs to an object that compiles it again when loaded."""

    def __init__(self):
        self.ufunc = np.frompyfunc(abs, 1, 1)

    def __reduce__(self):
        return Compiled, ()


def test_a_compiled_ufunc_travels_in_its_wrapper(monkeypatch):
    made = Compiled()
    monkeypatch.setitem(globals(), made.ufunc.__name__, made)
    assert pickling.loads(pickling.dumps(made.ufunc))(-2) == 2


def test_another_version_of_python_is_named():
    data = pickling.dumps(1).replace(pickling.VERSION.encode(), b"cpython 3.7")
    with pytest.raises(RuntimeError, match=f"cpython 3.7 cannot be loaded by {pickling.VERSION}"):
        pickling.loads(data)


@pytest.mark.parametrize(
    "options",
    [
        {"allow_pickle": False},
        {"insecure": True},
        {"allow_paths": ["."]},
        {"allow_urls": ["http://127.0.0.1:1/"]},
    ],
    ids=str,
)
def test_a_local_cluster_stays_closed(options):
    with Client(timeout=PATIENCE, dashboard_address=None, **options) as client:
        with pytest.raises(ValueError, match=REFUSAL):
            processes(da.ones(2))
        assert not client.scheduler_info()["workers"][0]["allows_pickle"]
    if "allow_pickle" not in options:
        with pytest.raises(ValueError, match="cannot be combined"):
            LocalCluster(allow_pickle=True, **options)


@pytest.mark.parametrize(
    "flag", ["--insecure", "--allow-path=.", "--allow-url=http://127.0.0.1:1/"]
)
def test_the_flag_is_refused_beside_others(tmp_path, flag):
    done = Daemons(tmp_path).run("tessera-worker", "--allow-pickle", flag)
    assert done.returncode == 2
    assert f"--allow-pickle cannot be combined with {flag.partition('=')[0]}" in done.stderr


def test_the_flag_is_refused_by_the_file_of_an_insecure_scheduler(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--insecure", "--host=127.0.0.1", "--port=0", "--no-dashboard")
        done = daemons.run("tessera-worker", "--allow-pickle")
    assert done.returncode == 1 and "was started with --insecure" in done.stderr


def test_workers_started_by_hand(tmp_path):
    x = da.ones(16, chunks=1)
    with Daemons(tmp_path) as daemons:
        daemons.environment["TESSERA_ALLOW_PICKLE"] = "1"  # which is not a way to open a worker
        daemons.scheduler("--no-dashboard")
        daemons.worker("--python-module", mine.__file__)
        with Client(daemons.file, timeout=PATIENCE) as client:
            with pytest.raises(ValueError, match=REFUSAL):
                processes(x)
            pickling.rule_of(client.session).is_open = True  # as a client that does not ask
            with pytest.raises(ValueError, match="no worker was started with --allow-pickle"):
                processes(x)

        refused = pytest.raises(TimeoutError, match="no worker has --allow-pickle")
        with Client(daemons.file, timeout=2, allow_pickle=True) as client, refused:
            client.submit(lambda: 1).result(PATIENCE)

        with Client(daemons.file, timeout=PATIENCE):
            with pytest.raises(ValueError, match=REFUSAL):
                processes(x)
            daemons.worker("--allow-pickle")
            workers = until(lambda: len(found := daemons.status()["workers"]) == 2 and found)
            allowing = {worker["pid"] for worker in workers if worker["allows_pickle"]}
            assert processes(x.persist(), pause=0.005) == allowing
        closed = Client(daemons.file, timeout=PATIENCE, allow_pickle=False)
        with closed, pytest.raises(ValueError, match=REFUSAL):
            processes(x)


def test_workers_without_python_give_no_advice_for_c():
    with Client(timeout=PATIENCE, dashboard_address=None, allow_pickle=False):
        x = da.arange(4.0).map_blocks(np.random.permutation, dtype=float)
        with pytest.raises(ValueError, match=f"run no Python functions.*{REFUSAL}") as raised:
            x.compute()
    assert "tess_function_register" not in str(raised.value)


def test_a_script_uses_its_own_functions_and_modules(tmp_path):
    (tmp_path / "beside.py").write_text("def double(block):\n    return 2 * block\n")
    (tmp_path / "main.py").write_text(
        "import beside, tessera.array as da\n"
        "from tessera.distributed import Client\n"
        "def own(block):\n    print('own', block.size)\n    return block + 1\n"
        f"with Client(timeout={PATIENCE}, dashboard_address=None):\n"
        "    print(da.ones(3).map_blocks(own, dtype=float).map_blocks(beside.double).compute())\n"
    )
    command = [sys.executable, tmp_path / "main.py"]
    printed = subprocess.check_output(command, timeout=2 * PATIENCE, text=True)
    assert printed.endswith("own 3\n[4. 4. 4.]\n")


def test_equal_objects_of_different_arrays_do_not_share_their_state():
    class Accumulator:
        def __init__(self, totals):
            self.totals = totals.copy()

        def add(self, block):
            self.totals[0] += block[0]
            return np.array(self.totals[:1])

    with Client(n_workers=1, timeout=PATIENCE, dashboard_address=None):
        for totals in [0.0], [0.0] * 10**4, np.zeros(2000), np.zeros(200_000):
            blocks = [da.full(1, amount) for amount in (1.0, 2.0, 3.0)]
            sums = [x.map_blocks(Accumulator(totals).add, meta=np.empty(0)) for x in blocks]
            assert da.concatenate(sums).compute().tolist() == [1, 2, 3]
