# SPDX-License-Identifier: Apache-2.0
"""One variable in files of one kind, as xarray would open it in any of them."""

from collections.abc import Hashable, Sequence
from functools import cached_property
from typing import Any

import numpy as np
from xarray.core import indexing

from tessera._compat.xarray.backend import runs_python
from tessera._compat.xarray.internals import engines, layers
from tessera._compat.xarray.internals.datasets import chunks_of
from tessera._compat.xarray.many_files.decoding import Decoding, Parameters
from tessera._compat.xarray.many_files.foreign import ForeignVariable, read_text
from tessera._compat.xarray.many_files.kinds import Attributes
from tessera._compat.xarray.many_files.request import Request
from tessera._graph.layout.parts import with_chunks
from tessera._runtime.fast_paths import engine_may_refuse, require
from tessera._util.thresholds import threshold
from tessera.array._base.auto_chunks import parts_in
from tessera.array._functions.sliced import read_lazily
from tessera.array._ops.io.headers import Header

COMPARED_BYTES_MAX = threshold(2**26)  # that are in memory at once

Chunks = tuple[tuple[int, ...], ...]


def _is_plain(backend: Any, headers: Sequence[Header]) -> bool:
    """Whether the library reads the same numbers as xarray's engine, whose first array this is."""
    stored, header = engines.file_variable(backend), headers[0]
    if stored is None or header.refusal or backend.shape != header.shape:
        return False
    if stored.library == "h5netcdf" and any(one._has_netcdf_fill for one in headers):
        return False
    has_dtype = np.dtype(backend.dtype).newbyteorder("=") == header.dtype
    return has_dtype and stored.is_read_only and stored.is_transparent()


def _with_repeats(own: list[Chunks], axis: int, repeats: Sequence[int]) -> list[Chunks]:
    if not repeats:
        return own
    return [(*one[:axis], (n,), *one[axis:]) for one, n in zip(own, repeats, strict=True)]


def _concatenated(own: list[Chunks], axis: int) -> Chunks:
    are_alike = len({(one[:axis], one[axis + 1 :]) for one in own}) == 1
    require(are_alike, "the files differ in their chunks along another dimension")
    along = tuple(size for one in own for size in one[axis])
    return (*own[0][:axis], along, *own[0][axis + 1 :])


