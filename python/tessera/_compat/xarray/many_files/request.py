# SPDX-License-Identifier: Apache-2.0
"""What one call of `open_mfdataset` asks of each file."""

from typing import Any

import xarray

from tessera import _core
from tessera._compat.xarray.many_files.held import Holder
from tessera._graph.reuse.premises import anchor_of
from tessera._runtime.fast_paths import declining, engine_may_refuse
from tessera._runtime.sessions import current
from tessera.array._ops.io.headers import Headers

OF_CHUNKS = ("chunks", "chunked_array_type", "from_array_kwargs", "inline_array")


def _opened(path: str, options: dict[str, Any]) -> Any:
    with declining("xarray", Exception):  # it reports damage and bad arguments again later
        return xarray.open_dataset(path, **options)


class Request:
    """`options` are those that xarray passes to `open_dataset` for each of the local `paths`."""

    def __init__(self, paths: list[str], options: dict[str, Any], holder: Holder) -> None:
        self.holder = holder
        self._anchor = anchor_of(holder, current())
        self.options, self.chunks = options, options["chunks"]
        group = (options | (options.get("backend_kwargs") or {})).get("group")
        with engine_may_refuse():
            self.headers = Headers(paths, group)
        # With these, every variable is lazy and has the layers of its decoding.
        self.plain_options = {name: x for name, x in options.items() if name not in OF_CHUNKS}
        self.plain_options["create_default_indexes"] = False

    def hold_files_for(self, x: Any) -> None:
        """Keep the files open as long as `x` exists, or any lazy array that is made from it."""
        _core.watch_sources(x, self._anchor)

    def open(self, index: int) -> Any:
        """Let xarray open a file."""
        return _opened(self.headers.paths[index], self.options)

    def open_plain(self, index: int) -> Any:
        return _opened(self.headers.paths[index], self.plain_options)
