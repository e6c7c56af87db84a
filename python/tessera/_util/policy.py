# SPDX-License-Identifier: Apache-2.0
"""The decisions in which the two modes differ. Code asks these, and not which mode is on.

Each line has the value with `import tessera`. In Dask mode, every policy has the opposite value.
"""

indexes_like_dask = False  # a single list keeps its axis in place, and `take` accepts a mask
drops_masks = False  # `where` and others drop masks as in NumPy, instead of raising an error
drops_extra_arguments = False  # `rechunk` and `blockwise` ignore what matches no axis or index
checks_object_chunks = True  # a function's chunk of objects or strings must have the declared shape
falls_back_to_numpy = False  # NumPy runs what has no lazy implementation, on computed arguments
falls_back_to_dask = False  # any function or method that Tessera lacks is left to Dask
prints_dask_name = False  # the repr of an array starts with "dask.array"
exposes_task_graphs = False  # arrays and delayed values are collections with a task for each key
runs_dask_collections = False  # Tessera runs the graphs of Dask's collections, not Dask's scheduler
reports_to_callbacks = False  # a compute calls Dask's callbacks
serves_launchers = False  # a Scheduler listens on the network, and clients wait for its keys
looks_up_dask_names = False  # Tessera itself uses the Client, compute and persist of `import dask`
opens_with_libraries = False  # zarr-python and fsspec resolve the target of `to_zarr`
passes_for_dask = False  # xarray and flox take the arrays for Dask's, so they need fewer wrappers
loads_for_xarray = True  # lazy labels, masks and objects are computed where xarray would refuse

IN_DASK_MODE = {name: not value for name, value in globals().items() if isinstance(value, bool)}
