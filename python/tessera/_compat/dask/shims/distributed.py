# SPDX-License-Identifier: Apache-2.0
"""Found as `distributed` by the child processes of a program that runs under `python -m tessera`."""

from tessera._compat.dask.modules import replace_shim

replace_shim(__name__)
