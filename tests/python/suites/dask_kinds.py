# SPDX-License-Identifier: Apache-2.0
"""Why tests of Dask fail on Tessera: by patterns of the test's name and its failure. The first
kind that fits counts; what fits none is to be looked into."""

import re

KINDS = {
    "masked, sparse and other kinds of chunks": [
        "does not support masked arrays|returns an array without a mask|masked array has no",
        "^binary_function_type_precedence|scipy_sparse|masked elements that were not declared",
    ],
    "Python objects": ["no element type|not supported for Python objects", "^frompyfunc "],
    "counts the uses of a lock": ["CounterLock"],
    "names that only Dask has, mostly private": [
        "a name that only Dask has",
        r"has no (attribute ')?(_\w+|dask|name|A)\b",
        "^(nearest|constant) ",
        "^(constructor_plugin|blockview|store_kwargs|array_compute_forward|from_array_getitem)",
    ],
    "expects unknown sizes": [
        r"\bnan, nan\b|'isnan'>\(\d",
        r"^(compute_chunk_sizes|\w*unknown_shape|extract |normalize_chunks(_nan)? |broadcast_shapes)",
    ],
    "expects the same object, or a list of store()": [
        r"assert tessera.Array<[^>]*> is tessera",
        "^store_(regions|compute_false|method_return)",
        "^zarr_(return_stored|to_zarr_shards|nocompute)",
    ],
    "expects an array of NumPy's": [
        r"isinstance\((tessera.Array|np\.).*'numpy.ndarray'",
        "^isnull_result",
    ],
    "expects a warning": ["DID NOT WARN|DID NOT RAISE RuntimeWarning"],
    "expects an error, and there is none": ["DID NOT RAISE|Expected a ValueError"],
    "other words or another class of an error, a repr or a docstring": [
        r"Regex pattern did not match|= str\(\w+Error\(",
        "^(stack_errs|repr_|docs |too_many_lines|chunks_is_immutable|slice_with_floats|repeat )",
        "^(cov_.weights|ravel_multi_index_(delayed|non_int)|empty_chunk_nanmin|out_shape_mismatch|nan_raises)",
        "^(histogram_bin_range|to_zarr_unknown)",
        "^(apply_gufunc_(axes_input|infer_dtype)|vindex_with_dask)",
    ],
    "other chunks": [
        r"assert \(\(\d.* == \(\(\d",
        "^(map_overlap_rechunks|shuffle(_config_tolerance)? |from_array_respects)",
    ],
    "makes what it did not declare, or what NumPy refuses": [
        "a function (made|returned)|a function on chunks returns|returned None|result from float64",
        "^(map_overlap_multiarray_different_depths|setitem_with_different_chunks)",
    ],
    "pickles, copies of NumPy's memory, more than 16 axes": [
        "can be pickled|^from_array_copies|at most 16"
    ],
    "other results": ["^(nd_ffts_axes|reductions_1D_nans) "],
}


def kind_of(test, failure):
    text = f"{test.removeprefix('test_')} {failure}"
    fitting = (kind for kind, patterns in KINDS.items() if re.search("|".join(patterns), text))
    return next(fitting, "unexplained")