class VariableModel:
    """Built from the `variable` that xarray has opened, without chunks, in the first of `files`."""

    def __init__(self, request: Request, files: Sequence[int], name: str, variable: Any) -> None:
        self._request, self._headers, self._files = request, request.headers, files
        self.name, self.dims, self.dtype = name, variable.dims, variable.dtype
        self._encoding = variable.encoding
        header = self._header(files[0])
        self._attributes = Attributes(header, variable.attrs)
        backend, steps = layers.steps_of(variable)
        is_loaded = isinstance(backend, np.ndarray)
        require(not is_loaded, f"xarray loads {name!r}, so its dtype may depend on its values")
        is_plain = steps is not None and _is_plain(backend, list(map(self._header, files)))
        self.decoding = Decoding(self._headers, files[0], name, steps or []) if is_plain else None
        self._chunks: dict[Hashable, Chunks] = {}
        self._decoded: dict[Hashable, Any] = {}

    def _header(self, index: int) -> Header:
        return self._headers.members[index][self.name]

    def shape(self, index: int) -> tuple[int, ...]:
        """Strings lack the last axis of their characters."""
        return self._header(index).shape[: len(self.dims)]

    def attrs(self, index: int) -> dict[str, Any]:
        return self._attributes.of(self._header(index))

    def parameters(self, index: int) -> Parameters:
        if self.decoding is not None:
            return self.decoding.parameters(index)
        are_equal = self._header(index).attrs == self._header(self._files[0]).attrs
        require(are_equal, f"the files differ in the attributes of {self.name!r}")
        return ()

    def encoding(self, index: int) -> dict[str, Any]:
        header, names = self._header(index), self.decoding.names if self.decoding else ()
        own = dict(zip(names, self.parameters(index), strict=True))
        own |= {"source": self._headers.paths[index], "original_shape": header.shape}
        if header.chunks is not None:
            preferred = dict(zip(header.dimensions, header.chunks, strict=True))
            own |= {"chunksizes": header.chunks, "preferred_chunks": preferred}
        return {key: own.get(key, value) for key, value in self._encoding.items()}

    def chunks(self, index: int) -> Chunks:
        header = self._header(index)
        if (key := (header.shape, header.chunks)) not in self._chunks:
            preferred = self.encoding(index).get("preferred_chunks", {})
            self._chunks[key] = chunks_of(
                self.dims, self.shape(index), self.dtype, self._request.chunks, preferred
            )
        return self._chunks[key]

    def require_numbers(self) -> None:
        require(self.decoding is not None, f"only xarray's engine can read {self.name!r}")

    def _read(self, files: Sequence[int]) -> list[Any]:
        with engine_may_refuse():
            return self._headers.read(self.name, files)

    @cached_property
    def _stored(self) -> dict[int, Any]:
        self.require_numbers()
        return dict(zip(self._files, self._read(self._files), strict=True))

    def values(self, index: int) -> Any:
        """Return the decoded values in one file. Equal ones are the same array."""
        stored, parameters = self._stored[index], self.parameters(index)
        if (key := (parameters, stored.shape, stored.tobytes())) not in self._decoded:
            assert self.decoding is not None
            self._decoded[key] = self.decoding.of_values(stored, parameters)
            has_dtype = self._decoded[key].dtype == self.dtype
            require(has_dtype, f"the files differ in the decoded dtype of {self.name!r}")
        return self._decoded[key]

    def is_constant(self, files: Sequence[int]) -> bool:
        """Whether the variable is known to have the same values in all these files."""
        if self.decoding is None or len({(self.shape(i), self.parameters(i)) for i in files}) > 1:
            return False
        (first,) = self._read(files[:1])
        step, wanted = max(1, COMPARED_BYTES_MAX // first.nbytes), first.tobytes()
        batches = (files[start : start + step] for start in range(1, len(files), step))
        found = (values for batch in batches for values in self._read(batch))
        return all(values.tobytes() == wanted for values in found)

    def _foreign(self, index: int) -> Any:
        path, options = self._headers.paths[index], self._request.plain_options
        source = ForeignVariable(path, self.name, self.shape(index), self.dtype, options)
        source.holder = self._request.holder
        return indexing.LazilyIndexedArray(source)

    def data(self, index: int) -> Any:
        """Return the data of the variable in one file, unless it has an index."""
        if self.decoding is not None:
            return self.joined([index]) if self.dims else self.values(index).copy()
        if not self.dims:
            return self._foreign(index)
        require(runs_python(), f"only xarray can read {self.name!r}, and the workers run no Python")
        source = indexing.ImplicitToExplicitIndexingAdapter(self._foreign(index))
        meta = np.empty((0,) * len(self.dims), self.dtype)
        getitem = read_text if self.dtype.kind in "SUO" else None
        return read_lazily(source, self.chunks(index), getitem=getitem, meta=meta)

    def _parts(self, files: Sequence[int], chunks: list[Chunks]) -> list[Chunks]:
        """Files are divided into slabs only if all are, and in the same way."""
        keys = [(self._header(index), own) for index, own in zip(files, chunks, strict=True)]
        slabs = {key: key[0].parts_of(key[1]) for key in set(keys)}
        steps = {tuple(map(max, parts or ())) for parts in slabs.values()}
        if () in steps or len(steps) > 1:
            return list(map(parts_in, chunks))
        return [slabs[key] or key[1] for key in keys]

    def joined(self, files: Sequence[int], axis: int = 0, repeats: Sequence[int] = ()) -> Any:
        """Return the lazy concatenation of some files. The arguments are those of `Headers.array`."""
        chunks = [self.chunks(index) for index in files]
        x = self._joined_in(self._parts(files, chunks), files, axis, repeats)
        return with_chunks(x, _concatenated(_with_repeats(chunks, axis, repeats), axis))

    def _joined_in(
        self, own: list[Chunks], files: Sequence[int], axis: int, repeats: Sequence[int]
    ) -> Any:
        assert self.decoding is not None
        steps = tuple(max(sizes) for sizes in zip(*(map(max, one) for one in {*own}), strict=True))
        with engine_may_refuse():
            x = self._headers.array(self.name, files, steps, axis, repeats)
        self._request.hold_files_for(x)
        own = _with_repeats(own, axis, repeats)
        if x.chunks != (chunks := _concatenated(own, axis)):
            x = x.rechunk(chunks)
        pieces = [
            (self.parameters(index), sum(one[axis]), len(one[axis]))
            for index, one in zip(files, own, strict=True)
        ]
        return self.decoding.of_array(x, pieces, axis)
