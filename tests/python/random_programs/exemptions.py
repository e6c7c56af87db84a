# SPDX-License-Identifier: Apache-2.0
"""The operations and patches that need no vocabulary: patterns of their names, by reason."""

OPERATIONS = {
    "a type, which functions with vocabulary return": """
        Array Array.__new__ ma.MaskedArray linalg.EigResult linalg.QRResult linalg.SVDResult
        linalg.SlogdetResult
    """,
    "describes an array or its plan, and computes no elements": """
        Array.__format__ Array.__repr__ Array.dask Array.dtype_name Array.explain Array.name
        Array.session Array.to_svg Array.visualize may_share_memory shares_memory
    """,
    "a hook that other libraries call, and that computes no elements": """
        Array.__array_namespace__ Array.__dask_tokenize__ Array.__dlpack_device__
        Array.__getattr__ Array.__reduce_ex__ register_chunk_type
    """,
    "always raises, as in NumPy": "Array.__delitem__",
    "only chooses the size of the sample of svd_compressed": "linalg.compression_level",
    "the gate `files` covers it": "image.imread",
    "gives a data frame; the step `table` reaches it through xarray": "Array.to_dask_dataframe",
    "an internal function that the module imports": """
        ma.are_known_to_differ ma.has_mask ma.is_recorded ma.with_fallback
    """,
}

PATCHES = {
    "the programs are not asynchronous": "_compat.xarray.patches_doubts._get_later",
    "only checks write protection": "_compat.xarray.writers.zarr_files._delete",
    "starts clusters, and computes nothing": "_compat.dask.launchers.*",
    "concerns Dask's own collections, which run.sh --collections compares": """
        _compat.dask.bags* _compat.dask.frames* _compat.dask.protocol.*
    """,
}
