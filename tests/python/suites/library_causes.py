# SPDX-License-Identifier: Apache-2.0
"""Why tests of libraries fail on Tessera. The patterns match "library test_name error"."""

import re

CAUSES = {
    "The test inspects the tasks or layers of Dask's graph, or how the library builds it": [
        r"^xarray test_(persist\w*|inline_array|minimize_graph_size) [aA]ssert",
        r"^xarray test_(dataarray_with_dask_coords|map_blocks_da_ds_with_template) [aA]ssert",
        r"^flox test_(1d_blockwise_sort_opt|groupby_scan_blockwise_auto|subset_block_2d)\w* [aA]ssert",
        r"^dask-ml test_df_transform AssertionError$",
    ],
    "It expects an error for something that Tessera can do": [
        r"^(xarray|flox) \w+ .*DID NOT RAISE"
    ],
    "It expects exactly equal floats from `gradient` or `mean`, and the last bits differ": [
        r"^xarray test_(reduce_keepdims_dask|dask_gradient|differentiate\w*) Assert"
    ],
    "It depends on the random numbers that Dask draws for a seed": [
        r"^dask-ml test_make_regression assert"
    ],
    "Lazily encoded times are int64 until xarray writes them, so that NaT survives": [
        r"^xarray test_encode_cf_\w+ .*dtype\('int64'\) =="
    ],
    "Soft voting on a data frame declares a false shape, which raises an error": [
        r"^dask-ml test_soft_voting_frame .*shapes do not align"
    ],
    "The test passes an invalid dtype or `meta`, which Dask does not check": [
        r"Cannot interpret '20' as a data type|not FakeArray"
    ],
    "It expects a plain subclass of `numpy.ndarray` to be kept": [
        r"^xarray test_ufunc_duck_dask Assert"
    ],
    'It expects a pickling error from `scheduler="processes"`, but Tessera writes in its own process': [
        r"^icechunk test_store_dask .*only accepts ForkSession"
    ],
    "`svd_compressed` needs known sizes": [r"^dask-ml test_unknown_shapes .*nan is not a whole"],
    "It needs Dask's own scheduler and worker objects": ["scheduler and worker objects of Dask"],
}


def cause_of(library, entry):
    name = entry["id"].partition("[")[0].rpartition("::")[2]
    text = f"{library} {name} {entry.get('error', '')}"
    found = (cause for cause, patterns in CAUSES.items() if re.search("|".join(patterns), text))
    return next(found, "Not yet explained")
