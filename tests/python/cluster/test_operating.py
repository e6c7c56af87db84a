# SPDX-License-Identifier: Apache-2.0
"""What an operator does with a cluster: large nodes, logs, plugins, restarts and resources."""

import concurrent.futures
import inspect
import json
import logging
import os
import subprocess
import sys
import time
import types
import uuid
import zipfile

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera import _core
from tessera.distributed import Client, LocalCluster, WorkerPlugin, get_worker, wait

OK = {"status": "OK"}


@pytest.fixture(autouse=True)
def by_value():
    """Workers that are started by hand cannot import this module."""
    cloudpickle.register_pickle_by_value(sys.modules[__name__])
    yield
    cloudpickle.unregister_pickle_by_value(sys.modules[__name__])


@pytest.fixture
def daemons(tmp_path):
    with Daemons(tmp_path) as started:
        started.environment["TMPDIR"] = str(tmp_path)
        yield started


def connect(daemons, workers):
    until(lambda: os.path.exists(daemons.file))
    client = Client(daemons.file, timeout=PATIENCE)
    client.wait_for_workers(workers, PATIENCE)
    return client


class Marks(WorkerPlugin):
    """Sets an attribute, slowly, and leaves a line for each set-up and tear-down."""

    def __init__(self, path, value):
        self.path, self.value = path, value

    def note(self, word):
        with open(self.path, "a") as file:
            file.write(f"{word} {self.value} {os.getpid()}\n")

    def setup(self, worker):
        time.sleep(0.1)
        worker.mark = self.value
        self.note("up")

    async def teardown(self, worker):
        del worker.mark
        self.note("down")


def mark():
    return getattr(get_worker(), "mark", 0)


def everywhere(client, function):
    """The results of a function in a call and in functions on chunks."""
    blocks = da.zeros(5, chunks=2).map_blocks(lambda block: block + function(), dtype=float)
    return {client.submit(function).result(PATIENCE), *blocks.compute()}


def test_signatures_begin_with_those_of_dask():
    methods = "retire_workers restart restart_workers get_worker_logs get_scheduler_logs"
    methods += " register_plugin unregister_worker_plugin register_worker_callbacks upload_file"
    code = f"""if True:
        import inspect, json, distributed
        found = (inspect.signature(getattr(distributed.Client, x)) for x in {methods.split()})
        print(json.dumps([list(one.parameters) for one in found]))
    """
    theirs = json.loads(subprocess.check_output([sys.executable, "-c", code], timeout=PATIENCE))
    for method, names in zip(methods.split(), theirs, strict=True):
        ours = inspect.signature(getattr(Client, method)).parameters
        assert [name for name in ours if name != "asynchronous"] == names


@pytest.mark.thorough
def test_plugins_and_files_reach_all_code_on_later_and_restarted_workers(daemons, tmp_path):
    name, marks = f"uploaded_{uuid.uuid4().hex}", tmp_path / "marks"
    (module := tmp_path / f"{name}.py").write_text("VALUE = 1")
    with zipfile.ZipFile(archive := tmp_path / "more.zip", "w") as file:
        file.writestr(f"{name}_more/__init__.py", "VALUE = 2")
    scheduler = daemons.scheduler("--journal", tmp_path / "journal")
    first = daemons.worker("--allow-pickle", "--name=first")

    def both():
        return mark() + __import__(name).VALUE

    with connect(daemons, 1) as client:
        (address,) = client.nthreads()
        assert client.upload_file(module) == {address: OK}
        assert client.register_plugin(Marks(marks, 10), name="marks") == {address: OK}
        assert everywhere(client, both) == {11}
        client.upload_file(archive)
        module.write_text(f"from {name}_more import VALUE")
        client.upload_file(module)
        client.register_plugin(Marks(marks, 20), name="marks")
        assert everywhere(client, both) == {22}
        assert list(client.retire_workers([address])) == [address]
        assert first.wait(PATIENCE) == 0
    scheduler.kill()
    scheduler.wait()
    daemons.scheduler("--journal", tmp_path / "journal")
    daemons.worker("--allow-pickle", "--name=second")
    with connect(daemons, 1) as client:
        assert everywhere(client, both) == {22}
        before = client.scheduler_info()["workers"][0]["pid"]
        assert client.restart_workers(["second"]) == {"second": "OK"}
        assert client.scheduler_info()["workers"][0]["pid"] != before
        assert everywhere(client, both) == {22}
        assert list(client.unregister_worker_plugin("marks").values()) == [OK]
        assert everywhere(client, both) == {2}
        with pytest.raises(ValueError, match="marks does not exist"):
            client.unregister_worker_plugin("marks")
        assert len(list(tmp_path.glob("tessera-worker-*"))) == 1
    lines = [line.split(" ", 1) for line in marks.read_text().splitlines()]
    ups, downs = ([rest for word, rest in lines if word == kind] for kind in ("up", "down"))
    assert sorted(ups) == sorted(downs) and len(set(ups)) == len(ups) == 8


