# SPDX-License-Identifier: Apache-2.0
"""tessera.mpi beside mpi4py with Open MPI, and what it does when processes fail."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import textwrap

import folders
import pytest
from daemons import PATIENCE, Daemons, until
from tessera._runtime.programs import path_of

HERE = folders.HELPERS
EXAMPLES = HERE.parents[1] / "examples" / "mpi"
MPIRUN = ["mpirun", "--oversubscribe", "--bind-to", "none", "--mca", "btl", "self,vader"]
MPIRUN += ["--mca", "mpi_yield_when_idle", "1"]
MPIRUN += ["--mca", "pml", "ob1", "--mca", "oob_tcp_if_include", "lo", "-n"]
FAR = {"TESSERA_MPI_SHARED_MEMORY": "0"}
TCP = ("--host=127.0.0.1", "--port=0")

PRELUDE = """
import os, pathlib, signal, sys, time
import numpy as np
from tessera.mpi import MPI
comm = MPI.COMM_WORLD
rank = comm.rank
def say(*words): os.write(1, (" ".join(map(str, words)) + "\\n").encode())
def await_file(name):
    while not os.path.exists(name): time.sleep(0.01)
def fails(call, *arguments, text):
    try: call(*arguments)
    except MPI.Exception as error: assert text in str(error), error
    else: raise AssertionError(call)
