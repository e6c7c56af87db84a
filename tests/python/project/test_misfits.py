# SPDX-License-Identifier: Apache-2.0
"""A release that Tessera does not fit gives one warning. Each such change needs its own process."""

import importlib
import sys
import types
import warnings

import pytest
from other_arrays import warnings_of
from tessera._compat import releases
from tessera._compat.patches import wraps

OURS = "assert x.chunk(2, chunked_array_type='tessera').rolling(t=2).sum().values[-1] == 9"

SEVERAL = """
import flox, xarray
del xarray.core.indexing.ArrayApiIndexingAdapter._vindex_get, flox.groupby_scan
del xarray.core.duck_array_ops.least_squares
usual = xarray.core.duck_array_ops.isnull
xarray.core.duck_array_ops.isnull = lambda data, new=None: usual(data)
"""
ABSTRACT = """
import abc, xarray
from xarray.namedarray.daskmanager import ChunkManagerEntrypoint
ChunkManagerEntrypoint.new = abc.abstractmethod(lambda self: None)
abc.update_abstractmethods(ChunkManagerEntrypoint)
"""
CHANGES = {
    "several functions": ("last", SEVERAL, OURS),
    "module of patches": (
        "last",
        "sys.modules['tessera._compat.xarray.patches_objects'] = None",
        OURS,
    ),
    "abstract method": ("last", ABSTRACT, ""),
    "import of the backend": (
        "last",
        "import xarray; del xarray.backends.BackendArray",
        "import pytest; pytest.raises(ImportError, xarray.open_dataset, 'a', engine='tessera')",
    ),
}


@pytest.mark.thorough
@pytest.mark.parametrize("name", CHANGES)
def test_changed_library_works_after_one_warning(tmp_path, name):
    (warning,) = warnings_of(tmp_path, *CHANGES[name])
    assert warning.startswith("Tessera is not compatible with ")


@pytest.mark.thorough
def test_changed_library_is_silent_in_a_program_without_tessera(tmp_path):
    assert warnings_of(tmp_path, "never", ABSTRACT) == []


@pytest.fixture
def library(monkeypatch):
    """A module to patch, in a process that has not yet warned."""
    made = types.ModuleType("library")
    monkeypatch.setitem(sys.modules, "library", made)
    monkeypatch.setattr(releases, "_misfits", releases._Misfits())
    return made


def negated(usual, /, x, axis):
    return -usual(x, axis)


@pytest.mark.parametrize(
    "function",
    [
        lambda x, dim: 1,
        lambda axis, x: 1,
        lambda x, axis, new=0: 1,
        lambda x, axis, *, new=0: 1,
        lambda *args: 1,
    ],
)
def test_function_with_other_parameters_is_not_wrapped(library, function):
    library.f = function
    with pytest.warns(UserWarning, match="has other parameters for library:f"):
        wraps("library:f")(negated)
    assert library.f(0, 0) == 1


def test_function_without_a_parameter_that_the_wrapper_reads_is_not_wrapped(library):
    library.f = lambda *args, **keywords: 1
    with pytest.warns(UserWarning, match="has other parameters for library:f"):
        wraps("library:f", reads=["mode"])(lambda usual, *args, **keywords: 2)
    assert library.f() == 1


def test_missing_function_is_reported(library):
    with pytest.warns(UserWarning, match="not compatible with library .* has no library:Some.gone"):
        wraps("library:Some.gone")(negated)


@pytest.mark.parametrize("everywhere", [False, True])
def test_first_argument_is_passed_by_the_name_that_the_library_gives_it(library, everywhere):
    library.f = lambda dates, axis: dates + axis
    wraps("library:f", everywhere=everywhere)(negated)
    assert library.f(axis=1, dates=2) == library.f(2, 1) == -3


def test_wrapper_that_lacks_an_internal_leaves_the_call_to_the_library(library):
    library.f = lambda x: x + 1
    wraps("library:f")(lambda usual, x: x._gone)
    with pytest.warns(UserWarning, match="lacks what the wrapper of library:f needs") as caught:
        assert [library.f(1), library.f(2)] == [2, 3]
    assert len(caught) == 1


@pytest.mark.filterwarnings("error")
def test_error_of_the_library_is_raised_without_a_second_call(library):
    calls = []
    library.f = lambda x, axis: calls.append(x).absent
    wraps("library:f")(negated)
    with pytest.raises(AttributeError, match="absent"):
        library.f(1, 0)
    assert calls == [1]


@pytest.mark.parametrize("dependency", ["raise AttributeError('too old')", "import an_absent_one"])
def test_a_module_with_a_broken_dependency_is_patched_when_it_loads(
    library, tmp_path, monkeypatch, dependency
):
    (tmp_path / "dependency.py").write_text(dependency)
    (tmp_path / "part.py").write_text("import dependency\ndef total(x, axis): return x + axis")
    library.__path__ = [str(tmp_path)]
    monkeypatch.syspath_prepend(tmp_path)
    with warnings.catch_warnings(action="error"):
        wraps("library.part:total")(negated)
    monkeypatch.setitem(sys.modules, "dependency", types.ModuleType("dependency"))
    importlib.import_module("library.part")
    assert sys.modules.pop("library.part").total(1, 2) == -3