@pytest.mark.direct
def test_failures_of_plugins_are_raised_and_logged(tmp_path):
    class Broken(WorkerPlugin):
        name, idempotent = "broken", True

        def setup(self, worker):
            raise KeyError("no licence")

    class Watches(WorkerPlugin):
        def transition(self, key, start, finish, **kwargs):
            pass

    def chatter(dask_worker):
        for number in range(3000):
            logging.getLogger("distributed.worker").info("%s\n%d", "é" * 100, number)

    with Client(n_workers=1, threads_per_worker=1) as client:
        with pytest.raises(KeyError, match="no licence"):
            client.register_plugin(Broken())
        assert client.register_plugin(Broken()) == {}
        ((address, (entry,)),) = client.get_worker_logs(n=1).items()
        assert entry[0] == "ERROR" and "broken failed to set up" in entry[1]
        for plugin, kind in (Broken, TypeError), (1, TypeError), (Watches(), NotImplementedError):
            with pytest.raises(kind, match="register_plugin"):
                client.register_plugin(plugin)

        client.register_worker_callbacks(chatter)
        entries = client.get_worker_logs(workers=[address])[address]
        numbers = [int(text.split("\n")[1]) for _, text in entries]
        assert (
            500 < len(numbers) < 2**18 / 200 and numbers == [*range(2999, -1, -1)][: len(numbers)]
        )
        newest = client.get_scheduler_logs()
        assert [level for level, text in newest if "worker joined" in text] == ["INFO"]
        assert "plugin registered" in newest[0][1] and client.get_scheduler_logs(2) == newest[:2]

        client.register_worker_plugin(Marks(tmp_path / "marks", 3))
        assert everywhere(client, mark) == {3}  # this client runs the call itself
    assert f"down 3 {os.getpid()}\n" in (tmp_path / "marks").read_text()


def test_a_worker_without_allow_pickle_runs_no_plugin(daemons, tmp_path):
    daemons.scheduler()
    until(lambda: os.path.exists(daemons.file))
    with Client(daemons.file, timeout=PATIENCE) as client:
        assert client.register_plugin(Marks(tmp_path / "marks", 1)) == {}
        (module := tmp_path / "offered.py").write_text("def twice(x):\n    return 2 * x\n")
        worker = daemons.worker("--no-nanny", "--python-module", module, "--resources", "A=1,B=.5")
        with tessera.annotate(resources={"B": 0.5}):
            assert client.submit("offered.twice", 4).result(PATIENCE) == 8
        client.submit("offered.twice", None).exception(PATIENCE)
        client.wait_for_workers(1, PATIENCE)
        ((address, entries),) = client.get_worker_logs().items()
        assert any(level == "ERROR" and "TypeError" in text for level, text in entries)
        with pytest.raises(PermissionError, match="--allow-pickle"):
            client.upload_file(module)
        with pytest.raises(ValueError, match="nanny"):
            client.restart_workers([address])
        client.restart(wait_for_workers=False)
        assert worker.wait(PATIENCE) == 0 and not (tmp_path / "marks").exists()


def test_retired_workers_hand_on_their_chunks_and_a_restart_cancels_all_calls(tmp_path):
    def counted(block):
        with open(tmp_path / "count", "a") as file:
            file.write("x")
        return block

    with (
        LocalCluster(3, 1, allow_pickle=True) as cluster,
        Client(cluster.scheduler_file, set_as_default=False) as other,
        Client(cluster) as client,
    ):
        client.wait_for_workers(3, PATIENCE)
        x = da.arange(60_000, chunks=10_000).map_blocks(counted, dtype=int).persist()
        wait(x)
        count = (tmp_path / "count").read_text()
        assert client.retire_workers(["tcp://nowhere:1"]) == {}
        listed = client.scheduler_info()["workers"]
        retired = client.retire_workers(list(listed)[:1])
        assert list(retired) == listed.keys()[:1] and all(name in listed for name in retired)
        retired |= client.retire_workers(n=1)
        assert len(retired) == 2 and all(row["nthreads"] == 1 for row in retired.values())
        (last,) = client.nthreads()
        assert last not in retired and client.retire_workers([last]) == {}
        assert x.sum().compute() == 60_000 * 59_999 // 2
        assert (tmp_path / "count").read_text() == count

        begun = tmp_path / "begun"
        future = other.submit(lambda: (begun.touch(), time.sleep(PATIENCE)))
        until(begun.exists)
        assert client.restart() is client
        with pytest.raises(concurrent.futures.CancelledError):
            future.result(PATIENCE)
        ((address, entries),) = client.get_worker_logs(nanny=True).items()
        assert address != last and "starts again" in entries[0][1]
        cluster.scale(2)
        assert len(client.nthreads()) == 2


