# SPDX-License-Identifier: Apache-2.0
"""A plug-in of pytest for Dask's own array tests. It counts their failures by cause.

A cause is found by patterns of the test's name and its error. The first one that fits counts, and a
failure that fits none is listed.
"""

import collections
import re

import pytest

KINDS = {
    "It expects the names that Dask gives to tasks": [
        r"^(arr_like|general_reduction_names|from_array_name|swapaxes|store_deterministic_keys) ",
        r"method startswith of str.*\('\w|same_keys|== 'foo'",
    ],
    "It inspects the tasks or layers into which Dask divides an operation": [
        r"<tessera\._gr|ChunkGraph|MaterializedLayer|data_producer|flops_keys",
        r"^(\w*optimize\w*|\w*fus(ion|ed)|dont_merge\w*|all_none_slices\w*|tree_reduce_\w*|keys) ",
        r"^(\w*large_inputs_delayed|blockwise_with_numpy_arrays|overlap_few\w*|no_shared_keys\w*) ",
        r"^(dask_layers|non_hlg|from_array_(inline|no_asarray)|like_forgets_graph|median_does\w*) ",
    ],
    "It expects a warning": ["DID NOT WARN|DID NOT RAISE \\w*Warning|warnings emitted"],
    "It expects an error, usually for a limit of Dask": ["DID NOT RAISE|Expected a ValueError"],
    "It expects NaN for a size that Tessera computes": [
        r"\bnan, nan\b|'isnan'>\(\d|^(normalize_chunks|broadcast_shapes|extract|\w*unknown_shape\w*) ",
    ],
    "It expects the same object": [r"assert dask.array<[^>]*> is dask|^blockview "],
    "It expects a NumPy array where Tessera has a lazy array or a scalar": [
        r"isinstance\((dask.array|np\.).*'numpy.ndarray'|^(isnull_result|from_array_ndarray_onechunk)",
    ],
    "It expects arrays from a deferred `store`, a list as a region, or keywords to be passed on": [
        "^store_|^zarr_(return_stored|to_zarr_shards|nocompute)",
    ],
    "It expects another error message, exception class, repr, docstring or attribute of a ufunc": [
        r"Regex pattern did not match|= str\(\w+Error\(|'str' object cannot",
        "^(stack_errs|repr_|docs |too_many_lines|chunks_is_immutable|slice_with_floats|repeat )",
        "^(cov_.weights|ravel_multi_index_(delayed|non_int)|empty_chunk_nanmin|out_shape_mismatch)",
        "^(nan_raises|histogram_bin_range|apply_gufunc_(axes_input|infer_dtype)|ufunc(_meta)? )",
        "^(derived_docstrings|raise_on_no_chunks|validate_top_inputs)",
    ],
    "It expects other chunks": [
        r"assert \(\(\d.* == \(\(\d",
        "^(shuffle(_config_tolerance)? |from_array_respects)",
    ],
    "It declares what is not true, or does what NumPy refuses": [
        "a function (made|returned)|result from float64|^(uneven_chunks|chunk_assignment\\w*) ",
        "^(map_overlap_multiarray_different_depths|setitem_with_different_chunks)",
    ],
    "It counts reads or the uses of a lock, or uses a private helper or a plug-in of Dask": [
        "CounterLock|^(from_array_getitem|constant|constructor_plugin) ",
    ],
    "It needs `longdouble`, more than 16 axes, or percentiles of strings": [
        "is not a dtype that|at most 16|^percentile ",
    ],
    "It expects `numpy.matrix`, a data frame or objects where Tessera has plain numbers": [
        "^(asanyarray|map_blocks_series|frompyfunc) ",
    ],
    "The result differs in the rounding of a float32 transform, or for infinities cast to integers": [
        "^(nd_ffts_axes|reductions_1D_nans) ",
    ],
}

failures = collections.defaultdict(list)


def kind_of(test, error):
    text = f"{test.split('::')[-1].split('[')[0].removeprefix('test_')} {' '.join(error.split())}"
    fitting = (kind for kind, patterns in KINDS.items() if re.search("|".join(patterns), text))
    return next(fitting, "unexplained")


@pytest.fixture
def xfail():
    """Dask does not install the file that defines this fixture."""
    return lambda reason="", **unused: pytest.xfail(reason)


def pytest_collection_modifyitems(items):
    marks = "slow", "network", "xfail"
    items[:] = [item for item in items if not any(map(item.get_closest_marker, marks))]


def pytest_runtest_logreport(report):
    if report.failed:
        error = getattr(getattr(report.longrepr, "reprcrash", None), "message", "")
        failures[kind_of(report.nodeid, error)].append(report.nodeid)


def pytest_terminal_summary(terminalreporter):
    for test in failures.get("unexplained", ()):
        terminalreporter.line(f"unexplained: {test}")
    for kind, tests in sorted(failures.items(), key=lambda pair: -len(pair[1])):
        terminalreporter.line(f"| {len(tests)} | {kind} |")
