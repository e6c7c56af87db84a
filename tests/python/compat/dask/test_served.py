# SPDX-License-Identifier: Apache-2.0
"""`python -m tessera` runs programs that import Dask. Each test is a process of its own."""

import pathlib
import subprocess
import sys
import textwrap

import cloudpickle
import folders
import numpy as np
import pytest
import tessera

TIMEOUT = 240


def run(*words, cwd=None):
    command = [sys.executable, *map(str, words)]
    return subprocess.run(
        command, cwd=cwd, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )


def output(*words, cwd=None):
    done = run(*words, cwd=cwd)
    assert done.returncode == 0, done.stderr
    return done.stdout


def served(code):
    return output("-m", "tessera", "-c", textwrap.dedent(code))


ARRAYS = """
import importlib.metadata, importlib.util, sys, warnings
import dask, dask.array as da, numpy as np, xarray as xr
import dask.array.rechunk, dask.delayed
from dask.array.core import Array, normalize_chunks
from dask.base import is_dask_collection, tokenize
from dask.delayed import Delayed

class Wrapper:
    def __init__(self, array): self.array = array
    def __dask_graph__(self): return self.array.__dask_graph__()
    def __dask_keys__(self): return self.array.__dask_keys__()
    def __dask_postcompute__(self):
        finalize, arguments = self.array.__dask_postcompute__()
        return lambda results: {"inside": finalize(results, *arguments).tolist()}, ()
    __dask_scheduler__ = staticmethod(dask.get)

x = da.rechunk(da.arange(12.0).reshape(3, 4), 2)
ds = xr.Dataset({"v": (("a", "b"), np.arange(12.0).reshape(3, 4))}).chunk(a=1).chunk(a=2)
total = dask.delayed(sum)([x.sum(), 1])
print(isinstance(ds.v.data, Array), isinstance(total, Delayed), normalize_chunks(2, (3,)))
print([is_dask_collection(one) for one in (x, ds, total, Wrapper(x), ds.compute(), np.ones(2))])
print(tokenize(x + 1) == tokenize(x + 1) != tokenize(x + 2), len(ds.__dask_graph__()) > 0)
one, other = dask.compute(total, ds.mean("a"))
print(one, other.v.data, dask.compute(Wrapper(x[0])))
print(dask.get({"a": 1, "b": (lambda a: a + 1, "a")}, "b"))
with dask.config.set({"array.chunk-size": "80B", "mine": {"a": 1}}):
    print(dask.config.get("mine.a"), dask.config.get("mine"), da.ones(40).chunks)
try:
    dask.config.get("absent")
except KeyError:
    print(dask.config.get("absent", 5), importlib.metadata.version("dask") == dask.__version__)
buffer = np.zeros(2)
copies = [da.from_array(buffer), da.asarray(buffer)]
buffer += 1
cube = da.arange(120).reshape(4, 6, 5)
print(dask.compute(copies), da.eye(3, 2).chunks, cube[1, :, [0, 2]].compute())
masked = da.ma.masked_greater(da.arange(6, chunks=3), 3)
print(masked[masked > 1].compute(), da.diff(masked, 2).compute())
with warnings.catch_warnings(record=True, action="always") as caught:
    print(np.unwrap(x[0]), (x[0] + 1j).astype(float).compute())
    da.ones(4, chunks=2).map_blocks(lambda block: buffer.fill(block.size), dtype=object).compute()
print({one.category.__name__ for one in caught} >= {"ComplexWarning", "FutureWarning"}, buffer)
print(da.from_array(buffer, 1, "mine").name, repr(x).startswith("dask.array<"))
once = xr.Dataset({"v": ("a", [1, 2])}).chunk(a=1)
print(once.v.data.name[:9], once.chunk(a=1).v.data.name == once.v.data.name)
print(sys.argv[1:], __name__)
"""


def test_a_program_prints_what_it_does_with_dask(tmp_path):
    (tmp_path / "main.py").write_text(ARRAYS + "print(type(x).__module__.partition('.')[0])")
    *ours, library = output("-m", "tessera", tmp_path / "main.py", "-c", "x").splitlines()
    assert library == "tessera"
    assert [*ours, "dask"] == output(tmp_path / "main.py", "-c", "x").splitlines()


def test_workers_and_children_get_the_names_too(tmp_path):
    (tmp_path / "library.py").write_text(
        "import dask.array as da\ndef kind(block=0):\n"
        "    return block * 0 + da.Array.__module__.startswith('tessera')\n"
    )
    (tmp_path / "main.py").write_text(
        textwrap.dedent(f"""
        import multiprocessing, os, dask, dask.array as da, library
        from dask.distributed import Client
        if __name__ == "__main__":
            with multiprocessing.get_context("spawn").Pool(1) as pool:
                print(pool.apply(library.kind))
            with Client(n_workers=1, dashboard_address=None, timeout={TIMEOUT}) as client:
                print(da.ones(2).map_blocks(library.kind).compute(), client.submit(library.kind).result())
                print(dask.delayed(os.getpid)().compute() != os.getpid())
        """)
    )
    assert output("-m", "tessera", tmp_path / "main.py") == "1\n[1. 1.] 1\nTrue\n"


def test_servers_as_objects_and_the_backend_of_joblib():
    found = served(f"""
        import asyncio, os, joblib
        from dask.distributed import Client, Scheduler, Worker
        async def main():
            async with Scheduler(dashboard_address=None) as scheduler, Worker(scheduler.address):
                with Client(scheduler.address, timeout={TIMEOUT}), joblib.parallel_backend("dask"):
                    calls = (joblib.delayed(lambda i: (i, os.getpid()))(i) for i in range(50))
                    numbers, processes = zip(*joblib.Parallel()(calls))
                    print(numbers == tuple(range(50)), os.getpid() in processes)
                    try:
                        joblib.Parallel()(joblib.delayed(divmod)(1, i) for i in range(3))
                    except ZeroDivisionError:
                        print("raised")
        asyncio.run(main())
    """)
    assert found == "True False\nraised\n"


