# SPDX-License-Identifier: Apache-2.0
"""Whether this process runs in Dask mode.

`python -m tessera` and `%load_ext tessera` turn it on. `import dask` then loads Tessera, and the few
calls that differ between the two behave as in Dask. docs/migrating/dask.md lists them.
"""

is_dask = False
