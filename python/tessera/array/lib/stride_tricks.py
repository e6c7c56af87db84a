# SPDX-License-Identifier: Apache-2.0
"""`sliding_window_view`, under the module path that it has in NumPy and Dask."""

from tessera.array._ops.signal.windows import sliding_window_view as sliding_window_view
