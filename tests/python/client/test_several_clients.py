# SPDX-License-Identifier: Apache-2.0
"""Several clients on one cluster: they take turns, and the work of a dead one is dropped.

The tests of dead clients also run on Dask, which is their oracle. Waits are measured in the calls
that start meanwhile, which all write to one log.
"""

import contextlib
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time

import cloudpickle
import pytest
import tessera
import tessera.array as da
import tessera.distributed
from calling import OFFERED, library
from daemons import PATIENCE, Daemons, until

cloudpickle.register_pickle_by_value(sys.modules[__name__])

START = """
import pathlib, sys, calling
from test_several_clients import Tracked, held, slow, until
api = calling.library(sys.argv[1])
client = api.Client(scheduler_file=sys.argv[2], timeout=120)
log = calling.Log(pathlib.Path(sys.argv[3]))
"""
END = """
print("ready", flush=True)
sys.stdin.readline()
client.close()
"""


def slow(log, word, seconds=0.0, value=None):
    log(None, word)
    time.sleep(seconds)
    return value


def held(log, word="held"):
    """Occupy a thread until the test has logged "go"."""
    log(None, word)
    for _ in range(100 * PATIENCE):
        if log.count("go"):
            break
        time.sleep(0.01)
    return 1


class Tracked:
    """An actor or a result that logs its end."""

    def __init__(self, log, word):
        self.log, self.word = log, word

    def run(self, word, seconds=0.0):
        return slow(self.log, word, seconds, 7)

    def __del__(self):
        self.log(None, self.word)


def words(log):
    return log.path.read_text().split()


