# SPDX-License-Identifier: Apache-2.0
"""Clients whose process forks, or is killed."""

import os
import pathlib
import subprocess
import sys
import tempfile

import pytest
from daemons import PATIENCE, Daemons, until

MODULE = """
import os, subprocess, time
from tessera.celery import Celery

app = Celery("chores")

@app.task
def add(x, y): return x + y

@app.task
def command(path): subprocess.run(["sh", "-c", f"touch {path}; exec sleep 999"])

def hold(value, path):
    open(path + ".begun", "w").close()
    while not os.path.exists(path): time.sleep(0.01)
    return value
"""

FORKING = """
import os, sys, threading, chores, numpy, tessera.array as da
from tessera.distributed import Client, default_client, wait
from tessera.celery.result import AsyncResult

client = Client({arguments})
x = da.arange(10, chunks=3)
done, result = client.submit(lambda: 5), chores.add.delay(1, 2)
assert (done.result(), result.get()) == (5, 3)
name = result.id
pending = [client.submit(chores.hold, 6, "go"),
           client.compute(da.ones(1).map_blocks(chores.hold, "go", meta=numpy.ones(0)).sum())]
late = chores.add.apply_async((1, 2), countdown=999)
pending[0].add_done_callback(id)

def child(uses_client):
    for wait_for in (pending[0].result, pending[1].result):
        try:
            wait_for()
        except Exception as error:
            assert "forked" in str(error), repr(error)
        else:
            raise AssertionError
    assert len(wait(pending).done) == 2
    assert (late.state, result.get()) == ("PENDING", 3)  # results of tasks connect again
    called = threading.Event()
    pending[0].add_done_callback(lambda _: called.set())
    called.wait()
    assert (done.result(), chores.add.delay(3, 4).get(), AsyncResult(name).get()) == (5, 7, 3)
    if uses_client:
        assert default_client() is client
        assert client.submit(lambda a: a + 1, done).result() == 6
        assert client.gather(client.map(abs, [-1, -2])) == [1, 2]
        before = client.scheduler_info()["tasks_done"]
        assert client.compute(x.sum()).result() == x.sum().compute() == 45
        assert client.scheduler_info()["tasks_done"] > before
        if os.fork() == 0:
            sys.exit(client.submit(abs, 0).result())
        assert os.wait()[1] == 0
    client.shutdown()
    assert client.status == "closed"

for uses_client in (True, False):
    if os.fork() == 0:
        sys.exit(child(uses_client))
    assert os.wait()[1] == 0
open("go", "w").close()
late.revoke()
print(client.gather(pending) == [6, 1], client.submit(abs, -7).result())
client.close()
"""


def run(room, code, **environment):
    (room / "chores.py").write_text(MODULE)
    return subprocess.run(
        [sys.executable, "-c", code],
        cwd=room,
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        text=True,
        timeout=PATIENCE,
        check=False,
    )


@pytest.mark.thorough
def test_a_client_with_its_own_cluster_works_in_forked_children(tmp_path):
    arguments = "threads_per_worker=2, python_modules=['chores.py']"
    assert run(tmp_path, FORKING.format(arguments=arguments)).stdout == "True 7\n"


def test_the_exit_of_a_forked_child_leaves_the_cluster_alone(tmp_path):
    code = f"""if True:
        import os, sys
        from tessera.distributed import Client
        with Client(n_workers=0, timeout={PATIENCE}) as client:
            client.submit(lambda: 0).result()
            if os.fork() == 0:
                sys.exit()
            os.wait()
            print(os.path.exists(client.cluster.scheduler_file), client.submit(lambda: 7).result())
    """
    done = run(tmp_path, code)
    assert (done.returncode, done.stdout) == (0, "True 7\n")


def test_a_client_that_outlives_its_module_is_silent(tmp_path, capfd):
    code = f"""if True:
        import json, sys
        import tessera.distributed
        sys.kept = json, tessera.distributed  # Python clears these in the reverse order
        json.kept = tessera.distributed.Client(n_workers=0, timeout={PATIENCE})
    """
    done = run(tmp_path, code)
    assert (done.returncode, capfd.readouterr().err) == (0, "")


def test_a_client_of_an_address_works_in_forked_children(tmp_path):
    (tmp_path / "chores.py").write_text(MODULE)
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        flags = ("--nthreads=2", "--allow-pickle", "--python-module=chores.py")
        daemons.start("tessera-worker", *flags, cwd=tmp_path)
        code = FORKING.format(arguments=f"{daemons.file!r}, timeout={PATIENCE}")
        assert run(tmp_path, code).stdout == "True 7\n"


def processes_with(mark):
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/environ"):
        try:
            found += [path.parent.name] * (mark.encode() in path.read_bytes())
        except OSError:
            continue
    return found


def test_a_killed_client_leaves_nothing_of_its_busy_cluster(tmp_path):
    code = """if True:
        import os, threading, time, chores, numpy as np, tessera.array as da
        from tessera.distributed import Client
        made = []
        thread = threading.Thread(target=lambda: made.append(Client(python_modules=["chores.py"])))
        thread.start(); thread.join()
        da.from_array(np.ones(10**6)).sum().compute()
        chores.command.delay("started")
        future = made[0].compute(da.ones(1).map_blocks(chores.hold, "never", meta=np.ones(0)))
        while not (os.path.exists("started") and os.path.exists("never.begun")): time.sleep(0.01)
        print(os.listdir(os.environ["TMPDIR"]), flush=True)
        os.kill(os.getpid(), 9)
    """
    with tempfile.TemporaryDirectory(dir="/tmp") as short:  # which has room for sockets
        done = run(tmp_path, code, TMPDIR=short, XDG_RUNTIME_DIR="", MARK=f"mark of {short}")
        assert done.returncode == -9
        assert "tessera-" in done.stdout
        until(lambda: not processes_with(f"mark of {short}"))
        assert [path.name for path in pathlib.Path(short).rglob("*")] == [f"tessera-{os.getuid()}"]
