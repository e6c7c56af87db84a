# SPDX-License-Identifier: Apache-2.0
"""Programs for Dask that compute through one launcher each.

    python -m tessera launchers.py NAME [SIZE]

scripts/launchers.sh runs them on real batch systems, and test_launchers.py runs those that need
only this machine.
"""

import asyncio
import os
import pathlib
import socket
import subprocess
import sys
import time

import dask
import dask.array as da
import distributed
from distributed import Client

SIZE = int(sys.argv[2]) if sys.argv[2:] else 10000
LOOPBACK = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
JOB = {"cores": 2, "processes": 2, "memory": "2GB"}
QUICKLY = {"interval": "100ms", "wait_count": 3}


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


def compute(client):
    means = da.random.normal(size=(SIZE, SIZE), chunks=SIZE // 10).mean(axis=0).compute()
    assert means.shape == (SIZE,)
    assert abs(means.std() * SIZE**0.5 - 1) < 5 / SIZE**0.5
    assert client.submit(os.getpid).result() != os.getpid()
    assert (
        da.ones(2, chunks=1).map_blocks(lambda x: x * len(repr(x.tolist()))).sum().compute() == 10
    )
    print(f"{sys.argv[1]}: ok", flush=True)


def use(cluster, workers):
    with cluster, Client(cluster) as client:
        assert client.cluster is cluster
        compute(client)
        cluster.wait_for_workers(workers, timeout=120)
        assert "worker joined" in cluster.get_logs()["Scheduler"]
        assert cluster.scheduler_address in cluster._repr_html_()


def follow_load(cluster):
    """The client connects first, while nothing says that workers will come."""
    with cluster, Client(cluster) as client:
        cluster.adapt(minimum=0, maximum=2, target_duration="100ms", **QUICKLY)
        compute(client)
        kept, event = da.arange(10**6, chunks=10**5).persist(), distributed.Event()
        calls = client.map(lambda _: event.wait(), range(4))
        client.wait_for_workers(2, timeout=120)
        event.set()
        client.gather(calls)
        until(lambda: len(cluster.scheduler_info["workers"]) == 1)
        assert kept.sum().compute() == sum(range(10**6))
        del kept, calls
        until(lambda: not cluster.scheduler_info["workers"])
        assert client.submit(abs, -3).result() == 3


def local():
    follow_load(distributed.LocalCluster(n_workers=0, threads_per_worker=1))


def spec():
    scheduler = {"cls": distributed.Scheduler, "options": LOOPBACK}
    worker = {"cls": distributed.Nanny, "options": {"nthreads": 1, "memory_limit": 1e9}}
    follow_load(distributed.SpecCluster(scheduler=scheduler, worker=worker))


def objects():
    async def main():
        async with distributed.Scheduler(idle_timeout="3s", **LOOPBACK) as scheduler:
            async with distributed.Worker(scheduler.address, name=7, lifetime="1s") as worker:
                assert worker.status == distributed.Status.running
                assert worker.address.startswith("tcp://127.0.0.1:")
                await worker.finished()
            await scheduler.finished()
        print("objects: ok")

    asyncio.run(main())


def subprocesses():
    use(distributed.SubprocessCluster(n_workers=1, **LOOPBACK), 1)


def commands():
    """The worker starts first, and knows only another name of the scheduler's host."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    lines = (
        f"distributed.cli.dask_worker localhost:{port} --nworkers 2 --nthreads 1 --name w "
        "--resources GPU=1 --death-timeout 120 --preload colorsys",
        f"dask scheduler --host 127.0.0.1 --port {port} --no-dashboard --scheduler-file s.json",
    )
    started = [subprocess.Popen([sys.executable, "-m", *line.split()]) for line in lines]
    try:
        client = Client(scheduler_file="s.json", timeout=120)
        compute(client)
        client.wait_for_workers(2, timeout=120)
        names = {row["name"] for row in client.scheduler_info()["workers"].values()}
        assert names == {"w-0", "w-1"}
        assert client.submit(lambda: "colorsys" in sys.modules, resources={"GPU": 1}).result()
        distributed.fire_and_forget(client.submit(time.sleep, 600))
        client.shutdown()
        assert [one.wait(50) for one in started] == [0, 0]
    finally:
        for one in started:
            one.kill()


def local_jobs():
    from dask_jobqueue.local import LocalCluster

    use(LocalCluster(1, cores=1, memory="1GB", scheduler_options=LOOPBACK), 1)


def slurm():
    from dask_jobqueue import SLURMCluster

    cluster = SLURMCluster(**JOB)
    cluster.adapt(maximum_jobs=1, wait_count=30)
    use(cluster, 2)
    until(lambda: not subprocess.check_output(["squeue", "--noheader"]))


def slurm_runner():
    from dask_jobqueue.slurm import SLURMRunner

    with SLURMRunner() as runner, Client(runner) as client:
        client.wait_for_workers(runner.n_workers)
        compute(client)


def ssh():
    """The script gives each connection its own key directory, as on hosts that share no files."""
    dask.config.set({"library.scale": 4})
    options = {"client_keys": ["user_key"], "known_hosts": "known_hosts", "agent_path": None}
    each = [options | {"env": {"TESSERA_KEY_DIRECTORY": os.path.abspath(x)}} for x in "abc"]
    cluster = distributed.SSHCluster(["localhost"] * 3, each, worker_options={"nthreads": 1})
    with Client(cluster) as client:
        assert client.submit(lambda: dask.config.get("library.scale")).result() == 4
    (file,) = pathlib.Path("a").iterdir()
    secrets = [word for word in file.read_bytes().split(b'"') if len(word) == 40]
    commands = subprocess.check_output(["ps", "axww"])
    assert secrets
    assert not any(word in commands for word in secrets)
    use(cluster, 2)
    until(lambda: b"tessera-worker" not in subprocess.check_output(["ps", "axww"]))


def mpi():
    from dask_mpi import initialize

    initialize()
    compute(Client())


if __name__ == "__main__":
    globals()[sys.argv[1]]()
