# SPDX-License-Identifier: Apache-2.0
"""Dask's launchers and commands, and what a cluster passes on to its workers."""

import asyncio
import http.client
import logging
import os
import sys
import threading
import urllib.parse

import folders
import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE, until
from tessera import config
from tessera._distributed.cluster.lifetime import Lifetime
from tessera._runtime import clock
from tessera.distributed import Client, LocalCluster, Scheduler, Worker, get_worker
from test_served import output, served

PROGRAMS = folders.HELPERS / "launchers.py"
SLOWER = [pytest.param(x, marks=pytest.mark.thorough) for x in ("objects", "subprocesses")]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("name", ["commands", "local", "local_jobs", "spec", *SLOWER])
@pytest.mark.sample(2)
def test_a_launcher_computes_and_leaves_no_keys(name, tmp_path):
    assert output("-m", "tessera", PROGRAMS, name, 200) == f"{name}: ok\n"
    assert not list(tmp_path.rglob("*.json"))


def test_scripts_of_all_batch_systems_name_a_private_file_and_no_key():
    found = served("""
        import dask_jobqueue, distributed.deploy, pathlib
        for name in "HTCondor LSF Moab OAR PBS SGE SLURM".split():
            own = {"HTCondor": {"disk": "1GB"}, "LSF": {"use_stdin": True}}.get(name, {})
            with getattr(dask_jobqueue, name + "Cluster")(
                cores=1, memory="1GB", security=True, shared_temp_directory="shared",
                scheduler_options={"host": "127.0.0.1", "dashboard_address": None}, **own
            ) as cluster:
                script, (file,) = cluster.job_script(), pathlib.Path("shared").glob("*/*.json")
                keys = [word for word in file.read_text().split('"') if len(word) == 40]
                assert "-m tessera -m distributed.cli.dask_worker" in script and str(file) in script
                assert keys and not any(key in script for key in keys)
                print(oct(file.stat().st_mode & 0o777))
        options = {"cores": 1, "memory": "1GB", "scheduler_options": {"host": "127.0.0.1"}}
        with dask_jobqueue.SLURMCluster(drain_time=20, **options) as own:
            assert "--drain-time 20" in own.job_script()
            assert isinstance(own, distributed.deploy.Cluster)
    """)
    assert found == "0o600\n" * 7


def test_only_the_listed_arguments_select_our_slurm_cluster_and_they_warn():
    found = served("""
        import dask_jobqueue, warnings
        local = {"host": "127.0.0.1", "dashboard_address": None}
        for flags in (
            ["--preload", "setup--module.py", "--log-file=a"],
            ["--spill-limit=1GB"],
            ["--lifetime 1h --run-calls threads"],
        ):
            with warnings.catch_warnings(record=True) as caught:
                warnings.simplefilter("always")
                cluster = dask_jobqueue.SLURMCluster(
                    cores=1, memory="1GB", scheduler_options=local, worker_extra_args=flags
                )
            with cluster:
                has_warned = any("import that class" in str(one.message) for one in caught)
                print(type(cluster).__module__, has_warned)
    """)
    assert found == "dask_jobqueue.slurm False\n" + "tessera.jobqueue True\n" * 2


def lifetime(**values):
    return config.set({f"distributed.worker.lifetime.{name}": x for name, x in values.items()})


def test_arguments_override_the_settings_of_the_lifetime():
    with lifetime(duration="1 hour", stagger="10 minutes", restart=True):
        assert Lifetime.of() == (3600, 600, True)
        assert Lifetime.of("2s", 0, False) == (2, 0, False)
        lengths = [Lifetime.of().end() - clock.now() for _ in range(100)]
    assert 2990 < min(lengths) < 3600 < max(lengths) <= 4200
    with lifetime(duration="soon"), pytest.raises(ValueError, match=r"lifetime\.duration"):
        LocalCluster(1)
    with pytest.raises(ValueError, match="negative"):
        LocalCluster(1, lifetime=-1)


@pytest.mark.filterwarnings("error")
@pytest.mark.thorough
def test_the_worker_of_a_local_cluster_ends_after_its_lifetime():
    with LocalCluster(1, 1, lifetime="10ms", dashboard_address=None) as cluster:
        until(lambda: not cluster.workers and not cluster.worker_count)


@pytest.mark.thorough
@pytest.mark.filterwarnings("error")
def test_workers_that_restart_keep_their_number_and_the_results():
    seen = set()
    with (
        lifetime(duration="2s", stagger="500ms", restart=True),
        LocalCluster(2, 1, allow_pickle=True, dashboard_address=None) as cluster,
        Client(cluster, timeout=PATIENCE) as client,
    ):
        x = da.arange(100, chunks=10).persist()
        while len(seen) < 5:
            seen |= {row["pid"] for row in cluster.workers.values()}
            assert x.sum().compute() == 4950 and client.submit(abs, -1).result() == 1
            assert cluster.worker_count <= 2
        until(lambda: cluster.worker_count == 2)


