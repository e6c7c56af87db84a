# SPDX-License-Identifier: Apache-2.0
"""The decisions in which the two modes differ. Code asks these, and not which mode is on.

Each line has the value with `import tessera`. In Dask mode, every policy has the opposite value.
"""

takes_booleans_as_mask = False  # `take` selects where booleans are true
keeps_list_axis = False  # the axis of the only list in an index does not move to the front
shows_dask_chunks = False  # arrays have Dask's chunks, and the engine computes in parts of its own
ignores_index_masks = False  # a masked array that is an index counts as its data
resets_fill_values = False  # joining different fill values gives the default, and so does `var`
keeps_averages_plain = False  # `ma.average` of arrays without masks has no mask
drops_masks_in_where = False  # `where`, `store` into a plain array and others ignore masks
promotes_in_insert = False  # `insert` along an axis gives the common dtype of array and values
overflows_like_numpy = False  # casts wrap around, and `around` and `exp` of int8 may overflow
refuses_invalid_values = False  # values for which NumPy raises cause an error, not a warning
drops_extra_arguments = False  # `rechunk` and `blockwise` ignore what matches no axis or index
merges_short_chunks = False  # `map_overlap` first merges chunks that are shorter than the depth
merges_equal_calls = False  # a function that is applied twice in the same way runs once
probes_chunk_types = False  # a function is tried on empty chunks even if its dtype is declared
widens_dtypes = False  # a compute replaces a declared dtype by the one that a function returns
checks_object_chunks = True  # a function's chunk of objects or strings must have the declared shape
fills_none_with_zeros = False  # a function on chunks may return None
keeps_frames = False  # an element-wise function of a data frame returns a data frame
falls_back_to_numpy = False  # NumPy runs what has no lazy implementation, on computed arguments
falls_back_to_dask = False  # any function or method that Tessera lacks is left to Dask
prints_dask_name = False  # the repr of an array starts with "dask.array"
exposes_task_graphs = False  # arrays and delayed values are collections with a task for each key
runs_dask_collections = False  # Tessera runs the graphs of Dask's collections, not Dask's scheduler
reports_to_callbacks = False  # a compute calls Dask's callbacks
starts_several_workers = False  # by default, a local cluster divides the processors among workers
sends_calls_to_workers = False  # by default, the workers of a local cluster run Python calls
shares_interpreters = False  # by default, a worker runs calls on threads of its own interpreter
retries_crashes = False  # by default, a task that crashes its worker runs up to three more times
serves_launchers = False  # a Scheduler listens on the network, and clients wait for its keys
looks_up_dask_names = False  # Tessera itself uses the Client, compute and persist of `import dask`
opens_with_libraries = False  # zarr-python and fsspec resolve the target of `to_zarr`
passes_for_dask = False  # xarray and flox take the arrays for Dask's, so they need fewer wrappers
loads_for_xarray = True  # lazy labels, masks and objects are computed where xarray would refuse

IN_DASK_MODE = {name: not value for name, value in globals().items() if isinstance(value, bool)}
