# SPDX-License-Identifier: Apache-2.0
"""NetCDF-3 in any file object. SciPy's reader would load all variables when it opens one."""

import math
from typing import Any

import numpy as np

from tessera import _core
from tessera._util.thresholds import threshold
from tessera.array._ops.io.files import File

GAP_BYTES_MAX = threshold(2**16)  # of unwanted bytes that one read may take in any case


class Variable:
    """A variable that can be sliced."""

    reader = "Python's NetCDF-3 reader"

    def __init__(self, file: File, dtype: np.dtype[Any], shape: list[int], offset: int) -> None:
        self.file, self.dtype, self.shape, self.offset = file, dtype, tuple(shape), offset
        self.path = file.path
        self.strides = [dtype.itemsize * math.prod(shape[a + 1 :]) for a in range(len(shape))]

    def _read(self, ranges: list[range]) -> Any:
        shape = tuple(map(len, ranges))
        if 0 in shape:
            return np.empty(shape, self.dtype)
        pairs = list(zip(ranges, self.strides, strict=True))
        start = sum(one[0] * stride for one, stride in pairs)
        count = sum(one[-1] * stride for one, stride in pairs) - start + self.dtype.itemsize
        if count > 4 * self.dtype.itemsize * math.prod(shape) + GAP_BYTES_MAX:
            axis = next(a for a, size in enumerate(shape) if size > 1)
            halves = ranges[axis][: shape[axis] // 2], ranges[axis][shape[axis] // 2 :]
            parts = [self._read([*ranges[:axis], one, *ranges[axis + 1 :]]) for one in halves]
            return np.concatenate(parts, axis)
        data = self.file.read(self.offset + start, count)
        if len(data) < count:
            raise ValueError("the NetCDF file is truncated")
        strides = [one.step * stride for one, stride in pairs]
        return np.ndarray(shape, self.dtype, data, strides=strides).copy()

    def __getitem__(self, key: tuple[slice, ...]) -> Any:
        return self._read([range(size)[part] for size, part in zip(self.shape, key, strict=True)])


def _attributes(listed: tuple[tuple[str, str, bytes], ...]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, dtype, data in listed:
        if dtype != "S1":
            values = np.frombuffer(data, np.dtype(dtype).newbyteorder(">")).astype(dtype)
            found[name] = values[0] if values.size == 1 else values
        elif name == "_FillValue":
            found[name] = np.bytes_(data)
        else:
            found[name] = data.decode(errors="replace").replace("\0", "")
    return found


def described(file: File) -> dict[str, dict[str, Any]]:
    """Return the descriptions of the root, whose name is empty, and of each variable."""
    attrs, variables, record_count, record_stride, header_bytes = _core.netcdf3_header(file)
    found: dict[str, dict[str, Any]] = {}
    for name, dtype, axes, own, offset in variables:
        shape = [size or record_count for _, size in axes]
        source = Variable(file, np.dtype(dtype).newbyteorder(">"), shape, offset)
        if has_records := any(size == 0 for _, size in axes):
            source.strides[0] = record_stride
        spans = (max(size, 1) * step for size, step in zip(shape, source.strides, strict=True))
        if offset + max(spans, default=0) >= 2**62:
            raise ValueError(f"the NetCDF header is damaged near byte {header_bytes}")
        found[name] = {
            "attrs": _attributes(own),
            "dimensions": tuple(dimension for dimension, _ in axes),
            "unlimited": int(has_records),
            "source": source,
        }
    return found | {"": {"attrs": _attributes(attrs), "members": tuple(found)}}
