# SPDX-License-Identifier: Apache-2.0
"""Dask's launchers and commands, and what a cluster passes on to its workers."""

import asyncio
import http.client
import logging
import os
import pathlib
import sys
import threading
import urllib.parse

import numpy as np
import pytest
import tessera.array as da
from tessera import config
from tessera.distributed import Client, LocalCluster, Scheduler, Worker, get_worker
from test_served import output, served

PROGRAMS = pathlib.Path(__file__).with_name("launchers.py")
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


def test_calls_of_deployment_scripts(caplog):
    def log(text):
        logging.getLogger("library.part").error("%s!", text, exc_info=KeyError("why"))

    with Client(threads_per_worker=1, allow_pickle=True) as client:
        client.write_scheduler_file("copy.json")
        with Client(scheduler_file="copy.json") as other:
            (theirs,) = other.get_versions(True, ["pytest"])["workers"].values()
        assert theirs["packages"]["pytest"] == pytest.__version__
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
        assert (code("/status"), code("/status", "localhost")) == (403, 200)
