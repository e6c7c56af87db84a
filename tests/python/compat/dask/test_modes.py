# SPDX-License-Identifier: Apache-2.0
"""The differences between a direct import and Dask mode, and how a real Dask sees our objects."""

import ast
import operator
import re
import subprocess
import sys
import types

import dask
import dask.array
import dask.graph_manipulation
import folders
import numpy as np
import pytest
import tessera
import tessera.array as da
from tessera._util import policy

pytestmark = pytest.mark.direct

SOURCE = folders.SOURCE
PACKAGE = SOURCE / "python/tessera"
POLICIES = set(policy.IN_DASK_MODE)
READERS_MAX = 2  # one installs Dask mode, and one passes it on to the workers
TABLE = re.compile(r"^\|.*\| Under `python -m tessera`.*\n\|[-|]+\n((?:\|.*\n)+)", re.M)


def output(*words):
    command = [sys.executable, "-W", "error::UserWarning", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def files_with(pattern):
    paths = (path for path in PACKAGE.rglob("*.py") if re.search(pattern, path.read_text("utf-8")))
    return {path.relative_to(PACKAGE).as_posix() for path in paths}


def names_by_row():
    """The names in the comment of each row of the manual's tables that compare the two modes."""
    pages = (path.read_text("utf-8") for path in (SOURCE / "docs").rglob("*.md"))
    rows = [row for page in pages for table in TABLE.findall(page) for row in table.splitlines()]
    return {row: " ".join(re.findall("<!--(.*?)-->", row)).split() for row in rows}


def is_replaced(name):
    """Whether Dask mode has its own version of "module.name". Importing it would have effects."""
    module, _, name = name.partition(".")
    pattern = rf'__all__ = \[[^]]*"{name}"|\.{name} = True'
    return bool(name) and f"_compat/dask/{module}.py" in files_with(pattern)


def test_every_policy_has_a_row_in_the_manual():
    assert POLICIES - {name for names in names_by_row().values() for name in names} == set()


def test_every_row_in_the_manual_names_what_decides_it():
    for row, names in names_by_row().items():
        assert names and all(name in POLICIES or is_replaced(name) for name in names), row


def test_every_policy_is_asked():
    source = "".join(path.read_text("utf-8") for path in PACKAGE.rglob("*.py"))
    assert POLICIES - set(re.findall(r"\bpolicy\.(\w+)", source)) == set()


def test_no_policy_is_imported_by_name():
    """Such a copy would keep its value when Dask mode is turned on."""
    assert files_with(r"_util\.policy import") == set()


def test_no_more_files_read_the_mode():
    readers = files_with(r"mode\.is_dask\b|_util\.mode import|_util import .*\bmode\b")
    assert len(readers) <= READERS_MAX, f"ask a policy of _util/policy.py instead: {readers}"


def test_only_warnings_and_reports_look_at_callers():
    found = files_with(r"\b_getframe\b|\bf_back\b|inspect\.(stack|currentframe)|extract_stack")
    # The log of reads does not warn of the directories that an import lists.
    # numpy.errstate does not apply to the values that the package computes and discards.
    allowed = {"_util/warnings.py", "_runtime/accesses.py", "array/_classes/float_errors.py"}
    reports = ("_timing/", "_verify/")
    assert {path for path in found if not path.startswith(reports)} == allowed


def test_dask_mode_reverses_every_policy():
    code = "from tessera._util import policy as p; print([vars(p)[n] for n in p.IN_DASK_MODE])"
    expected = [not getattr(policy, name) for name in policy.IN_DASK_MODE]
    assert output("-m", "tessera", "-c", code) == f"{expected}\n"


@pytest.mark.parametrize(
    "imports",
    ["from dask import compute, delayed; import tessera", "import tessera; tessera.delayed"],
)
def test_dask_computes_a_delayed_value_whichever_is_imported_first(imports):
    code = f"""{imports}
from dask import compute, delayed
value = tessera.delayed(abs)(-2)
print(delayed(str)(value).compute(), compute(value))"""
    assert output("-c", code) == "2 (2,)\n"


@pytest.mark.parametrize("module", ["program", "dask.base", "dask._expr", "xarray.core"])
def test_attributes_do_not_depend_on_who_asks(module):
    value = tessera.delayed(types.SimpleNamespace)(dask=1, expr=2, optimize=3)
    scope = {"__name__": module, "x": da.ones(2), "value": value}
    assert tessera.compute(*eval("value.dask, value.expr, value.optimize", scope)) == (1, 2, 3)
    assert eval("hasattr(x, '__dask_graph__'), len(x.dask) > 0", scope) == (False, True)


def test_a_function_that_dask_delays_gets_arrays_as_they_are():
    kinds = dask.delayed(lambda *values: [type(one) for one in values])
    assert kinds(da.ones(2), tessera.delayed(abs)(-2)).compute() == [da.Array, int]


def test_a_function_on_partitions_gets_a_delayed_value():
    frames = pytest.importorskip("dask.dataframe")
    frame = frames.from_dict({"a": [1, 2, 3]}, npartitions=2)
    value = tessera.delayed(abs)(-2)  # which only some releases of Dask compute first
    made = frame.map_partitions(
        lambda part, k: part + (k if type(k) is int else k.compute()), value
    )
    assert made.compute().a.tolist() == [3, 4, 5]


@pytest.mark.parametrize("name", ["num_worker", "callbacks"])
def test_an_unknown_keyword_of_compute_causes_a_warning(name):
    with pytest.warns(UserWarning, match=f"'{name}' is not supported"):
        assert da.arange(4).sum().compute(**{name: 1}) == 6


@pytest.mark.parametrize(
    "change",
    [lambda x: x - x.mean(), lambda x: x[x[:, 0] > 3], lambda x: x[:, 1].astype(object)],
)
@pytest.mark.filterwarnings("ignore:.*share work")
def test_an_array_becomes_the_data_frame_that_dask_makes(change):
    data = np.arange(20.0).reshape(5, 4)
    ours, theirs = (change(one.from_array(data, 2)).to_dask_dataframe() for one in (da, dask.array))
    assert ours.divisions == theirs.divisions
    assert ours.compute().equals(theirs.compute())


@pytest.mark.filterwarnings("error:.*share work")
def test_a_data_frame_warns_if_its_partitions_would_repeat_work():
    x = da.arange(40.0, chunks=4).map_blocks(np.random.permutation, dtype=float)
    with pytest.warns(UserWarning, match="share work"):
        (x - x.mean()).to_dask_dataframe()
    for independent in (x, (x - x.mean()).persist()):
        assert len(independent.to_dask_dataframe().compute()) == 40


def test_to_backend_is_the_method_of_dask():
    x = da.arange(6, chunks=4)
    assert isinstance(made := x.to_backend("numpy"), da.Array)
    assert made.compute().tolist() == list(range(6))
    with pytest.raises(ValueError, match="No backend dispatch registered for nothing"):
        x.to_backend("nothing")


def test_a_data_frame_reads_only_its_chunks_and_ignores_later_assignments():
    calls = []
    x = da.arange(6, chunks=2).map_blocks(lambda block: calls.append(block[0]) or block, dtype=int)
    series = x.to_dask_dataframe()
    x[:] = -1
    assert series.partitions[1].compute().tolist() == [2, 3]
    assert calls == [2]


@pytest.mark.parametrize("name", ["cov", "diag", "linalg.norm"])
@pytest.mark.thorough
def test_dask_builds_functions_of_sparse_chunks(name):
    import sparse

    data, function_of = np.arange(16.0).reshape(4, 4) % 5, operator.attrgetter(name)
    made = function_of(da)(da.from_array(sparse.COO(data), (2, 4)))
    assert isinstance(made, da.Array)
    found = made.compute()
    np.testing.assert_allclose(found.todense() if found.ndim else found, function_of(np)(data))


@pytest.mark.parametrize(
    ("name", "options", "units"),
    [("corrcoef", {}, ""), ("cov", {}, "m**2"), ("diag", {}, "m"), ("gradient", {"axis": 0}, "m")],
)
def test_dask_builds_functions_of_chunks_with_units(name, options, units):
    import pint

    data = np.arange(16.0).reshape(4, 4) % 5
    made = getattr(da, name)(da.from_array(pint.Quantity(data, "m"), (2, 4)), **options)
    np.testing.assert_allclose(made.compute().m_as(units), getattr(np, name)(data, **options))


def test_flox_builds_the_graph_that_tessera_has_no_operation_for():
    import flox
    import sparse

    data, labels = np.arange(12.0).reshape(2, 6) % 4, np.array([0, 1, 0, 2, 1, 0])
    x = da.from_array(sparse.COO(data), 2)
    sums = flox.groupby_reduce(x, labels, func="nansum")[0]
    assert isinstance(sums, da.Array)
    expected = np.stack([data[:, labels == label].sum(1) for label in range(3)], 1)
    np.testing.assert_array_equal(sums.compute().todense(), expected)


def test_dask_finds_the_name_and_the_scheduler_of_an_array():
    x = da.ones(2)
    assert len(dask.base.get_collection_names(x)) == 1
    assert dask.base.get_scheduler(collections=[x])({"a": (abs, -1)}, "a") == 1


def test_dask_cannot_make_an_array_wait():
    with pytest.raises(NotImplementedError, match="cannot bind"):
        dask.graph_manipulation.bind(da.ones(2), dask.delayed(abs)(1))


def test_dask_persists_our_objects_on_its_own_cluster():
    distributed = pytest.importorskip("distributed")
    with distributed.Client(processes=False, n_workers=1, dashboard_address=None):
        x, value = dask.persist(da.arange(3, chunks=2), tessera.delayed(abs)(-2))
    assert (x.compute().tolist(), value.compute()) == ([0, 1, 2], 2)


def imports_dask(node):
    if isinstance(node, ast.Import):
        modules = [alias.name for alias in node.names]
    else:
        modules = [node.module] if isinstance(node, ast.ImportFrom) else []
    return any(name.partition(".")[0] in ("dask", "distributed") for name in modules)


def uses_dask(node):
    return imports_dask(node) or (isinstance(node, ast.Name) and node.id == "dask")


def test_tests_that_use_dask_say_which_one():
    """Without the mark `direct`, such a test would compare Tessera with itself."""
    marks, unmarked = re.compile(r"mark\.(direct|any_dask)"), []
    for path in folders.HELPERS.rglob("test_*.py"):
        text = path.read_text("utf-8")
        body = ast.parse(text).body if re.search(r"(import|from) (dask|distributed)", text) else []
        lines = (ast.unparse(node) for node in body if isinstance(node, ast.Assign))
        if any(line.startswith("pytestmark") and marks.search(line) for line in lines):
            continue
        if any(map(imports_dask, body)) and not marks.search(text):
            unmarked.append(path.name)
        for test in (node for node in body if getattr(node, "name", "").startswith("test_")):
            if any(map(uses_dask, ast.walk(test))) and not marks.search(ast.unparse(test)):
                unmarked.append(f"{path.name}::{test.name}")
    assert not unmarked