"""


def launcher(count, *flags):
    return [path_of("tessera"), "launch", "-n", count, "--all-ranks", *flags, "--"]


def python(code, before=""):
    return [sys.executable, "-c", before + PRELUDE + textwrap.dedent(code)]


class Site:
    def __init__(self, room, stack):
        self.room, self.stack = room, stack
        self.environment = Daemons(room).environment | {
            "OMPI_ALLOW_RUN_AS_ROOT": "1",
            "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM": "1",
            "OPENBLAS_NUM_THREADS": "1",
        }

    def start(self, *words, **variables):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        environment = self.environment | variables
        child = subprocess.Popen(
            map(str, words), cwd=self.room, env=environment, text=True, process_group=0, **pipes
        )
        self.stack.enter_context(child)
        self.stack.callback(child.kill)
        return child

    def finish(self, child, code=0, given=None):
        """The sorted lines of the output, which ends only when all descendants have."""
        output, self.errors = child.communicate(given, PATIENCE)
        assert child.returncode == code, self.errors
        return sorted(output.splitlines())

    def run(self, *words, code=0, given=None, **variables):
        lines = self.finish(self.start(*words, **variables), code, given)
        assert self.leftovers() == []
        return lines

    def leftovers(self):
        return [*self.room.glob("tessera/*"), *self.room.glob("tessera-*")]

    def with_mpi4py(self, program):
        text = program.read_text()
        assert text.count("from tessera.mpi import MPI") == 1
        (self.room / program.name).write_text(text.replace("from tessera.mpi ", "from mpi4py "))
        return self.room / program.name


@pytest.fixture
def site(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Site(tmp_path_factory.mktemp("mpi"), stack)


@pytest.mark.parametrize("count", [1, 2, 3, 5])
@pytest.mark.mpi
def test_tour_is_as_with_mpi4py(site, count):
    tour = HERE / "mpi_tour.py"
    ways = {
        1: [([], {})],
        2: [([*MPIRUN, 2], {})],
        3: [(launcher(3), {}), (launcher(3, *TCP), FAR)],
        5: [(launcher(5), {})],
    }
    site.run(*MPIRUN, count, sys.executable, site.with_mpi4py(tour), "real")
    for way, (words, variables) in enumerate(ways[count]):
        site.run(*words, sys.executable, tour, way, **variables)
        for rank in range(count):
            found, expected = (site.room / f"{name}-{rank}" for name in (way, "real"))
            assert found.read_text().splitlines() == expected.read_text().splitlines()


@pytest.mark.mpi
@pytest.mark.parametrize(
    ("name", "line", "words"),
    [
        ("message.py", "1 has received 0 to 99 from 0", launcher(2)),
        (
            "vector_sum.py",
            "the sum ends with 2999997",
            [*MPIRUN, 2, path_of("tessera"), "launch", "--all-ranks", "--"],
        ),
    ],
)
def test_examples_run_both_ways(site, name, line, words):
    assert site.run(*words, sys.executable, EXAMPLES / name) == [line]
    assert site.run(*MPIRUN, 2, sys.executable, site.with_mpi4py(EXAMPLES / name)) == [line]


@pytest.mark.thorough
@pytest.mark.parametrize(("flags", "variables"), [((), {}), (TCP, FAR)], ids=["near", "far"])
def test_messages_move_without_calls_and_outlive_their_sender(site, flags, variables):
    code = """
        say(rank, repr(sys.stdin.read()))
        large = np.arange(5e6)
        out = np.zeros_like(large)
        if rank == 0:
            request = comm.Isend(large, 1)
            await_file("received")
            for number in range(600): comm.Send(np.full(5000, number), 1)
            comm.isend(large, 1)
            comm.send("last", 1, tag=1)
        else:
            request = comm.Irecv(out, 0)
            while out[-1] == 0: time.sleep(0.01)
            pathlib.Path("received").touch()
            assert request.Wait() and np.array_equal(out, large)
            for number in range(600):
                comm.Recv(part := np.empty(5000, int), 0)
                assert (part == number).all()
            assert np.array_equal(comm.recv(), large)
            await_file(os.environ["TESSERA_LAUNCH"] + ".ranks/ended-0")
            never = comm.irecv(source=0, tag=2)
            assert never.test() == (False, None)
            say(comm.recv(source=0, tag=1))
            fails(never.wait, text="rank 0 of COMM_WORLD has ended")
    """
    lines = site.run(*launcher(2, *flags), *python(code), given="typed", **variables)
    assert lines == ["0 'typed'", "1 ''", "last"]


def test_sums_have_the_bits_of_rank_order(site):
    code = """
        for n in (50, 50_000):
            parts = np.random.default_rng(n).normal(size=(3, n)) * [[1], [1e9], [1e-3]]
            time.sleep(0.01 * (3 - rank))
            for call in (comm.Allreduce, lambda *buffers: comm.Iallreduce(*buffers).Wait()):
                call(parts[rank], out := np.empty(n))
                assert np.array_equal(out, parts[0] + parts[1] + parts[2])
        if os.fork() == 0:
            fails(comm.Barrier, text="child of rank")
            sys.exit()
        assert os.wait()[1] == 0
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        signal.setitimer(signal.ITIMER_REAL, 0.15)
        try: comm.recv()
        except KeyboardInterrupt: comm.Barrier()
        say(comm.sendrecv(rank, (rank + 1) % 3))
    """
    assert site.run(*launcher(3), *python(code)) == ["0", "1", "2"]


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("death", "status", "flags", "variables"),
    [
        ("os.kill(os.getpid(), 9)", 137, (), {}),
        ("os.kill(os.getpid(), 9)", 137, TCP, FAR),
        ("raise ValueError", 1, (), {}),
        ("sys.exit()", 0, (), {}),
    ],
)
def test_lost_rank_is_an_error_for_the_others(site, death, status, flags, variables):
    code = f"""
        comm.gather("here")
        if rank == 0: {death}
        text, x = "rank 0 of COMM_WORLD", np.zeros(100_000)
        fails(comm.Recv, x, 0, text=text)
        fails(comm.Send, x, 0, text=text)
        fails(comm.recv, text=text)
        fails(comm.Allreduce, MPI.IN_PLACE, x, text="of COMM_WORLD")
        say("done")
    """
    lines = site.run(*launcher(3, *flags), *python(code), code=status, **variables)
    assert lines == ["done", "done"], site.errors


@pytest.mark.parametrize("absent", [0, 1])
def test_rank_that_never_joins_is_an_error(site, absent):
    before = f"import os\nif os.environ['TESSERA_RANK'] == '{absent}': raise SystemExit"
    code = f"fails(comm.Barrier, text='rank {absent} '); say('done')"
    assert site.run(*launcher(2), *python(code, before)) == ["done"]


def test_dead_scheduler_is_an_error(site):
    code = """
        comm.Barrier()
        if rank == 0:
            import json
            os.kill(json.load(open(os.environ["TESSERA_SCHEDULER"]))["pid"], 9)
        fails(comm.recv, text="of ")
        fails(comm.send, 1, 0, text="scheduler")
    """
    site.run(*launcher(2), *python(code))


def test_abort_ends_all_ranks(site):
    site.run(*launcher(2), *python("comm.Abort(5) if rank else time.sleep(1000)"), code=5)


@pytest.mark.parametrize(
    ("send", "number", "status"), [(os.killpg, signal.SIGINT, 130), (os.kill, signal.SIGKILL, -9)]
)
def test_signal_to_the_launcher_leaves_nothing(site, send, number, status):
    code = "import subprocess; subprocess.Popen(['sleep', '1000'], start_new_session=True)\n"
    child = site.start(*launcher(2), *python(code + "comm.Barrier(); say('ready'); comm.recv()"))
    assert child.stdout.readline() == child.stdout.readline() == "ready\n"
    send(child.pid, number)
    site.finish(child, status)
    assert site.leftovers() == []


def test_launches_with_equal_variables_stay_apart(site):
    def start(name, rank):
        code = "say(*comm.allgather(sys.argv[1]))"
        words = path_of("tessera"), "launch", "--all-ranks", "--", *python(code), name
        return site.start(*words, PMI_RANK=str(rank), PMI_SIZE="2", MPI_LOCALNRANKS="2")

    stale = site.room / "tessera-0.0.json"
    stale.write_text('{"tessera": 1, "address": "ipc://absent", "epoch": 1, "pid": 1}')
    (room := site.room / "tessera-0.0.json.ranks").mkdir()
    for name in ("card", "seat-1", "ended-1"):
        (room / name).touch()
    children = [start("a", 0), start("b", 0)]
    until((site.room / "tessera-0.0-2.json").exists)
    children += [start("b", 1), start("a", 1)]
    assert [site.finish(child) for child in children] == [["a a"], ["b b"], ["b b"], ["a a"]]
    assert site.leftovers() == []


def test_insecure_cluster_refuses_pickle(site):
    code = """
        fails(comm.send, 1, 1 - rank, text="--insecure")
        fails(comm.recv, text="--insecure")
        fails(comm.bcast, 1, text="--insecure")
        comm.Barrier()
    """
    with Daemons(site.room) as daemons:
        daemons.scheduler("--insecure", *TCP)
        until(pathlib.Path(daemons.file).exists)
        given = {"TESSERA_LAUNCH": daemons.file, "TESSERA_RANKS": "2"}
        for child in [site.start(*python(code), TESSERA_RANK=rank, **given) for rank in "01"]:
            site.finish(child)


def test_missing_features_are_refused_by_name(site):
    code = """
        fails(lambda: MPI.File.Open(comm, "x"), text="MPI.File (MPI-IO)")
        fails(lambda: MPI.Win.Create(None), text="MPI.Win (windows)")
        fails(lambda: MPI.COMM_SELF.Spawn("x"), text="Intracomm.Spawn")
        fails(lambda: MPI.DOUBLE.Create_vector(1, 1, 1), text="Create_vector (derived datatypes)")
        fails(comm.Send, [np.zeros(2), -1], 0, text="negative count")
        fails(comm.recv, text="waits for itself")
        from tessera.mpi.futures import MPIPoolExecutor
    """
    site.run(*python(code), code=1)
    assert "does not support mpi4py.futures.MPIPoolExecutor" in site.errors
    site.run(*python(""), code=1, PMIX_RANK="1")
    assert "PMIX_RANK is set, but the number of ranks is not" in site.errors


def test_every_handler_of_atexit_may_communicate(site):
    before = "import atexit; atexit.register(lambda: say(MPI.COMM_WORLD.allreduce(1)))\n"
    assert site.run(*launcher(2), *python("", before)) == ["2", "2"]


def test_a_collective_does_not_receive_the_data_of_another_kind(site):
    code = """
    if rank == 0: comm.scatter([1, 2])
    else: fails(comm.bcast, text="ended")
    """
    site.run(*launcher(2), *python(code))
