# SPDX-License-Identifier: Apache-2.0
"""Dask's files and variables are read as Dask reads them, and take effect or cause one warning."""

import os
import pathlib
import subprocess
import sys
import threading
import warnings

import dask.config
import distributed
import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE
from tessera import config
from tessera._runtime import settings as _settings
from tessera._runtime import settings_known, settings_sources
from tessera.distributed import Client, LocalCluster
from tessera.jobqueue import SLURMCluster

pytestmark = pytest.mark.direct

FILES = {
    "root/a.yaml": "\ufeffmine:\n  a: 1\n  b-c: 1\n  deep: {x: 1, Y_Z: 1}\n  list: [1, 2]\n",
    "root/b.YML": "  mine:\n    b_c: 2\n",
    "root/c.txt": "mine: {a: 9}",
    "root/inner/d.yaml": "mine: {a: 9}",
    "root/empty.yaml": "# mine: {a: 9}\n",
    ".config/dask/a.json": '{"mine": {"deep": {"x": 3}, "list": [3]}}',
    ".config/dask/b.yaml": '"mine":\n  deep:\n',
    "own": "mine: {d: 4, e: 4}",
}
VARIABLES = {
    "DASK_MINE__E": "5",
    "DASK_MINE__DEEP__NEW_ONE": "[1, 'a']",
    **{
        f"DASK_MINE__V{at}": text
        for at, text in enumerate(["true", "NULL", "1e3", "007", "", "1 GB", "{'a': 1}"])
    },
}


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith("DASK_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("DASK_ROOT_CONFIG", str(tmp_path / "root"))
    monkeypatch.setenv(_settings.WARNED_VARIABLE, "")
    monkeypatch.setattr(
        _settings, "is_for_dask", False
    )  # other tests import the module that sets it
    for name, empty in {"assigned": {}, "origin": {}, "_loaded": []}.items():
        monkeypatch.setattr(_settings, name, empty)
    return tmp_path


def write(home, text, name=".config/dask/dask.yaml"):
    (home / name).parent.mkdir(parents=True, exist_ok=True)
    (home / name).write_text(text, encoding="utf-8")


def run(*words, **variables):
    words, env = [sys.executable, *words], os.environ | variables
    return subprocess.run(
        words, env=env, capture_output=True, text=True, timeout=PATIENCE, check=False
    )


def warnings_of(action):
    with warnings.catch_warnings(record=True) as seen:
        warnings.simplefilter("always")
        action()
    return [str(one.message) for one in seen]


def test_sources_are_found_and_merged_as_in_dask(home, monkeypatch):
    for name, text in FILES.items():
        write(home, text, name)
    for name, value in (VARIABLES | {"DASK_CONFIG": str(home / "own")}).items():
        monkeypatch.setenv(name, value)
    paths = dask.config._get_paths()
    theirs = dask.config.collect(paths)

    assert settings_sources.search_path() == paths
    assert len(config.get("mine")) == len(theirs["mine"])
    for name in [*theirs["mine"], "b-c", "b_c", "deep.Y-Z", "deep.new-one"]:
        assert config.get(f"mine.{name}", "absent") == dask.config.get(
            f"mine.{name}", config=theirs
        )


def test_inherited_settings_lie_between_files_and_variables(home, monkeypatch):
    write(home, "mine: {a: 1, b: 1, c: 1}")
    inherited = dask.config.serialize({"mine": {"b": 2, "c": 2}})
    monkeypatch.setenv("DASK_INTERNAL_INHERIT_CONFIG", inherited)
    monkeypatch.setenv("DASK_MINE__C", "3")
    assert config.get("mine") == {"a": 1, "b": 2, "c": 3}
    with pytest.raises(ValueError, match="DASK_INTERNAL_INHERIT_CONFIG is malformed"):
        settings_sources.collect(env={"DASK_INTERNAL_INHERIT_CONFIG": "nothing"})


@pytest.mark.parametrize("size", ["1e6", "1e3 kB", "1MB", 1e6, "0.000001TB"])
def test_the_chunk_size_has_the_forms_that_dask_parses(size):
    with config.set({"array.chunk-size": size}):
        assert da.ones(10**8, dtype="i1").chunksize == (dask.utils.parse_bytes(size),)


def test_set_overrides_the_sources_until_its_block_ends_or_a_refresh(home):
    write(home, "mine: {a: 1, b_c: 2}")
    with config.set({"mine": {"d": 3}}), config.set(mine__b_c=4, mine__d=5):
        assert config.get("mine") == {"a": 1, "b_c": 4, "d": 5}
    assert config.get("mine") == {"a": 1, "b_c": 2}
    config.set({"mine.a": 6})
    write(home, "mine: {a: 7}")
    config.refresh()
    assert config.get("mine") == {"a": 7}
    config.refresh(paths=[], env={"DASK_MINE": "8"})
    assert config.get("mine") == 8


def test_the_chunk_size_applies_but_changes_no_random_number(home):
    expected = da.random.default_rng(1).normal(size=2**18).compute()
    write(home, "array:\n  chunk_size: 1MiB\n")
    config.refresh()
    x = da.random.default_rng(1).normal(size=2**18)
    assert x.chunksize == (2**17,)
    np.testing.assert_array_equal(x.compute(), expected)


def test_the_scheduler_applies_unless_it_can_only_be_meant_for_dask(monkeypatch):
    config.refresh(env={"DASK_SCHEDULER": "sync"})
    assert tessera.delayed(threading.get_ident)().compute() == threading.get_ident()
    with monkeypatch.context() as changed:
        changed.setenv("TESSERA_SCHEDULER", "embedded")
        assert config.scheduler() is None
    config.refresh(env={"DASK_SCHEDULER": "distributed"})
    assert da.ones(3).sum().compute() == 3


@pytest.mark.parametrize("text", ["a: [1", "- 1", "a: !!python/name:os.system"])
def test_a_malformed_file_is_named(home, text):
    write(home, text, "root/bad.yaml")
    write(home, "mine: 1")
    (message,) = warnings_of(lambda: (config.get("mine"), config.refresh()))
    assert "root/bad.yaml is malformed" in message
    assert config.get("mine") == 1
    served = run("-m", "tessera", "-c", "import dask")
    assert f"ValueError: the settings file {home}/root/bad.yaml" in served.stderr


def test_pyyaml_is_needed_only_for_a_file_with_content(home, monkeypatch):
    monkeypatch.setitem(sys.modules, "yaml", None)
    write(home, "# jobqueue:\n\n#   slurm:\n")
    assert warnings_of(config.refresh) == []
    write(home, "mine: 1")
    assert "dask.yaml needs PyYAML" in warnings_of(config.refresh)[0]


def test_only_settings_that_ask_for_something_else_cause_a_warning(home):
    for package in (dask, distributed):
        file = pathlib.Path(package.__file__).with_name(f"{package.__name__}.yaml")
        write(home, file.read_text(), f"root/{file.name}")
    write(
        home,
        "gateway: {address: x}\narray: {backend: cupy}\narray.chunk-size: 1\nscheduler: ray",
    )

    (message,) = warnings_of(
        lambda: (config.refresh(), _settings.check_cluster(), config.refresh())
    )

    names = "array.backend, array.chunk-size (as a single key), scheduler"
    assert sorted(message.partition(": ")[2].split(", ")) == names.split(", ")
    assert warnings_of(lambda: da.ones(1).compute()) == []
    assert warnings_of(lambda: config.set({"array.slicing.split_large_chunks": False})) == []
    assert len(warnings_of(lambda: [config.set(array_plugins=[print]) for _ in "ab"])) == 1


def test_known_defaults_are_those_of_dask():
    theirs = dask.config.merge(*dask.config.defaults)
    for name, value in settings_known.DEFAULTS.items():
        assert dask.config.get(name, value, config=theirs) == value, name


def test_workers_do_not_repeat_a_warning():
    code = """
import dask.array as da
from distributed import Client
def chunk():
    import dask.array
    return dask.array.ones(2**20).chunksize[0]
with Client(n_workers=1, threads_per_worker=1, silence_logs=False) as client:
    print(client.submit(chunk).result())
"""
    settings = {"DASK_DISTRIBUTED__WORKER__MEMORY__TARGET": "0.5", "DASK_ARRAY__CHUNK_SIZE": "1MiB"}
    done = run("-m", "tessera", "-c", code, **settings)
    assert done.stdout == f"{2**17}\n", done.stderr
    assert done.stderr.count("distributed.worker.memory.target") == 1


def test_a_cluster_cannot_be_insecure_if_encryption_is_required(home):
    write(home, "distributed: {comm: {require-encryption: true}}")
    with pytest.raises(ValueError, match="require-encryption"):
        LocalCluster(1, 1, insecure=True)


def test_clusters_and_clients_follow_the_settings(home):
    write(
        home,
        f"temporary-directory: {home}/scratch\n"
        "distributed:\n"
        "  scheduler: {idle-timeout: 1 hour, worker-ttl: null, work-stealing: false}\n"
        "  worker: {memory: {max-spill: 1 GB}}\n",
    )
    assert warnings_of(config.refresh) == []
    with pytest.warns(UserWarning, match="Tessera: distributed.scheduler.work-stealing$"):
        cluster = LocalCluster(1, 1)
    with cluster, config.set(scheduler_address=cluster.scheduler_file), Client() as client:
        assert client.cluster is None
        client.wait_for_workers(1, PATIENCE)
        lines = [path.read_bytes() for path in commands_naming(cluster.scheduler_file)]
    for flag in (
        f"--spill-dir={home}/scratch",
        "--spill-limit=1000000000",
        "--idle-timeout=3600.000s",
    ):
        assert any(flag.encode() in line for line in lines), flag
    config.set({"distributed.comm.timeouts.connect": "soon"})
    with pytest.raises(ValueError, match=r"setting distributed\.comm\.timeouts\.connect"):
        Client("ipc://absent")


def commands_naming(text):
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if text.encode() in path.read_bytes():
                yield path
        except OSError:
            continue


def test_jobs_follow_files_variables_and_arguments_in_that_order(home, monkeypatch):
    write(home, "jobqueue:\n  slurm: {account: a, queue: q, cores: 1, memory: 1GB, colour: red}\n")
    monkeypatch.setenv("DASK_JOBQUEUE__SLURM__ACCOUNT", "1234")
    monkeypatch.setenv("DASK_JOBQUEUE__SLURM__JOB_EXTRA_DIRECTIVES", "['--exclusive']")
    monkeypatch.setenv("DASK_TEMPORARY_DIRECTORY", "/scratch")
    monkeypatch.chdir(home)
    with pytest.warns(UserWarning, match=r"jobqueue\.slurm\.colour"):
        cluster = SLURMCluster(queue="mine", scheduler_options={"host": "127.0.0.1"})
    with cluster:
        for part in ("-A 1234\n", "-p mine\n", "#SBATCH --exclusive\n", "/scratch"):
            assert part in cluster.job_script()