@pytest.mark.thorough
def test_dasks_own_modules_work_with_ours(tmp_path):
    program = folders.HELPERS / "dask_program.py", tmp_path / "log"
    expected = output(*program).splitlines()
    assert output("-m", "tessera", *program).splitlines() == expected
    assert output("-m", "tessera", *program, "client").splitlines() == expected[3:]


def test_data_frames_are_shuffled_without_dasks_workers():
    code = "import dask.utils; print(dask.utils.get_default_shuffle_method())"
    assert served(code) == "tasks\n"


def test_helpers_come_from_the_installed_distributed():
    code = """if True:
        from dask.distributed import SchedulerPlugin, Status
        from distributed.client import FutureCancelledError
        from distributed.comm.addressing import get_address_host
        from distributed.protocol import deserialize, serialize
        from distributed.scheduler import TaskState
        print(Status.running, get_address_host("tcp://a:1"), deserialize(*serialize({1: 2})))
    """
    assert served(code) == output("-c", code)


def test_the_first_array_of_xarray_does_not_load_dasks_schedulers():
    found = served("""
        import sys, numpy as np, xarray as xr
        print(float(xr.DataArray(np.ones(4)).chunk(2).sum()))
        print([name for name in ("dask.system", "psutil") if name in sys.modules])
    """)
    assert found.split() == ["4.0", "[]"]


def test_no_name_leads_to_dasks_own_cluster():
    found = served("""
        import sys, distributed
        print("tornado" in sys.modules)
        from distributed.client import temp_default_client
        from distributed.deploy import spec
        found = spec.Scheduler, distributed.nanny.Nanny, temp_default_client.__wrapped__.__globals__["Client"]
        print({one.__module__.partition(".")[0] for one in found})
        try:
            import distributed.shuffle._core
        except ModuleNotFoundError as error:
            print("own scheduler" in str(error))
    """)
    assert found == "False\n{'tessera'}\nTrue\n"


def test_without_dask_what_is_not_served_says_so(tmp_path, monkeypatch):
    for library in (np, cloudpickle, tessera):
        folder = pathlib.Path(library.__file__).parent
        for one in folder.parent.glob(f"{folder.name}*"):
            (tmp_path / one.name).symlink_to(one)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    code = """
        import importlib.util, dask.array as da, dask.base, dask.highlevelgraph, dask.utils
        print(importlib.util.find_spec("dask.dataframe"))
        for attempt in ("import dask.dataframe", "import dask.bag; dask.bag.from_sequence",
                        "dask.highlevelgraph.HighLevelGraph.from_collections('x', {})"):
            try:
                exec(attempt)
            except Exception as error:
                print(type(error).__name__, "essera" in str(error))
        x = da.arange(4, chunks=2)
        graph = {**x.dask, ("y", 0): (abs, (x.name, 1))}
        print(da.Array(graph, "y", ((2,),), int).compute(), len(dask.base.tokenize(x)))
    """
    assert output("-S", "-m", "tessera", "-c", textwrap.dedent(code)).splitlines() == [
        "None",
        "ModuleNotFoundError True",
        "AttributeError True",
        "NotImplementedError True",
        "[2 3] 32",
    ]


def test_a_module_is_run_and_a_failure_is_the_exit_status(tmp_path):
    (tmp_path / "job.py").write_text("import sys, dask\nprint(sys.argv[1:])\n1 / 0\n")
    for words in (["-m", "job"], ["job.py"]):
        done = run("-m", "tessera", *words, "a", cwd=tmp_path)
        assert (done.returncode, done.stdout) == (1, "['a']\n")
        assert done.stderr.endswith("ZeroDivisionError: division by zero\n")
    assert "tessera" not in done.stderr.replace(str(tmp_path), "")


@pytest.mark.parametrize("words", [[], ["-c"], ["--absent"], ["absent.py"]])
def test_a_wrong_command_line(words):
    done = run("-m", "tessera", *words)
    assert done.returncode == 2 and "python -m tessera" in done.stderr


def test_the_extension_of_ipython_serves_the_names():
    load = "import tessera; tessera.load_ipython_extension(None)"
    assert output("-c", f"{load}; import dask; print(dask.delayed is tessera.delayed)") == "True\n"


def test_importing_tessera_serves_nothing():
    code = "import tessera.array, tessera.base, dask; print(dask.compute.__module__)"
    assert output("-c", code) == "dask.base\n"


def test_linear_interpolation_runs_no_python():
    code = """
    import numpy as np, xarray as xr
    x = xr.DataArray(np.arange(60.0).reshape(6, 10) ** 2, {"y": np.arange(10.0)}, ("time", "y"))
    for labels in ([0.5, 2.25], xr.DataArray(np.linspace(1, 8, 6), dims="time")):
        found = x.chunk(time=2).interp(y=labels)
        xr.testing.assert_allclose(found.compute(), x.interp(y=labels))
        print("map_blocks(" in found.data.explain())
    """
    assert served(code).split() == ["False", "True"]


def test_idle_threads_of_openblas_spin_briefly_unless_the_user_decides(monkeypatch):
    code = "import os; print(os.environ['OPENBLAS_THREAD_TIMEOUT'])"
    monkeypatch.delenv("OPENBLAS_THREAD_TIMEOUT", raising=False)
    assert served(code) == "20\n"
    monkeypatch.setenv("OPENBLAS_THREAD_TIMEOUT", "26")
    assert served(code) == "26\n"
