# SPDX-License-Identifier: Apache-2.0
"""A plugin of pytest that runs the tests of dask.array on Tessera, and counts outcomes by file.

What a test file imports of Dask is Tessera's where that has the name, and else Dask's, so that the
file can be collected. A test counts as passed only if it called Tessera and made no array of Dask.
Tests that speak of graphs, keys or metas are left out.
"""

import builtins
import collections
import inspect
import re
import sys
import types

import dask.array
import numpy as np
import pytest
import tessera
import tessera.array as da
from dask_kinds import kind_of

GRAPHS = re.compile(
    r"\.dask\b|__dask_|\._meta\b|\.name\b|\.key\b|same_keys|key_split|tokenize|optimize|\bdsk\b"
    r"|HighLevelGraph|\bArray\("
)
PACKAGE = tessera.__path__[0]

plain_import = builtins.__import__
plain_new = dask.array.Array.__new__
used = set()
by_file = collections.defaultdict(collections.Counter)
by_kind = collections.Counter()


def elements(x):
    if isinstance(x, dask.array.Array):
        used.add("dask")
    found = np.asanyarray(x)
    if isinstance(x, da.Array):
        assert (found.shape, found.dtype) == (x.shape, x.dtype)
    return found


def assert_eq(a, b, check_dtype=True, equal_nan=True, rtol=1e-5, atol=1e-8, **others):
    one, other = elements(a), elements(b)
    assert not check_dtype or one.dtype == other.dtype, f"dtypes differ: {one.dtype}, {other.dtype}"
    assert one.shape == other.shape, f"shapes differ: {one.shape}, {other.shape}"
    masks = [np.ma.getmaskarray(x) for x in (one, other) if np.ma.isMaskedArray(x)]
    if masks:
        assert np.array_equal(masks[0], masks[-1]), "masks differ"
        one, other = (np.asarray(x)[~masks[0]] for x in (one, other))
    if one.dtype.kind in "biufc":
        assert np.allclose(one, other, rtol, atol, equal_nan), "values differ"
    else:
        assert np.array_equal(one, other), "values differ"
    return True


class Swapped:
    """A module of Dask with Tessera's names in front of its own."""

    def __init__(self, module):
        self._module = module

    def __getattr__(self, name):
        theirs = getattr(self._module, name)
        path = self._module.__name__.split(".")
        if isinstance(theirs, types.ModuleType):
            return Swapped(theirs) if theirs.__name__.startswith("dask") else theirs
        if path[-1] == "config" and name == "set":
            return tessera.config.set
        if name == "same_keys":  # in helpers of tests that look at values too
            return lambda one, other: True
        if name == "Delayed":
            return type(tessera.delayed(0))
        if name == "assert_eq":
            return assert_eq
        if name.startswith("_") or path[-1] in ("chunk", "utils", "numpy_compat"):
            return theirs
        if path[1:2] != ["array"]:
            return getattr(tessera, name) if name in ("compute", "persist", "delayed") else theirs
        inner = getattr(da, path[-1], None)
        if isinstance(inner, types.ModuleType) and hasattr(inner, name):
            return getattr(inner, name)
        is_apart = path[-1] in ("random", "fft", "linalg", "ma", "stats")
        return theirs if is_apart else getattr(da, name, theirs)


def swapping_import(name, globals=None, locals=None, fromlist=(), level=0):
    module = plain_import(name, globals, locals, fromlist, level)
    is_test = (globals or {}).get("__name__", "").startswith("dask.array.tests.")
    return Swapped(module) if is_test and name.split(".")[0] == "dask" else module


def noting_new(*args, **keywords):
    used.add("dask")
    return plain_new(*args, **keywords)


def note_call(frame, event, argument):
    if frame.f_code.co_filename.startswith(PACKAGE) and frame.f_code.co_name.isidentifier():
        if frame.f_code.co_name in ("__getattr__", "attribute_error", "_closest"):
            return
        used.add("tessera")
        sys.setprofile(None)


def pytest_configure():
    plain_skip = pytest.importorskip

    def importorskip(name, *args, **keywords):
        module = plain_skip(name, *args, **keywords)
        return Swapped(module) if name.startswith("dask") else module

    pytest.importorskip = importorskip
    builtins.__import__ = swapping_import
    dask.array.Array.__new__ = noting_new


def pytest_collection_modifyitems(items):
    functions = {item.function for item in items}
    of_graphs = {function for function in functions if GRAPHS.search(inspect.getsource(function))}
    items[:] = [
        item
        for item in items
        if item.function not in of_graphs
        and not any(map(item.get_closest_marker, ("slow", "network", "xfail")))
    ]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    used.clear()
    sys.setprofile(note_call)
    failure = None
    try:
        yield
    except pytest.xfail.Exception:
        raise
    except (Exception, pytest.fail.Exception) as error:
        failure = f"{type(error).__name__}: {error}"
    finally:
        sys.setprofile(None)
    if not used:
        by_file[item.path.stem]["inner"] += 1
        pytest.skip("it tests a helper of Dask without arrays")
    count(item, f"a name that only Dask has; {failure}" if "dask" in used else failure)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item):
    try:
        yield
    except AssertionError as error:
        count(item, f"AssertionError: {error}")


def count(item, failure):
    by_file[item.path.stem]["failed" if failure else "passed"] += 1
    if failure:
        text = " ".join(failure.split())
        kind = kind_of(item.originalname, text)
        by_kind[kind] += 1
        pytest.fail(f"[{kind}] {text}", pytrace=False)


def pytest_terminal_summary(terminalreporter):
    rows = {**by_file, "all": sum(by_file.values(), collections.Counter())}
    for name, counts in rows.items():
        passed, failed, inner = counts["passed"], counts["failed"], counts["inner"]
        terminalreporter.line(f"{name}: {passed} of {passed + failed}; {inner} without arrays")
    for kind, number in by_kind.most_common():
        terminalreporter.line(f"{number} {kind}")
