# SPDX-License-Identifier: Apache-2.0
"""The entry points that xarray loads whenever Tessera is installed.

An error in one of them would break xarray for all arrays. So if the real class does not fit the
installed release, xarray gets a substitute that offers nothing.
"""

from __future__ import annotations

import importlib
from typing import Any, NoReturn

from tessera._compat import releases

CLASSES = {
    "TesseraBackend": "tessera._compat.xarray.backend",
    "TesseraManager": "tessera._compat.xarray.manager",
}


class _Unavailable:
    """A chunk manager that xarray skips, and a backend that opens nothing."""

    available = supports_groups = False
    description = "Tessera, which is not compatible with this release of xarray"
    url = ""
    open_dataset_parameters = ()

    def guess_can_open(self, *args: Any, **keywords: Any) -> bool:
        return False

    def open_dataset(self, *args: Any, **keywords: Any) -> NoReturn:
        raise ImportError(
            "open_dataset: the engine 'tessera' is not compatible with this release of xarray; see "
            "the supported versions in docs/start/install.md"
        )

    open_datatree = open_groups_as_dict = open_dataset


def __getattr__(name: str) -> Any:
    if name not in CLASSES:
        raise AttributeError(name)
    with releases.Reporting("xarray"):
        found = getattr(importlib.import_module(CLASSES[name]), name)
        found()  # which fails if the base class has a new abstract method
        return found
    return _Unavailable