def test_calls_hold_the_resources_of_their_worker(daemons, tmp_path):
    def exclusive(number):
        (lock := tmp_path / "lock").touch(exist_ok=False)
        time.sleep(0.02)
        lock.unlink()
        return get_worker().name

    daemons.scheduler()
    daemons.worker("--allow-pickle", "--name=plain")
    with connect(daemons, 1) as client:
        futures = client.map(exclusive, range(8), resources={"GPU": 1.5})
        assert client.submit(abs, -1).result(PATIENCE) == 1 and not any(x.done() for x in futures)
        daemons.worker("--allow-pickle", "--name=gpu", "--resources", "GPU=2 MEM=1e9", threads=2)
        assert client.gather(futures) == ["gpu"] * 8
        rows = client.scheduler_info()["workers"]
        assert [row["resources"] for row in rows] == [{}, {"GPU": 2, "MEM": 1e9}]

        calls = [tessera.delayed(exclusive)(number) for number in range(4)]
        assert client.gather(client.compute(calls, resources={"GPU": 2})) == ["gpu"] * 4
        with tessera.annotate(resources={"MEM": 6e8}):
            calls = [tessera.delayed(exclusive)(number) for number in range(4)]
        assert tessera.compute(*calls) == ("gpu",) * 4
        pieces = [
            da.from_delayed(tessera.delayed(np.array)([x == "gpu"]), (1,), bool) for x in calls
        ]
        assert da.concatenate(pieces).compute().all()

        with pytest.raises(ValueError, match="none of the given workers"):
            client.submit(abs, 1, workers=["plain"], resources={"GPU": 1})
        for wrong in {"G PU": 1}, {"GPU": -1}, {"GPU": "1"}, ["GPU"]:
            with pytest.raises((TypeError, ValueError), match=r"submit: .*resource"):
                client.submit(abs, 1, resources=wrong)
        with pytest.raises(NotImplementedError, match="not to arrays"):
            client.compute(da.ones(3).sum(), resources={"GPU": 1}).result(PATIENCE)
        with tessera.annotate(resources={"GPU": 1}), pytest.warns(UserWarning, match="chunks"):
            da.ones(3).map_blocks(lambda block: block)
    assert "--resources" in daemons.run("tessera-worker", "--resources", "GPU").stderr


def test_512_threads_give_the_same_bits():
    def results(**options):
        x = da.random.default_rng(1).random((1500, 700), chunks=(70, 90))
        return tessera.compute(x @ x.T, x.std(axis=0), da.linalg.qr(x[:, :90])[1], **options)

    expected = results()
    embedded = types.SimpleNamespace(session=_core.Session("embedded", threads=512))
    with Client(n_workers=1, threads_per_worker=512, memory_limit="2GB") as client:
        assert list(client.nthreads().values()) == [512]
        for found in results(), results(scheduler=embedded):
            assert [one.tobytes() for one in found] == [one.tobytes() for one in expected]
    assert _core.profile(embedded.session).startswith("512 ")
    embedded.session.close()


@pytest.mark.parametrize(
    ("options", "reason"),
    [({"threads_per_worker": 513}, "--nthreads"), ({"memory_limit": "2MB"}, "too small")],
)
def test_a_worker_that_cannot_start_fails_the_client_with_its_reason(monkeypatch, options, reason):
    # On a busy machine, the client would stop waiting before the worker has loaded its modules.
    monkeypatch.setattr("tessera._distributed.cluster.local.SETTLE_SECONDS", PATIENCE)
    with pytest.raises(RuntimeError, match=reason):
        Client(n_workers=1, **options)


def test_a_default_client_keeps_to_the_cpu_quota():
    mock = """
        mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir cpu && ln -s cpu cpu,cpuacct
        echo 100000 | tee cpu/cpu.cfs_quota_us > cpu/cpu.cfs_period_us
        echo 100000 100000 > cpu.max && cd / && exec "$@"
    """
    inside = ["unshare", "--map-root-user", "--mount", "--cgroup", "sh", "-ec", mock, "sh"]
    if (
        len(os.sched_getaffinity(0)) < 2
        or subprocess.run([*inside, "true"], check=False).returncode
    ):
        pytest.skip("needs two processors and a private mount namespace")
    code = "from tessera.distributed import Client; print(*Client().nthreads().values())"
    said = subprocess.check_output([*inside, sys.executable, "-c", code], timeout=PATIENCE)
    assert said == b"1\n"