@pytest.mark.parametrize("restart", [False, pytest.param(True, marks=pytest.mark.thorough)])
def test_a_worker_object_follows_the_settings_of_the_lifetime(restart):
    async def main():
        async with (
            Scheduler(dashboard=False) as scheduler,
            Worker(scheduler.address, nthreads=1, allow_pickle=False) as worker,
        ):
            seen = set()
            while restart and len(seen) < 2:
                seen |= {row["pid"] for row in scheduler.identity()["workers"].values()}
                await asyncio.sleep(0.02)
            await asyncio.sleep(0) if restart else await worker.finished()

    with lifetime(duration="10ms", restart=restart):
        asyncio.run(asyncio.wait_for(main(), PATIENCE))


@pytest.mark.thorough
def test_the_command_dask_worker_follows_the_settings_of_the_lifetime(monkeypatch):
    monkeypatch.setenv("DASK_DISTRIBUTED__WORKER__LIFETIME__DURATION", "1s")
    with LocalCluster(0, dashboard_address=None) as cluster:
        file = cluster.scheduler_file
        output("-m", "tessera", "-m", "dask", "worker", "--nthreads=1", "--scheduler-file", file)


def test_an_address_without_its_keys_admits_nobody():
    found = served("""
        import distributed, os, subprocess, sys
        scheduler = distributed.Scheduler(host="127.0.0.1")
        code = f"import distributed; distributed.Client({scheduler.address!r}, timeout=0.2)"
        os.environ["TESSERA_KEY_DIRECTORY"] = "empty"
        print(subprocess.run([sys.executable, "-m", "tessera", "-c", code], capture_output=True).stderr)
    """)
    assert "PermissionError" in found


def test_servers_say_why_they_cannot_start():
    async def main():
        with pytest.raises(TimeoutError, match=r"absent\.json"):
            await Worker(scheduler_file="absent.json", death_timeout=0.1)
        async with Scheduler() as scheduler:
            with pytest.raises(RuntimeError, match="status 2"):
                await Worker(scheduler.address, memory_limit="much")

    asyncio.run(main())
    for options in ({"protocol": "ucx"}, {"preload": ["x"]}, {"security": {"tls_ca_file": "x"}}):
        with pytest.raises(NotImplementedError, match=min(options)):
            Scheduler(**options)
    with pytest.raises(ValueError, match="preload"):
        LocalCluster(preload="colorsys", allow_pickle=False)
    with pytest.raises(FileNotFoundError):
        LocalCluster(preload="absent.py")


def test_settings_variables_and_preloads_reach_calls_and_chunks(tmp_path):
    def seen():
        return [*config.get("library.pair"), int(os.environ["THIRD"]), get_worker().fourth]

    (tmp_path / "first.py").write_text("def dask_setup(worker): worker.fourth = 4")
    last = f"def dask_teardown(worker): open({str(tmp_path / 'ended')!r}, 'w').close()"
    options = {"env": {"THIRD": 3}, "preload": ["first.py", last], "allow_pickle": True}
    settings = {"library.pair": (1, 2), "library.lock": threading.Lock()}
    with config.set(settings), pytest.warns(UserWarning, match="library.lock"):
        client = Client(threads_per_worker=1, **options)
    with client:
        chunk = da.zeros(4).map_blocks(lambda x: x + seen(), meta=np.empty(0))
        assert chunk.compute().tolist() == client.submit(seen).result() == [1, 2, 3, 4]
        client.restart()
        assert client.submit(seen).result() == [1, 2, 3, 4]
    assert (tmp_path / "ended").exists()


@pytest.mark.direct
def test_calls_of_deployment_scripts(caplog):
    def log(text):
        logging.getLogger("library.part").error("%s!", text, exc_info=KeyError("why"))

    with Client(threads_per_worker=1, allow_pickle=True) as client:
        client.write_scheduler_file("copy.json")
        with Client(scheduler_file="copy.json") as other:
            (theirs,) = other.get_versions(True, ["pytest"])["workers"].values()
        assert theirs["packages"]["pytest"] == pytest.__version__
        assert theirs["packages"]["tessera"] == tessera.__version__
        assert theirs["host"]["python"].startswith(f"3.{sys.version_info.minor}.")
        client.forward_logging("library")
        client.submit(log, "heard").result()
        client.unforward_logging("library")
        client.submit(log, "unheard").result()
    assert caplog.record_tuples == [("library.part", logging.ERROR, "heard!")]
    assert "KeyError: 'why'" in caplog.text


def test_the_dashboard_works_behind_a_proxy(monkeypatch):
    def code(path, host="hub.example"):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        connection.request("GET", path, headers={"Host": host})
        found = connection.getresponse().status
        connection.close()
        return found

    monkeypatch.setenv("PREFIX", "/user/a")
    with Client(n_workers=0, dashboard_address="127.0.0.1:0") as client:
        port = urllib.parse.urlsplit(client.dashboard_link).port
        with config.set({"distributed.dashboard.link": "{PREFIX}/proxy/{port}/status"}):
            link, prefix = client.dashboard_link, f"/user/a/proxy/{port}"
            assert link == client.cluster.dashboard_link
        assert link.startswith(prefix)
        for name in ("", "page.js", "status.json"):
            path = urllib.parse.urljoin(link, name)
            assert code(path) == code(path.removeprefix(prefix)) == 200
        assert (code("/status"), code("/status", "localhost")) == (403, 403)
