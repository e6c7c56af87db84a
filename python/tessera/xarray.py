# SPDX-License-Identifier: Apache-2.0
"""The chunk manager through which xarray uses Tessera arrays.

xarray finds it through an entry point, so you do not need to import this module. To select it, pass
`chunked_array_type="tessera"` to functions such as `xarray.open_dataset` and `Dataset.chunk`.
"""

from tessera._compat.xarray.manager import TesseraManager

__all__ = ["TesseraManager"]
