# SPDX-License-Identifier: Apache-2.0
#
# What all peers share: the arguments JOB SIZE THREADS, and the words that tessera-bench understands:
# `ready`, then for each line that is read a number; `absent`, `failed` or `slow` and why.

import atexit
import contextlib
import importlib
import os
import re
import shutil
import sys
import tempfile
import threading
import time
from pathlib import Path

import code_paths
import environment
import traffic

environment.set_defaults(environment.OF_CONTESTANTS)  # before a contestant imports NumPy

# A peer may be imported by processes that it starts, which have arguments of their own.
ARGUMENTS = sys.argv[1:] if len(sys.argv) == 4 and sys.argv[2].isdigit() else ["", "1", "1"]
JOB = ARGUMENTS[0]
SIZE = int(ARGUMENTS[1])
THREADS = int(ARGUMENTS[2])
IS_TESSERA = JOB.startswith("tessera")
STORE = f"/tmp/tessera-bench-store-{os.getppid()}"  # see bench_store.h
# The size of a local cluster (see bench_place.h).
WORKERS = int(os.environ.get("TESSERA_BENCH_WORKERS", "2"))
WORKER_THREADS = int(os.environ.get("TESSERA_BENCH_WORKER_THREADS", "1"))

_clients = [None]  # the last one is that of the current local cluster


def tell(word, why):
    print(word, str(why).splitlines()[0] if str(why) else why, flush=True)


def tell_error(error):
    """A peer may lack a function, but Tessera may not."""
    is_absent = isinstance(error, (AttributeError, NotImplementedError)) and not IS_TESSERA
    tell("absent" if is_absent else "failed", f"{type(error).__name__}: {error}")


def need(*names):
    """The modules of these names, or the word that they are not there."""
    modules = []
    for name in names:
        try:
            modules.append(importlib.import_module(name))
        except ImportError as error:
            tell("absent", error)
            sys.exit(0)
    return modules[0] if len(modules) == 1 else modules


def scratch_file():
    """The path of a file that goes with this process."""
    room = tempfile.mkdtemp(prefix="tessera-bench-")
    atexit.register(shutil.rmtree, room, True)
    return os.path.join(room, "x.npy")


def shared_room(suite, write):
    """Return the directory that the contestants of one tessera-bench share.

    The first one that needs it calls `write` with it, and removes it at its end. They run in turn.
    """
    started = Path(f"/proc/{os.getppid()}/stat").read_text().rpartition(")")[2].split()[19]
    prefix = f"tessera-bench-{suite}-{os.getppid()}-{started}-{SIZE}-"
    for room in Path(tempfile.gettempdir()).glob(f"{prefix}*"):
        if room.lstat().st_uid == os.getuid():
            return room
    room = Path(tempfile.mkdtemp(prefix=prefix))
    atexit.register(shutil.rmtree, room, True)
    write(room)
    return room


def peak_bytes():
    """Return the peak resident memory. Unlike ru_maxrss, it excludes that of the parent process."""
    return int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1]) * 1024


def _add_entry_points(room, project_file):
    """xarray finds the package by the entry points that an installation would record."""
    with open(project_file, "rb") as file:
        groups = need("tomllib").load(file)["project"]["entry-points"]
    os.mkdir(folder := os.path.join(room, "tessera-0.dist-info"))
    with open(os.path.join(folder, "entry_points.txt"), "w") as file:
        for group, entries in groups.items():
            file.write(f"[{group}]\n")
            file.writelines(f"{name} = {target}\n" for name, target in entries.items())


def find_built_package():
    """Makes the package of the build tree that has this script importable, if there is one."""
    extension = os.path.abspath(os.path.join(sys.argv[0], "../../../../lib/_core.abi3.so"))
    sources = os.path.abspath(os.path.join(os.path.realpath(__file__), "../../../python/tessera"))
    if not os.path.exists(extension) or not os.path.isdir(sources):
        return
    room = os.path.dirname(scratch_file())
    built = shutil.ignore_patterns("*.so*", "bin")  # links of a package that is used in place
    package = shutil.copytree(sources, os.path.join(room, "tessera"), ignore=built)
    for name in os.listdir(os.path.dirname(extension)):
        if ".so" in name:
            os.symlink(os.path.join(os.path.dirname(extension), name), os.path.join(package, name))
    os.symlink(os.path.join(os.path.dirname(extension), "../bin"), os.path.join(package, "bin"))
    _add_entry_points(room, os.path.join(sources, "../../pyproject.toml"))
    need("compileall").compile_dir(package, quiet=1)  # as pip does
    sys.path.insert(0, room)
    os.environ["PYTHONPATH"] = room


