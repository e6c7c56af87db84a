# SPDX-License-Identifier: Apache-2.0
"""Functions under the module paths that they have in `numpy.lib` and `dask.array.lib`."""

from tessera.array.lib import stride_tricks as stride_tricks
