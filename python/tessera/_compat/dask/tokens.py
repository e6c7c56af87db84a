# SPDX-License-Identifier: Apache-2.0
"""Completes the rule by which the installed Dask hashes NumPy arrays.

Its tokens name the tasks of data frames and bags. It would learn about masks from `dask.array.ma`,
which Tessera replaces.
"""

import importlib
from typing import Any

import numpy as np

from tessera._serialize.tokens import details_of

_normalize = importlib.import_module("dask.tokenize").normalize_token
_of_elements = _normalize.dispatch(np.ndarray)


def _of_array(x: Any) -> Any:
    elements, details = _of_elements(np.asarray(x)), details_of(x)
    return (elements, _normalize(details)) if details else elements


_normalize.register(np.ndarray, _of_array)