@contextlib.contextmanager
def local_cluster(library, **options):
    """Yield the client of a cluster on this machine, by default of the size that was asked for."""
    module = need("frisky" if library == "frisky" else f"{library}.distributed")
    environment.set_defaults(environment.OF_WORKERS)
    size = {"n_workers": WORKERS, "threads_per_worker": WORKER_THREADS}
    options = size | {"processes": True} | options
    with (
        module.LocalCluster(dashboard_address="127.0.0.1:0", **options) as cluster,
        cluster.get_client() as client,
    ):
        _clients.append(client)
        try:
            yield client
        finally:
            _clients.pop()


def assert_on_workers(xp):
    """Fail if `xp` computes in this process. This also makes the workers import their modules."""
    np = need("numpy")
    x = xp.from_array(np.arange(8.0), chunks=1).persist()
    pids = x.map_blocks(lambda block: np.full(block.shape, os.getpid()), dtype=int).compute()
    if os.getpid() in pids:
        raise RuntimeError("the cluster is not used")


def assert_tasks_run_as_named():
    """Fail unless delayed calls use the library and the place that the name of the job states."""
    call = need("dask").delayed(os.getpid)()
    if ("tessera._core" in sys.modules) != IS_TESSERA:
        raise RuntimeError("the tasks run on the wrong library")
    if (call.compute() != os.getpid()) != ("-workers-" in JOB):
        raise RuntimeError("the tasks run in the wrong process")


@contextlib.contextmanager
def time_limit(seconds):
    """Say `slow` if a peer takes longer, upon which tessera-bench ends it."""
    timer = threading.Timer(seconds, tell, ("slow", f"more than {seconds} s"))
    if not IS_TESSERA:
        timer.start()
    try:
        yield
    finally:
        timer.cancel()


def wait_until_idle():
    """OpenBLAS's threads spin for a while after a call, which would slow the next contestant."""
    for _ in range(100):
        start = time.process_time()
        time.sleep(0.005)
        if time.process_time() - start < 0.001:
            return


def timed(work):
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


def checked(work, expected):
    """Return the seconds that `work` takes, after comparing its result with `expected`."""
    start = time.perf_counter()
    found = work()
    seconds = time.perf_counter() - start
    if not isinstance(found, int) or found != expected:  # keeps pauses between tiny calls short
        assert_same(found, expected)
    return seconds


def percentile(times, share):
    times = sorted(times)
    return times[min(len(times) - 1, int(len(times) * share))]


def _answer(measure, *arguments):
    """Measure once, and print the result with its notes."""
    code_paths.reset()
    moved = traffic.Count(_clients[-1])
    print(f"{measure(*arguments)}{code_paths.notes()}{moved.note()}", flush=True)


def serve(measure):
    print("ready", flush=True)
    for _ in sys.stdin:
        try:
            _answer(measure)
        except Exception as error:  # whatever it is, the bench goes on without this peer
            tell("failed", f"{type(error).__name__}: {error}")
            sys.exit(1)


def serve_job(jobs):
    """Serves the job of the command line; `jobs` maps names to functions that prepare one and
    return what measures it."""
    if JOB not in jobs:
        tell("absent", f"it has no job {JOB}")
        sys.exit(0)
    try:
        measure = jobs[JOB]()
    except Exception as error:
        tell_error(error)
        sys.exit(1)
    serve(measure)


def serve_sources(measure):
    """Serves rows that share this process; each line that is read has the source of one."""
    print("ready", flush=True)
    for line in sys.stdin:
        try:
            _answer(measure, line.strip())
        except Exception as error:  # whatever it is, the row goes on without this contestant
            tell_error(error)


def assert_same(found, expected, is_random=False):
    """Compares two results element by element. Each library draws its own random numbers, so of
    those only the shape, mean and spread can be compared."""
    np = need("numpy")
    found, expected = np.asarray(found), np.asarray(expected)
    if found.shape != expected.shape:
        raise ValueError(f"the result has the shape {found.shape}, not {expected.shape}")
    if is_random:
        found, expected = (np.array([x.mean(), x.std()]) for x in (found, expected))
    width = min(x.real.dtype.itemsize for x in (found, expected))
    rtol = 0.25 if is_random else 1e-7 if width >= 8 else 1e-3
    is_exact = found.dtype.kind in "biu" and expected.dtype.kind in "biu"
    found, expected, block = found.reshape(-1), expected.reshape(-1), 2**16
    for start in range(0, found.size, block):
        x, y = found[start : start + block], expected[start : start + block]
        if not np.array_equal(x, y):
            atol = rtol / 100 * np.abs(y[np.isfinite(y)]).max(initial=0)
            if is_exact or not np.allclose(x, y, rtol, atol, equal_nan=True):
                raise ValueError(f"the result differs from the expected one near element {start}")
