# SPDX-License-Identifier: Apache-2.0
"""Fixtures that all tests may use, and the marks for slow tests and modes."""

import collections
import contextlib
import gc
import os
import random
import signal
import sys

import checkout  # noqa: F401

# isort: split
import folders
import pytest
from calling import log  # noqa: F401
from places import anywhere, cluster  # noqa: F401
from tessera._util import mode, policy

# The libraries of cloud providers must not look for a metadata service.
os.environ.update(AWS_EC2_METADATA_DISABLED="true", NO_GCE_CHECK="true")
# A fast path that fails must fail its test, also in a program that the test starts.
FAILED_PATH = "error:A fast path of Tessera has failed:UserWarning"
os.environ["PYTHONWARNINGS"] = ",".join(filter(None, [os.getenv("PYTHONWARNINGS"), FAILED_PATH]))
# The marks of tests that need another program, and the programs.
INTEGRATIONS = {
    "browser": "Chromium",
    "helm": "Helm",
    "minio": "MinIO",
    "mpi": "Open MPI",
    "redis": "Redis",
}
# Tests import fixtures from the files of other components.
sys.path += map(str, folders.COMPONENTS)


@pytest.fixture(autouse=True, scope="session")
def in_folder_of_helpers():
    """Programs that tests start import the helpers from their working directory."""
    with contextlib.chdir(folders.HELPERS):
        yield


@pytest.fixture(autouse=True)
def with_new_file_systems():
    """fsspec reuses its file systems, which would keep the servers and cookies of earlier tests."""
    for module, name in ("s3fs", "S3FileSystem"), ("fsspec.implementations.http", "HTTPFileSystem"):
        if module in sys.modules:
            getattr(sys.modules[module], name).clear_instance_cache()


@pytest.fixture(params=["some", pytest.param("all", marks=pytest.mark.thorough)])
def rounds(request):
    """Returns how many of a number of random cases a test runs: a sixth, or all if thorough."""
    return lambda count: count if request.param == "all" else count // 6


@pytest.fixture
def untranslated(monkeypatch):
    """For tests of how Python functions are called, which the translation of those would bypass."""
    import tessera

    monkeypatch.setenv("DASK_OPTIMIZATION__TRANSLATE", "False")
    with tessera.config.set({"optimization.translate": False}):
        yield


@pytest.fixture
def declined(monkeypatch):
    """The list of the fast paths that have declined, each as "name: reason"."""
    from tessera._runtime import fast_paths

    found = []
    monkeypatch.setattr(fast_paths, "note_declined", lambda *words: found.append(": ".join(words)))
    return found


@pytest.fixture
def numpy_index_order(monkeypatch):
    """For comparisons of any index with NumPy. Dask mode does not move the axis of a single list."""
    monkeypatch.setattr(policy, "indexes_like_dask", False)


@pytest.fixture(autouse=True)
def translated_at_any_cost(request):
    """The files on the meaning of translations use tiny arrays, for which those would not pay."""
    if "translation" not in request.path.name:
        yield
        return
    import tessera

    with tessera.config.set({"optimization.translate": "always"}):
        yield


def pytest_addoption(parser):
    parser.addoption("--direct", action="store_true", help="do not turn on Dask mode")


def pytest_configure(config):
    # A shell starts background jobs, such as the gates of check.sh, with SIGINT ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    config.addinivalue_line("filterwarnings", FAILED_PATH)
    config.addinivalue_line("markers", "direct: needs the direct import, or the real Dask")
    config.addinivalue_line("markers", "any_dask: holds for the real Dask and for Dask mode")
    config.addinivalue_line("markers", "thorough(both_modes): a slow test, for check.sh")
    config.addinivalue_line("markers", "sample(count): all but `count` cases are thorough")
    config.addinivalue_line("markers", "integration: has one of the marks that follow")
    for mark, program in INTEGRATIONS.items():
        config.addinivalue_line("markers", f"{mark}: needs {program}")


def pytest_ignore_collect(collection_path, config):
    """A run of the direct tests does not import the many files that have none."""
    if collection_path.match("served_*.py") and not mode.is_dask:
        return True
    if config.getoption("markexpr").startswith("direct and") and collection_path.match("test_*.py"):
        return "mark.direct" not in collection_path.read_text("utf-8") or None
    return None


def needs_other_mode(item):
    return mode.is_dask and item.get_closest_marker("direct") is not None


@pytest.hookimpl(tryfirst=True)  # before -m selects by marks
def pytest_collection_modifyitems(config, items):
    sampled = collections.defaultdict(list)
    for item in items:
        if any(mark.name in INTEGRATIONS for mark in item.iter_markers()):
            item.add_marker(pytest.mark.integration)
        if item.get_closest_marker("sample"):
            sampled[item.path.name, item.originalname].append(item)
    for (_, name), cases in sampled.items():
        (count,) = cases[0].get_closest_marker("sample").args
        random.Random(name).shuffle(cases)  # a stride could select one value of a parameter
        for item in cases[count:]:
            item.add_marker(pytest.mark.thorough)
    config.hook.pytest_deselected(items=[item for item in items if needs_other_mode(item)])
    items[:] = [item for item in items if not needs_other_mode(item)]


def pytest_collection_finish():
    gc.freeze()  # so that gc.collect() in a test need not visit all that has been imported
