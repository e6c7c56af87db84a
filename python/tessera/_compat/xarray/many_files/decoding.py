# SPDX-License-Identifier: Apache-2.0
"""The decoding of one variable in files of one kind, each of which has its own parameters."""

from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.xarray.backend import runs_python
from tessera._compat.xarray.internals import layers
from tessera._compat.xarray.many_files.kinds import is_parameter
from tessera._runtime.fast_paths import declining, require
from tessera.array._ops.io.headers import Header, Headers

# The values of `Decoding.names` in one file.
Parameters = tuple[Any, ...]


def _decode_block(block: Any, functions: Sequence[Any], axis: int, block_id: Any = None) -> Any:
    return functions[block_id[axis]](block)


class Decoding:
    """The element-wise layers that xarray has put around a variable of the file `index`."""

    def __init__(self, headers: Headers, index: int, name: str, steps: list[Any]) -> None:
        self._headers, self._steps = headers, steps
        self._operations = [layers.operation_of(step) for step in steps]
        members = headers.members[index]
        # Bounds without units have those of the variable that they belong to.
        owners = [other for other, one in members.items() if one.attrs.get("bounds") == name]
        has_units = "units" in members[name].attrs or not owners
        sources = {
            "scale_factor": name,
            "add_offset": name,
            "units": name if has_units else owners[0],
        }
        self._sources = {
            key: source
            for key, source in sources.items()
            if is_parameter(key, members[source].attrs.get(key))
            and any(key in layers.keywords_of(step) for step in steps)
        }
        self.names = tuple(self._sources)
        self._own = self.parameters(index)
        for key, value in zip(self.names, self._own, strict=True):
            given = [
                layers.keywords_of(step)[key] for step in steps if key in layers.keywords_of(step)
            ]
            is_plain = len(given) == 1 and type(given[0]) is type(value) and given[0] == value
            require(is_plain, f"xarray converts the attribute {key!r} of {name!r}")

    @staticmethod
    def _typed(header: Header, key: str) -> Any:
        dtype = header.attr_dtypes.get(key)
        return header.attrs[key] if dtype is None else np.dtype(dtype).type(header.attrs[key])

    def parameters(self, index: int) -> Parameters:
        members = self._headers.members[index]
        return tuple(self._typed(members[source], key) for key, source in self._sources.items())

    def _function(self, step: Any, parameters: Parameters) -> Any:
        return layers.function_of(step, **dict(zip(self.names, parameters, strict=True)))

    def of_values(self, values: Any, parameters: Parameters) -> Any:
        """Decode the stored elements of one file by xarray's own code."""
        for step in self._steps:
            function = self._function(step, parameters)
            with declining("xarray's decoder", Exception):  # as for units that it cannot parse
                values = function(values.astype(step.array.dtype, copy=False))
        return values

    def of_array(self, x: Any, files: Sequence[tuple[Parameters, int, int]], axis: int) -> Any:
        """Decode a lazy array. `files` has the parameters, the length and the chunks of each file."""
        for step, operation in zip(self._steps, self._operations, strict=True):
            own = {
                key: [parameters[place] for parameters, _, _ in files]
                for place, key in enumerate(self.names)
                if key in layers.keywords_of(step)
            }
            if operation is not None:
                x = operation(x, **{key: _along(x, axis, own[key], files) for key in own})
            else:
                x = self._mapped(x, step, files, axis)
        return x

    def _mapped(
        self, x: Any, step: Any, files: Sequence[tuple[Parameters, int, int]], axis: int
    ) -> Any:
        require(runs_python(), "only xarray can decode a variable, and the workers run no Python")
        made = {key: self._function(step, key) for key in {file[0] for file in files}}
        dtype = np.dtype(step.dtype).newbyteorder("=")
        options = {"dtype": dtype, "meta": np.empty((0,) * x.ndim, dtype)}
        if len(made) == 1:
            return x.map_blocks(made.popitem()[1], **options)
        functions = [made[parameters] for parameters, _, count in files for _ in range(count)]
        return x.map_blocks(partial(_decode_block, functions=functions, axis=axis), **options)


def _along(x: Any, axis: int, values: list[Any], files: Sequence[tuple[Any, int, int]]) -> Any:
    """Return the value of each file as a scalar, or as an array that broadcasts against `x`."""
    if all(value == values[0] for value in values):
        return values[0]
    repeated = np.repeat(values, [length for _, length, _ in files])
    shape = [-1 if a == axis else 1 for a in range(x.ndim)]
    chunks = [x.chunks[axis] if a == axis else 1 for a in range(x.ndim)]
    return da.asarray(repeated.reshape(shape), chunks=tuple(chunks))