class Shared(Daemons):
    """A cluster of Tessera or of Dask, with one thread."""

    def __init__(self, room, name, log):
        super().__init__(room)
        self.name, self.log, self.api = name, log, library(name)
        self.environment["PYTHONPATH"] += os.pathsep + str(pathlib.Path(__file__).parent)

    def words(self, program, *flags):
        if self.name != "distributed":
            return super().words(program, *flags)
        command = [sys.executable, "-m", "dask", program.removeprefix("tessera-")]
        return [*command, *map(str, flags), "--scheduler-file", self.file]

    def open(self, *scheduler_flags, calls="threads", workers=1):
        local = "--host", "127.0.0.1", "--no-dashboard"
        if self.name == "distributed":
            local += "--dashboard-address", "127.0.0.1:0"
            self.start("tessera-scheduler", "--port", 0, *local)
            self.worker("--no-nanny", *local)
        else:
            self.scheduler("--port", 0, *local, *scheduler_flags)
            for _ in range(workers):
                self.worker("--allow-pickle", "--run-calls", calls, "--python-module", OFFERED)
        until(lambda: os.path.exists(self.file))
        self.client = self.api.Client(scheduler_file=self.file, timeout=PATIENCE)
        self.client.wait_for_workers(workers)
        return self.client

    def colleague(self, code, file=None):
        """Start another client, and return when it has run `code`."""
        arguments = self.name, file or self.file, self.log.path
        process = subprocess.Popen(
            [sys.executable, "-c", START + code + END, *arguments],
            env=self.environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self.started.append(process)
        assert process.stdout.readline() == b"ready\n"
        return process

    def end(self, colleague, how):
        """End a client, and wait until the scheduler has noticed."""
        colleague.kill() if how == "killed" else None
        colleague.communicate(timeout=PATIENCE)
        if self.name == "distributed":
            gone = {"action": "remove-client"}.items()
            events = self.client.get_events
            until(lambda: any(gone <= event.items() for _, event in events("all")))
        else:
            until(lambda: "client left" in str(self.client.get_scheduler_logs()))

    def waiting(self):
        if self.name == "distributed":
            return self.client.run_on_scheduler(
                lambda dask_scheduler: sum(
                    x.state in ("waiting", "queued", "processing")
                    for x in dask_scheduler.tasks.values()
                )
            )
        return sum(row["waiting"] + row["running"] for row in self.status()["functions"])

    def __exit__(self, *unused):
        self.log(None, "go")
        self.client.close()
        super().__exit__()
        for process in self.started:
            for pipe in filter(None, [process.stdin, process.stdout]):
                pipe.close()


@pytest.fixture(params=[pytest.param("distributed", marks=pytest.mark.direct), "tessera"])
def either(request, tmp_path, log):
    pytest.importorskip(request.param)
    name = request.param.replace("tessera", "tessera.distributed")
    with Shared(tmp_path, name, log) as cluster:
        cluster.open()
        yield cluster


@pytest.fixture
def shared(tmp_path, log):
    with Shared(tmp_path, "tessera.distributed", log) as cluster:
        yield cluster


@pytest.mark.parametrize("how", ["killed", "closed"])
def test_a_dead_client_leaves_only_the_calls_that_others_need(either, log, how):
    colleague = either.colleague("""
first = client.submit(held, log)
until(lambda: log.count("held"))
def call(word, value=first):
    return client.submit(slow, log, word, 0, value, pure=False)
dropped = [call("dropped", i) for i in range(20)] + [call("dropped", call("dropped"))]
api.fire_and_forget([call("forgotten", call("input")), call("forgotten")])
kept = [call("variable", call("input")), call("queue")]
api.Variable("v").set(kept[0])
api.Queue("q").put(kept[1])
""")
    either.end(colleague, how)
    until(lambda: either.waiting() == 7)
    log(None, "go")

    assert either.api.Variable("v").get().result() == either.api.Queue("q").get().result() == 1
    until(lambda: either.waiting() == 0)
    ran = ["held", "go", "input", "input", "forgotten", "forgotten", "variable", "queue"]
    assert sorted(words(log)) == sorted(ran)


@pytest.mark.parametrize("how", ["killed", "closed"])
def test_the_actors_of_a_dead_client_are_freed_unless_they_are_shared(either, log, how):
    colleague = either.colleague("""
own, given = (client.submit(Tracked, log, word, actor=True) for word in ("own", "given"))
assert own.result().run("ran").result() == given.result().run("ran").result() == 7
api.Variable("v").set(given)
client.publish_dataset(data=client.submit(bytes, 2**20))
""")
    either.end(colleague, how)

    until(lambda: log.count("own"))
    assert either.api.Variable("v").get().result().run("ran").result() == 7
    assert either.client.get_dataset("data").result() == bytes(2**20)
    assert not log.count("given")


@pytest.mark.parametrize("options", ["", "optimize_graph=False"])
def test_a_forgotten_graph_outlives_its_client(either, log, options):
    colleague = either.colleague(f"""
delayed = calling.library("dask" if sys.argv[1] == "distributed" else "tessera").delayed
graph = delayed(slow)(log, "last", 0, delayed(held)(log))
api.fire_and_forget(client.compute(graph, {options}))
until(lambda: log.count("held"))
""")
    either.end(colleague, "killed")
    log(None, "go")
    until(lambda: log.count("last"))


def test_the_results_of_a_killed_client_are_freed_even_if_they_were_forgotten(shared, log):
    shared.open()
    colleague = shared.colleague("""
results = [client.submit(bytes, 2**22 + i) for i in range(3)]
api.wait(results)
api.fire_and_forget(client.submit(lambda _: bytes(2**22), client.submit(held, log)))
""")
    assert shared.status()["workers"][0]["object_bytes"] >= 3 * 2**22
    shared.end(colleague, "killed")
    log(None, "go")

    until(lambda: shared.waiting() == 0)
    until(lambda: shared.status()["workers"][0]["object_bytes"] == 0)


def test_the_tasks_of_a_killed_program_still_run(shared):
    shared.open()
    colleague = shared.colleague("""
from tessera.celery import Celery
sent = Celery().send_task("nobody.offers_this")
client.map("nobody.offers_this", range(5))
api.Variable("v").set(1)
""")
    until(lambda: shared.waiting() == 6)
    shared.end(colleague, "killed")
    until(lambda: shared.waiting() == 1)


GRAPH = """
first = client.submit(held, log)
futures = [client.submit(slow, log, "later", 0, first, pure=False) for _ in range(5)]
until(lambda: log.count("held"))
api.Variable("v").set(1)
print("ready", flush=True)
sys.stdin.readline()
assert client.gather(futures) == [1] * 5
"""


def test_after_a_restart_only_the_calls_of_the_living_run(shared, log, tmp_path):
    flags = "--journal", tmp_path
    shared.open(*flags)
    living = shared.colleague(GRAPH)
    dead = shared.colleague("""
futures = [client.submit(slow, log, "dropped", pure=False) for _ in range(5)]
api.fire_and_forget(client.submit(slow, log, "forgotten"))
""")
    for process in shared.started[0], dead:
        process.kill()
        process.wait()
    shared.scheduler("--host", "127.0.0.1", "--port", 0, "--no-dashboard", *flags)
    log(None, "go")

    living.communicate(timeout=PATIENCE)
    until(lambda: log.count("forgotten"))
    assert (living.returncode, log.count("later"), log.count("dropped")) == (0, 5, 0)


@contextlib.contextmanager
def cable(address):
    """Yield an address that leads to `address`, and a function that breaks all its connections."""
    host, port = address.removeprefix("tcp://").rsplit(":", 1)
    ends = []

    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(2**16):
                target.sendall(data)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                pair = server.accept()[0], socket.create_connection((host, int(port)))
                ends.extend(pair)
                for both in pair, pair[::-1]:
                    threading.Thread(target=copy, args=both, daemon=True).start()

    def cut():
        for end in [ends.pop() for _ in range(len(ends))]:
            with end, contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=accept, daemon=True).start()
        yield f"tcp://127.0.0.1:{server.getsockname()[1]}", cut
        server.shutdown(socket.SHUT_RDWR)
    cut()


