# SPDX-License-Identifier: Apache-2.0
"""Whether `import dask` loads Tessera. Code that behaves differently then asks policy.py."""

is_dask = False
