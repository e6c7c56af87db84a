# SPDX-License-Identifier: Apache-2.0
"""The package metadata that Dask and its relatives have in Dask mode."""

import importlib.metadata
import pathlib
from typing import Any


class DaskDistribution(importlib.metadata.Distribution):
    """A distribution that has a name and a version, and no files."""

    def __init__(self, name: str, version: str) -> None:
        self._text = f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"

    def read_text(self, filename: str) -> str | None:
        return self._text if filename == "METADATA" else None

    def locate_file(self, path: Any) -> Any:
        return pathlib.Path(__file__).parent / path
