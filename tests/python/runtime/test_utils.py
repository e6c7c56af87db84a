# SPDX-License-Identifier: Apache-2.0
"""tessera.utils against dask.utils."""

import datetime
import functools
import pathlib
import pickle
import subprocess
import sys
import types

import dask.utils
import numpy as np
import pytest
from tessera import utils

pytestmark = pytest.mark.direct

NUMBERS = [0, 1, 921, 922, 1234, 12345678, 1e9, 2**40, 3e15, 2**63]
CASES = {
    "parse_bytes": [
        "100",
        "100 MB",
        "100M",
        "5kB",
        "5.4 kB",
        "1kiB",
        "2Gi",
        "1e6",
        "1e6 kB",
        "MB",
        12.5,
        "5 foos",
        "x1",
    ],
    "format_bytes": NUMBERS,
    "format_time": [1e-5, 0.0123, 1, 123.456, 1234.567, 12345.67, 1234567.89],
    "parse_timedelta": [
        "3s",
        "3.5 seconds",
        "300ms",
        "2 Hours",
        "1w",
        "5",
        5,
        None,
        "ms",
        "1 foo",
        datetime.timedelta(seconds=3.5),
    ],
    "funcname": [len, lambda: 0, functools.partial(max, 1), np.sin, int],
    "typename": [int, np.ndarray, datetime.date(2000, 1, 1)],
    "is_arraylike": [np.ones(2), [1], np.float64(1), 1],
    "natural_sort_key": ["f10", "a", "1.5b"],
    "cached_cumsum": [(1, 2, 3), ()],
}


def outcome(function, argument):
    try:
        return repr(function(argument))
    except Exception as error:
        return type(error)


@pytest.mark.parametrize("name", CASES)
def test_results_and_errors_are_those_of_dask(name):
    for argument in CASES[name]:
        want = outcome(getattr(dask.utils, name), argument)
        assert outcome(getattr(utils, name), argument) == want, argument


def test_dispatch_finds_base_classes_and_loads_lazily():
    dispatch = utils.Dispatch("size")
    dispatch.register((int, float), lambda x: "number")
    dispatch.register_lazy("numpy", lambda: dispatch.register(np.ndarray)(lambda x: "array"))
    assert [dispatch(True), dispatch(np.ma.ones(1))] == ["number", "array"]
    with pytest.raises(TypeError, match="size"):
        dispatch("text")


def test_copies_of_a_lock_exclude_each_other():
    lock = utils.SerializableLock()
    with pickle.loads(pickle.dumps(lock)):
        assert not lock.acquire(blocking=False) and not utils.SerializableLock().locked()
    assert not lock.locked()


def test_the_module_delayed_does_not_hide_the_function():
    code = "from tessera.delayed import Delayed; import tessera; "
    code += "assert isinstance(tessera.delayed(abs)(-1), Delayed)"
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)


@pytest.mark.parametrize("module", [utils, dask.utils], ids=["tessera", "dask"])
def test_helpers_for_calls(module):
    assert module.apply(int, ["11"], {"base": 2}) == 3 == module.apply(int, ["3"])
    assert [module.has_keyword(np.isclose, name) for name in ("atol", "other")] == [True, False]
    assert module.deepmap(pow, [[2, 3], [4]], [[1, 2], [3]]) == [[2, 9], [64]]
    assert module.methodcaller("count")([1, 1, 2], 1) == 2 == module.M.index([1, 1, 2], 2)
    assert pickle.loads(pickle.dumps(module.M.upper))("a") == "A"
    given = {"a": 1}
    assert module.ensure_dict(given) is given
    assert module.ensure_dict(given, copy=True) is not given
    assert module.ensure_dict(types.MappingProxyType(given)) == given
    assert module.import_required("pickle", "unused") is pickle
    with pytest.raises((RuntimeError, ImportError), match="install it"):
        module.import_required("no_such_module", "install it")


@pytest.mark.parametrize("module", [utils, dask.utils], ids=["tessera", "dask"])
def test_temporary_paths_are_removed(module, tmp_path):
    with module.tmpdir(tmp_path) as folder, module.tmpfile("csv", folder) as name:
        path = pathlib.Path(name)
        assert (path.is_relative_to(folder), path.suffix, path.exists()) == (True, ".csv", False)
        path.mkdir()
        (path / "part").touch()
    assert list(tmp_path.iterdir()) == []