def test_a_client_whose_connection_breaks_keeps_its_calls(shared, log, tmp_path):
    address = (client := shared.open("--journal", tmp_path)).scheduler_info()["address"]
    with cable(address) as (detour, cut):
        text = pathlib.Path(shared.file).read_text()
        assert address in text
        (file := tmp_path / "detour.json").write_text(text.replace(address, detour))
        file.chmod(0o600)
        colleague = shared.colleague(GRAPH, file)
        cut()
        until(lambda: "client left" in str(client.get_scheduler_logs()))
        log(None, "go")
        colleague.communicate(timeout=PATIENCE)
    assert (colleague.returncode, log.count("later")) == (0, 5)


# Of a thousand short tasks. The exact bound is tested on a model, since a busy machine adds some.
FEW = 20
LONG_JOBS = {
    "map": "futures = client.map(lambda _: slow(log, 'long', 0.1), range(1000), priority=9)",
    "prefetched": """
client.gather(client.map(abs, range(500)))
futures = client.map(lambda i: i > 200 and slow(log, "long", 0.015), range(5000))
""",
    "placed": """
futures = client.map(lambda _: slow(log, "long", 0.1), range(1000), workers=[*client.nthreads()])
""",
    "delayed": """
import tessera
futures = client.compute([tessera.delayed(slow)(log, "long", 0.1, i) for i in range(1000)])
""",
    "nested": """
def outer():
    api.wait(api.get_client().map(lambda _: slow(log, "long", 0.1), range(1000)))
future = client.submit(outer)
""",
    "array": """
import tessera.array as da
x = da.arange(1000, chunks=1)
future = client.compute(x.map_blocks(lambda x: slow(log, "long", 0.1, x), meta=x._meta).sum())
""",
}


def overtaken(log):
    """The long tasks that have started between the submission and the start of the small one."""
    seen = words(log)
    return seen[seen.index("submitted") : seen.index("small")].count("long")


def submit_small(client, log):
    """The first call makes the connections. The second is counted from its arrival."""
    client.submit(abs, -1).result(PATIENCE)
    future = client.submit(slow, log, "small")
    tessera.distributed.fire_and_forget(future)
    log(None, "submitted")
    future.result(PATIENCE)
    return overtaken(log)


@pytest.mark.parametrize("calls", ["threads", "runners"])
@pytest.mark.parametrize("job", LONG_JOBS)
@pytest.mark.thorough(both_modes=True)
def test_a_small_call_overtakes_the_long_job_of_another_client(shared, log, job, calls):
    client = shared.open(calls=calls)
    shared.colleague(LONG_JOBS[job])
    until(lambda: log.count("long") >= 2)
    assert submit_small(client, log) <= FEW


@pytest.mark.parametrize("workers", [1, 2])
def test_a_call_keeps_its_place_while_it_waits_for_a_long_function_on_chunks(shared, log, workers):
    client = shared.open(workers=workers)
    shared.colleague(LONG_JOBS["array"].replace("0.1", "2.5"))
    until(lambda: log.count("long") >= workers)
    future = client.submit(slow, log, "small")
    tessera.distributed.fire_and_forget(future)
    log(None, "submitted")
    future.result(PATIENCE)
    assert overtaken(log) <= 2 * workers


@pytest.mark.parametrize("workers", [1, 2])
def test_a_small_compute_overtakes_the_calls_of_another_client(shared, log, workers):
    shared.open(workers=workers)
    x = da.arange(1)
    assert x.map_blocks(lambda x: slow(log, "first", 0, x), meta=x._meta).compute() == 0
    shared.colleague(LONG_JOBS["map"].replace("0.1", "2.5"))
    until(lambda: log.count("long") >= workers)
    small = x.map_blocks(lambda x: slow(log, "small", 0, x), meta=x._meta)
    log(None, "submitted")
    assert small.compute() == 0
    assert overtaken(log) <= 2 * workers


def test_the_clients_of_an_actor_take_turns(shared, log):
    client = shared.open()
    made = client.submit(Tracked, log, "freed", actor=True)
    tessera.distributed.Variable("v").set(made)
    shared.colleague("""
actor = api.Variable("v").get().result()
futures = [actor.run("long", 0.1) for _ in range(1000)]
""")
    until(lambda: log.count("long"))
    future = made.result().run("small")
    tessera.distributed.fire_and_forget(future)
    log(None, "submitted")
    future.result(PATIENCE)
    assert overtaken(log) <= FEW


def test_nested_calls_go_before_the_other_calls_of_their_client(shared, log):
    """The only thread is busy until all calls are in the queue."""

    def outer():
        log(None, "begun")
        while not log.count("queued"):
            time.sleep(0.01)
        for _ in range(5):
            inner = tessera.distributed.get_client().submit(slow, log, "inner", pure=False)
            tessera.distributed.fire_and_forget(inner)
        held(log)

    client = shared.open()
    first = client.submit(outer)
    until(lambda: log.count("begun"))
    others = [client.submit(slow, log, "other", pure=False) for _ in range(5)]
    until(lambda: shared.waiting() == 6)
    log(None, "queued")
    until(lambda: shared.waiting() == 11)
    log(None, "go")
    client.gather([first, *others])
    assert words(log)[-10:] == ["inner"] * 5 + ["other"] * 5
